/**
 * `balance-region-scheduler`. A peer moves only if its store still scores at least as high as the
 * target afterwards, and never to a store with less free space by level. Moves across the mean go
 * first, so that no peer is moved to a store that later has to give one up.
 */
import { loadOf, sizeOf } from "../../catalog/registry.ts";
import { type StoreInfo, viewOf } from "../cluster/view.ts";
import { acceptsPeers } from "../filters/filters.ts";
import { canMove, movableFit, planMove } from "../filters/moves.ts";
import { AMPLE_SPACE, LOW_SPACE, regionScore, spaceLevel, statsOf } from "../filters/scores.ts";
import { createsHotSpot } from "../hot-cache.ts";
import { addOperator, hasRoom } from "../operators/controller.ts";
import { withPeerMoved } from "../operators/operator.ts";
import { canAddPeer, canRemovePeer } from "../operators/store-limit.ts";
import {
  nextRegions,
  type Ranked,
  rankStores,
  SCORE_TOLERANCE,
  shortlist,
  type SchedulerContext,
} from "./selection.ts";
import { isDue, setTimer } from "../timers.ts";

const STORES = 16;
const REGIONS_PER_STORE = 6;
/** Other moves wait until none across the mean was possible for this long. */
const ACROSS_MEAN_MS = 5000;

/** Returns whether it should run again soon. */
export function balanceRegions(context: SchedulerContext): boolean {
  if (!hasRoom(context, "region")) return true;
  const ranked = rankStores(context, (store) => regionScore(context, store));
  const weighted = ranked.filter(({ store }) => store.policy.regionWeight > 0);
  const mean = weighted.reduce((sum, { score }) => sum + score, 0) / weighted.length;
  if (
    moveSome(
      context,
      ranked.filter(({ score }) => score > mean),
      weighted.filter(({ score }) => score < mean),
    )
  ) {
    setTimer(context, "across-mean", ACROSS_MEAN_MS);
    return true;
  }
  return !isDue(context, "across-mean") || moveSome(context, ranked, weighted);
}

/** At most one move from each source and to each target. Both lists are highest score first. */
function moveSome(
  context: SchedulerContext,
  sources: readonly Ranked[],
  targets: readonly Ranked[],
): boolean {
  const open = new Set(
    shortlist(
      context,
      targets.filter(({ store }) => canAddPeer(context, store.id)).reverse(),
      STORES,
    ).filter(({ store }) => acceptsPeers(context, store)),
  );
  const count = open.size;
  for (const source of shortlist(context, sources, STORES)) {
    if (open.size === 0 || !hasRoom(context, "region")) break;
    const target = canRemovePeer(context, source.store.id)
      ? moveFrom(context, source, [...open])
      : undefined;
    if (target !== undefined) open.delete(target);
  }
  return open.size < count;
}

function moveFrom(
  context: SchedulerContext,
  { store: from, score }: Ranked,
  open: readonly Ranked[],
): Ranked | undefined {
  const space = spaceLevel(context, from);
  // A full store rejects writes, so any store that accepts peers is a better place.
  const isFull = space === LOW_SPACE && statsOf(context, from)?.available === 0;
  const isForced = (to: StoreInfo): boolean =>
    from.policy.regionWeight === 0 ||
    isFull ||
    (space === LOW_SPACE && spaceLevel(context, to) === AMPLE_SPACE);
  const { size, peers } = loadOf(context.leadership.registry, from.id);
  const ratio = Math.max(viewOf(context).settings["tolerant-size-ratio"], 1);
  const isWorthwhile = (to: StoreInfo, moved: number): boolean => {
    // At least a mean region, so that changing sizes do not keep small regions moving.
    const margin = ratio * Math.max(moved, size / peers);
    return (
      isForced(to) ||
      (regionScore(context, from, -margin) >= regionScore(context, to, margin) &&
        spaceLevel(context, to) <= space)
    );
  };
  const targets = open.filter(
    (to) => to.score < score * (1 - SCORE_TOLERANCE) || isForced(to.store),
  );
  if (peers === 0 || !targets.some(({ store }) => isWorthwhile(store, 0))) return undefined;
  const followersFirst = nextRegions(context, "region", from.id, REGIONS_PER_STORE).toSorted(
    (a, b) => Number(a.leader?.storeId === from.id) - Number(b.leader?.storeId === from.id),
  );
  for (const info of followersFirst) {
    const fit = movableFit(context, info);
    const target =
      fit &&
      targets.find(
        ({ store: to }) =>
          canMove(fit, from.id, to.id) &&
          isWorthwhile(to, sizeOf(info)) &&
          (isForced(to) ||
            !(
              createsHotSpot(context, info.region.id, from.id, to.id, "peer") ||
              (info.leader?.storeId === from.id &&
                createsHotSpot(context, info.region.id, from.id, to.id, "leader"))
            )),
      );
    const steps = target && planMove(context, info, withPeerMoved(info, from.id, target.store.id));
    if (steps === undefined) continue;
    if (
      addOperator(context, info, {
        description: "balance-region",
        kind: "region",
        priority: "low",
        steps,
      }) === undefined
    )
      return target;
  }
  return undefined;
}
