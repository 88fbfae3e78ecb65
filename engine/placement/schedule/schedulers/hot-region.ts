/**
 * `balance-hot-region-scheduler`. Moves the leader or a peer of a hot region if the target then has
 * clearly less load than the source has now. A single hot region therefore stays where it is; the
 * store splits it by load.
 */
import { byId, type RegionInfo } from "../../catalog/registry.ts";
import { minBy } from "../choice.ts";
import { ruleFitOn } from "../cluster/fit.ts";
import { candidatesOf } from "../cluster/store-pool.ts";
import { type StoreInfo, viewOf } from "../cluster/view.ts";
import { acceptsLeaders, acceptsPeers, isBusy } from "../filters/filters.ts";
import {
  canMove,
  isSchedulable,
  leaderCandidates,
  movableFit,
  withIndexFollowed,
} from "../filters/moves.ts";
import { statsOf } from "../filters/scores.ts";
import {
  awaitsSplit,
  exceedsThreshold,
  HOT_TOLERANCE,
  isHot,
  isMeasuredHot,
  MIN_LOAD_SHARE,
  SATURATED_TOLERANCE,
  type LoadKind,
  loadOfFlow,
  refreshLoads,
  type RegionFlow,
  storeLoad,
  totalLoad,
} from "../hot-cache.ts";
import { addOperator, hasRoom } from "../operators/controller.ts";
import {
  arrangementOf,
  type OperatorPlan,
  type OperatorStep,
  stepsTo,
} from "../operators/operator.ts";
import { canAddPeer } from "../operators/store-limit.ts";
import { setTimer } from "../timers.ts";
import { shortlist, type SchedulerContext } from "./selection.ts";

const REGIONS = 16;
/** The statistics show the effect of a move after this time. */
const SETTLE_MS = 15_000;

/** This timer is due when no hot region of the store has begun to move for a while. */
export const movesTimer = (store: number): string => `hot-moves/${store}`;

/**
 * Starts at most one operator, and prefers a leader transfer. Returns whether to run again soon.
 */
export function balanceHotRegions(context: SchedulerContext): boolean {
  if (!hasRoom(context, "hot-region")) return context.scheduling.runningCounts["hot-region"] > 0;
  const flows = shortlist(
    context,
    refreshLoads(context).filter(({ region }) => isHot(context, region)),
    REGIONS,
  );
  for (const choose of [transferLeader, moveLeader, moveFollower]) {
    for (const flow of flows) {
      const info = byId(context.leadership.registry, flow.region);
      if (info === undefined || !isSchedulable(context, info) || !isMeasuredHot(context, info))
        continue;
      const plan = choose(context, info, flow);
      if (plan === undefined || addOperator(context, info, plan) !== undefined) continue;
      for (const { storeId } of info.region.peers)
        setTimer(context, movesTimer(storeId), SETTLE_MS);
      return true;
    }
  }
  return false;
}

const planOf = (description: string, steps: readonly OperatorStep[]): OperatorPlan => ({
  description,
  kind: "hot-region",
  priority: "medium",
  steps,
});

function isSaturated(context: SchedulerContext, id: number): boolean {
  const store = viewOf(context).stores.get(id);
  return store !== undefined && statsOf(context, store)?.isSaturated === true;
}

/** The least loaded of `stores` that is allowed and to which the move is an improvement. */
function bestTarget(
  context: SchedulerContext,
  flow: RegionFlow,
  kind: LoadKind,
  from: number,
  stores: readonly StoreInfo[],
  isAllowed: (store: StoreInfo) => boolean,
): StoreInfo | undefined {
  const load = loadOfFlow(flow, kind);
  const source = storeLoad(context, from, kind);
  if (load < MIN_LOAD_SHARE * source) return undefined;
  const loadOn = ({ id }: StoreInfo): number => storeLoad(context, id, kind);
  // A follower has so little load that noise in the statistics would keep moving it.
  const isUrgent = kind === "leader" && isSaturated(context, from);
  const limit = source * (isUrgent ? SATURATED_TOLERANCE : HOT_TOLERANCE);
  return minBy(
    stores.filter(
      (store) => loadOn(store) + load < limit && !isBusy(context, store) && isAllowed(store),
    ),
    loadOn,
  );
}

function transferLeader(
  context: SchedulerContext,
  info: RegionInfo,
  flow: RegionFlow,
): OperatorPlan | undefined {
  const to = bestTarget(
    context,
    flow,
    "leader",
    info.leader!.storeId,
    leaderCandidates(context, info),
    ({ policy }) => policy.leaderWeight > 0,
  );
  return to && planOf("transfer-hot-leader", [{ type: "transfer_leader", store: to.id }]);
}

const moveLeader: typeof transferLeader = (...region) => movePeer("leader", ...region);
const moveFollower: typeof transferLeader = (...region) => movePeer("follower", ...region);

function movePeer(
  kind: LoadKind,
  context: SchedulerContext,
  info: RegionInfo,
  flow: RegionFlow,
): OperatorPlan | undefined {
  const fit = movableFit(context, info);
  if (fit === undefined) return undefined;
  const leader = info.leader!.storeId;
  const leads = kind === "leader";
  const busiestFirst = info.region.peers
    .map(({ storeId }) => storeId)
    .filter((store) => (store === leader) === leads)
    .sort((a, b) => totalLoad(context, b) - totalLoad(context, a));
  for (const from of busiestFirst) {
    // Copying a replica is not worth it for a few writes.
    if (!leads && !exceedsThreshold(flow, "write") && !isSaturated(context, from)) continue;
    const stores = candidatesOf(ruleFitOn(fit, from)!.pool, context.now.monotonicMs);
    const to = bestTarget(
      context,
      flow,
      kind,
      from,
      stores,
      (store) =>
        canMove(fit, from, store.id) &&
        !awaitsSplit(context, flow, store.id) &&
        store.policy.regionWeight > 0 &&
        statsOf(context, store) !== undefined &&
        acceptsPeers(context, store) &&
        canAddPeer(context, store.id) &&
        (!leads || (acceptsLeaders(context, store) && store.policy.leaderWeight > 0)),
    );
    if (to === undefined) continue;
    const isNoWorse = (source: number, target: number): boolean => {
      const role = source === leader ? "leader" : "follower";
      return (
        storeLoad(context, target, role) + loadOfFlow(flow, role) <=
        storeLoad(context, source, role)
      );
    };
    const goal = withIndexFollowed(
      context,
      info,
      fit,
      [from, to.id],
      // The other peers follow unless that makes a store busier than theirs is.
      (source, target) =>
        (source.id !== leader ||
          (acceptsLeaders(context, target) && target.policy.leaderWeight > 0)) &&
        isNoWorse(source.id, target.id),
    );
    const moved = goal.voters[arrangementOf(info).voters.indexOf(leader)] ?? leader;
    return planOf(
      leads ? "move-hot-leader" : "move-hot-peer",
      stepsTo(info, goal, leads ? to.id : moved),
    );
  }
  return undefined;
}
