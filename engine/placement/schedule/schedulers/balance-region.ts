/**
 * `balance-region-scheduler`. A peer moves only if its store still scores at least as high as the
 * target afterwards, and never to a store with less free space by level. Moves across the mean go
 * first, so that no peer is moved to a store that later has to give one up.
 */
import { loadOf, type RegionInfo, sizeOf } from "../../catalog/registry.ts";
import { sample } from "../choice.ts";
import { indexMismatches, type Nodes, storeWithIndexOf } from "../cluster/nodes.ts";
import { type StoreInfo, viewOf } from "../cluster/view.ts";
import { acceptsPeers, isBusy } from "../filters/filters.ts";
import { canMove, movableFit, planMove, withIndexFollowed } from "../filters/moves.ts";
import { AMPLE_SPACE, LOW_SPACE, regionScore, spaceLevel, statsOf } from "../filters/scores.ts";
import { createsHotSpot } from "../hot-cache.ts";
import { addOperator, hasRoom } from "../operators/controller.ts";
import { type Arrangement, withPeerMoved } from "../operators/operator.ts";
import { peerOn } from "../operators/order.ts";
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
/** Regions of a store among which a move that keeps indexes equal is looked for. */
const INDEX_SCAN = 32;
/** Other moves wait until none across the mean was possible for this long. */
const ACROSS_MEAN_MS = 5000;

/** Returns whether it should run again soon. */
export function balanceRegions(context: SchedulerContext): boolean {
  if (!hasRoom(context, "region")) return true;
  const ranked = rankStores(context, (store) => regionScore(context, store));
  if (alignIndexes(context, ranked)) return true;
  const weighted = ranked.filter(({ store }) => store.policy.regionWeight > 0);
  const mean = weighted.reduce((sum, { score }) => sum + score, 0) / weighted.length;
  if (
    moveSome(
      context,
      "across-mean",
      ranked.filter(({ score }) => score > mean),
      weighted.filter(({ score }) => score < mean),
    )
  ) {
    setTimer(context, "across-mean", ACROSS_MEAN_MS);
    return true;
  }
  return !isDue(context, "across-mean") || moveSome(context, "region", ranked, weighted);
}

/**
 * At most one move from each source and to each target. Both lists are highest score first. Two
 * callers that shared a `scan` could each see the same half of a store's regions in every round.
 */
function moveSome(
  context: SchedulerContext,
  scan: string,
  sources: readonly Ranked[],
  targets: readonly Ranked[],
): boolean {
  const open = new Set(
    shortlist(
      context,
      targets.filter(({ store }) => canAddPeer(context, store.id)).reverse(),
      STORES,
    ).filter(({ store }) => acceptsPeers(context, store) && !isBusy(context, store)),
  );
  const count = open.size;
  for (const source of shortlist(context, sources, STORES)) {
    if (open.size === 0 || !hasRoom(context, "region")) break;
    if (!canRemovePeer(context, source.store.id)) continue;
    const added = moveFrom(context, scan, source, [...open]);
    for (const target of open) if (added.includes(target.store.id)) open.delete(target);
  }
  return open.size < count;
}

/** Whether the peers of `from` must leave for `to`, whatever the scores. */
function isForced(context: SchedulerContext, from: StoreInfo, to: StoreInfo): boolean {
  if (from.policy.regionWeight === 0) return true;
  // A full store rejects writes, so any store that accepts peers is a better place.
  return (
    spaceLevel(context, from) === LOW_SPACE &&
    (statsOf(context, from)?.available === 0 || spaceLevel(context, to) === AMPLE_SPACE)
  );
}

function isWorthwhile(
  context: SchedulerContext,
  from: StoreInfo,
  to: StoreInfo,
  moved: number,
): boolean {
  const { size, peers } = loadOf(context.leadership.registry, from.id);
  const ratio = Math.max(viewOf(context).settings["tolerant-size-ratio"], 1);
  // At least a mean region, so that changing sizes do not keep small regions moving.
  const margin = ratio * Math.max(moved, size / peers);
  return isForced(context, from, to) || keepsOrder(context, from, to, margin);
}

const keepsOrder = (
  context: SchedulerContext,
  from: StoreInfo,
  to: StoreInfo,
  margin: number,
): boolean =>
  regionScore(context, from, -margin) >= regionScore(context, to, margin) &&
  spaceLevel(context, to) <= spaceLevel(context, from);

const movesHotSpot = (
  context: SchedulerContext,
  { region, leader }: RegionInfo,
  from: StoreInfo,
  to: StoreInfo,
): boolean =>
  createsHotSpot(context, region.id, from.id, to.id, "follower") ||
  (leader?.storeId === from.id && createsHotSpot(context, region.id, from.id, to.id, "leader"));

/** By how many the pairs of peers with different indexes grow if the one on `from` moves. */
function addedMismatches(nodes: Nodes, { region }: RegionInfo, from: number, to: number): number {
  if (nodes.size === 0) return 0;
  const others = region.peers.filter(({ storeId }) => storeId !== from);
  return indexMismatches(nodes, to, others) - indexMismatches(nodes, from, others);
}

/** Returns the stores that get a peer. */
function moveFrom(
  context: SchedulerContext,
  scan: string,
  { store: from, score }: Ranked,
  open: readonly Ranked[],
): readonly number[] {
  if (loadOf(context.leadership.registry, from.id).peers === 0) return [];
  const targets = open.filter(
    (to) =>
      (to.score < score * (1 - SCORE_TOLERANCE) || isForced(context, from, to.store)) &&
      isWorthwhile(context, from, to.store, 0),
  );
  if (targets.length === 0) return [];
  const { nodes } = viewOf(context);
  const cost = (info: RegionInfo, to: Ranked): number =>
    addedMismatches(nodes, info, from.id, to.store.id);
  const regions = nextRegions(
    context,
    scan,
    from.id,
    nodes.size === 0 ? REGIONS_PER_STORE : INDEX_SCAN,
  )
    .map((info) => ({
      info,
      least: Math.min(...targets.map((to) => cost(info, to))),
      leads: Number(info.leader?.storeId === from.id),
    }))
    .sort((a, b) => a.least - b.least || a.leads - b.leads);
  for (const { info } of regions) {
    const fit = movableFit(context, info);
    if (fit === undefined) continue;
    const isAllowed = (source: StoreInfo, to: StoreInfo): boolean =>
      isWorthwhile(context, source, to, sizeOf(info)) &&
      (isForced(context, source, to) || !movesHotSpot(context, info, source, to));
    const canBeLed = (to: StoreInfo): boolean =>
      planMove(context, info, withPeerMoved(info, from.id, to.id)) !== undefined;
    const target = targets
      .toSorted((a, b) => cost(info, a) - cost(info, b))
      .find(({ store: to }) => canMove(fit, from.id, to.id) && isAllowed(from, to) && canBeLed(to));
    if (target === undefined) continue;
    const goal = withIndexFollowed(context, info, fit, [from.id, target.store.id], isAllowed);
    if (start(context, info, "balance-region", goal))
      return [...goal.voters, ...goal.learners].filter((id) => peerOn(info, id) === undefined);
  }
  return [];
}

/**
 * Moves a peer within its node to the index of the region's other peers, if the two stores are then
 * no further apart than before. Balancing never takes such a move back.
 */
function alignIndexes(context: SchedulerContext, ranked: readonly Ranked[]): boolean {
  const { nodes, stores } = viewOf(context);
  if (nodes.size === 0) return false;
  for (const { store: from } of sample(ranked, STORES, context.now.monotonicMs)) {
    if (!nodes.has(from.id) || !canRemovePeer(context, from.id)) continue;
    for (const info of nextRegions(context, "index", from.id, INDEX_SCAN)) {
      for (const { storeId } of info.region.peers) {
        const to = stores.get(storeWithIndexOf(nodes, from.id, storeId) ?? 0);
        if (to === undefined || addedMismatches(nodes, info, from.id, to.id) >= 0) continue;
        if (!keepsOrder(context, from, to, sizeOf(info) / 2) || isForced(context, to, from))
          continue;
        if (
          !canAddPeer(context, to.id) ||
          !acceptsPeers(context, to) ||
          isBusy(context, to) ||
          movesHotSpot(context, info, from, to)
        )
          continue;
        const fit = movableFit(context, info);
        if (fit === undefined || !canMove(fit, from.id, to.id)) continue;
        if (start(context, info, "align-store-index", withPeerMoved(info, from.id, to.id)))
          return true;
      }
    }
  }
  return false;
}

function start(
  context: SchedulerContext,
  info: RegionInfo,
  description: string,
  goal: Arrangement,
): boolean {
  const steps = planMove(context, info, goal);
  if (steps === undefined) return false;
  return (
    addOperator(context, info, { description, kind: "region", priority: "low", steps }) ===
    undefined
  );
}
