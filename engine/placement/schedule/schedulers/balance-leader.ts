/**
 * `balance-leader-scheduler`. A leader moves only if its store still scores at least as high as the
 * target afterwards, so no transfer is ever worth taking back.
 */
import { type RegionInfo, sizeOf } from "../../catalog/registry.ts";
import { minBy } from "../choice.ts";
import { type StoreInfo, viewOf } from "../cluster/view.ts";
import { acceptsLeaders, isBusy } from "../filters/filters.ts";
import { leaderCandidates } from "../filters/moves.ts";
import { leaderScore } from "../filters/scores.ts";
import { createsHotSpot } from "../hot-cache.ts";
import { addOperator, hasRoom } from "../operators/controller.ts";
import {
  nextRegions,
  rankStores,
  SCORE_TOLERANCE,
  shortlist,
  type SchedulerContext,
} from "./selection.ts";

const STORES = 4;
const REGIONS_PER_STORE = 16;

/** Returns whether it should run again soon. */
export function balanceLeaders(context: SchedulerContext): boolean {
  if (!hasRoom(context, "leader")) return true;
  const ranked = rankStores(context, (store) => leaderScore(context, store)).map(
    ({ store }) => store,
  );
  const highest = ranked[0];
  const lowest = minBy(
    ranked.slice(-8 * STORES).filter((store) => acceptsLeaders(context, store)),
    (store) => leaderScore(context, store, 1),
  );
  if (highest === undefined || (lowest !== undefined && !isWorthwhile(context, highest, lowest, 1)))
    return false;
  let hasMoved = false;
  // The regions of a store with few leaders are those that can give it one.
  for (const { id } of new Set([...shortlist(context, ranked, STORES), ...ranked.slice(-STORES)])) {
    for (const info of nextRegions(context, "leader", id, REGIONS_PER_STORE)) {
      if (!hasRoom(context, "leader")) return true;
      if (transfer(context, info)) hasMoved = true;
    }
  }
  return hasMoved;
}

function isWorthwhile(
  context: SchedulerContext,
  from: StoreInfo,
  to: StoreInfo,
  amount: number,
): boolean {
  const margin = amount * Math.max(viewOf(context).settings["tolerant-size-ratio"], 1);
  if (to.policy.leaderWeight === 0) return false;
  if (from.policy.leaderWeight === 0) return leaderScore(context, from) > 0;
  return (
    leaderScore(context, from, -margin) >= leaderScore(context, to, margin) &&
    leaderScore(context, from) * (1 - SCORE_TOLERANCE) > leaderScore(context, to)
  );
}

function transfer(context: SchedulerContext, info: RegionInfo): boolean {
  const { stores, settings } = viewOf(context);
  const from = stores.get(info.leader?.storeId ?? 0);
  if (from?.health !== "up") return false;
  const amount = settings["leader-schedule-policy"] === "size" ? sizeOf(info) : 1;
  const targets = leaderCandidates(context, info).filter(
    (to) =>
      to.id !== from.id &&
      !isBusy(context, to) &&
      isWorthwhile(context, from, to, amount) &&
      (from.policy.leaderWeight === 0 ||
        !createsHotSpot(context, info.region.id, from.id, to.id, "leader")),
  );
  const to = minBy(targets, (store) => leaderScore(context, store, amount));
  if (to === undefined) return false;
  const steps = [{ type: "transfer_leader", store: to.id }] as const;
  return (
    addOperator(context, info, {
      description: "balance-leader",
      kind: "leader",
      priority: "low",
      steps,
    }) === undefined
  );
}
