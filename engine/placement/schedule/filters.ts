/** Store scores, and the filters that say which stores and regions may take part in a move. */
import * as idMap from "../../base/id-map.ts";
import type { Peer } from "../../protocol/gen/metapb.ts";
import type { StoreStats } from "../../protocol/gen/pdpb.ts";
import type { CallContext } from "../calls/answer.ts";
import { isJoint } from "../catalog/peer.ts";
import { loadOf, type RegionInfo } from "../catalog/registry.ts";
import { labelsOf } from "../policy/region-labels.ts";
import type { Rule } from "../policy/rules.ts";
import { canSchedule, type StoreInfo, viewOf } from "./cluster-view.ts";
import { peerOn } from "./order.ts";
import { activityOf } from "./state.ts";
import { canAddPeer } from "./store-limit.ts";
import { candidatesOf, isolationOf, meetsIsolationLevel, poolOf } from "./store-pool.ts";

/** A weight of 0 empties a store. */
const MIN_WEIGHT = 1e-6;

export const statsOf = (context: CallContext, store: StoreInfo): StoreStats | undefined =>
  idMap.get(context.leadership.lastContact, store.id)?.stats;

/** The store's region weight times its capacity relative to the mean. */
export function regionShare(context: CallContext, store: StoreInfo): number {
  const capacity = statsOf(context, store)?.capacity ?? 0;
  const { meanCapacity } = viewOf(context);
  const relative = capacity > 0 && meanCapacity > 0 ? capacity / meanCapacity : 1;
  return Math.max(store.policy.regionWeight, MIN_WEIGHT) * relative;
}

/** MiB on the store once all running operators have finished and `delta` is added, per share. */
export const regionScore = (context: CallContext, store: StoreInfo, delta = 0): number =>
  (loadOf(context.leadership.registry, store.id).size +
    activityOf(context, store.id).size +
    delta) /
  regionShare(context, store);

/** Leaders or their MiB, by `leader-schedule-policy`, likewise. */
export function leaderScore(context: CallContext, store: StoreInfo, delta = 0): number {
  const field =
    viewOf(context).settings["leader-schedule-policy"] === "size" ? "leaderSize" : "leaders";
  const amount =
    loadOf(context.leadership.registry, store.id)[field] + activityOf(context, store.id)[field];
  return (amount + delta) / Math.max(store.policy.leaderWeight, MIN_WEIGHT);
}

export const AMPLE_SPACE = 0;
const REDUCED_SPACE = 1;
export const LOW_SPACE = 2;

/** Whether the used part of the disk is below `high-space-ratio`, `low-space-ratio` or neither. */
export function spaceLevel(context: CallContext, store: StoreInfo): number {
  const stats = statsOf(context, store);
  if (stats === undefined || stats.capacity === 0) return AMPLE_SPACE;
  const { settings } = viewOf(context);
  const used = 1 - stats.available / stats.capacity;
  if (used > settings["low-space-ratio"]) return LOW_SPACE;
  return used > settings["high-space-ratio"] ? REDUCED_SPACE : AMPLE_SPACE;
}

function isAvailable(context: CallContext, store: StoreInfo): boolean {
  if (store.health !== "up" || store.id === context.leadership.scheduling.slowStore) return false;
  const stats = statsOf(context, store);
  return stats?.isBusy !== true && stats?.isStopping !== true;
}

export const acceptsLeaders = (context: CallContext, store: StoreInfo): boolean =>
  isAvailable(context, store) && !store.policy.evictLeader;

/** Whether a scheduler may move a peer to the store, its limit aside. */
export const acceptsPeers = (context: CallContext, store: StoreInfo): boolean =>
  isAvailable(context, store) &&
  spaceLevel(context, store) !== LOW_SPACE &&
  loadOf(context.leadership.registry, store.id).pendingPeers <=
    (viewOf(context).settings["max-pending-peer-count"] || Infinity);

export const isHealthy = ({ leader, pendingPeers, downPeers, region }: RegionInfo): boolean =>
  leader !== undefined &&
  pendingPeers.length === 0 &&
  downPeers.length === 0 &&
  !region.peers.some(isJoint);

/** Whether the region has the label `key=deny`, as in `schedule` and `merge_option`. */
export function isDenied({ catalog, now }: CallContext, info: RegionInfo, key: string): boolean {
  const { labels } = catalog.policy;
  return labels.rules.length > 0 && labelsOf(labels, info.region, now.wallMs).get(key) === "deny";
}

const LIMITED_PENALTY = 2 ** 46;
const UNFIT_PENALTY = 2 ** 47;

/** How full a store is for a checker. Before the upgrade to scheduling, that is its peer count. */
export const checkerScore = (context: CallContext, store: StoreInfo): number =>
  canSchedule(context)
    ? regionScore(context, store, 1)
    : loadOf(context.leadership.registry, store.id).peers;

/**
 * The store for a new peer of `rule` beside `others`: the best isolated, then the emptiest. Full
 * and slow stores come last but are not excluded, because a missing replica is worse.
 */
export function selectStore(
  context: CallContext,
  info: RegionInfo,
  rule: Rule,
  others: readonly Peer[],
): StoreInfo | undefined {
  const pool = poolOf(viewOf(context), rule);
  let best: { store: StoreInfo; isolation: number; score: number } | undefined;
  for (const store of candidatesOf(pool, info.region.id + context.now.monotonicMs)) {
    const isolation = isolationOf(pool, store.id, others);
    if (isolation < (best?.isolation ?? 0) || peerOn(info, store.id) !== undefined) continue;
    if (!meetsIsolationLevel(pool, rule, store.id, others)) continue;
    const toBeat = isolation === best?.isolation ? best.score : Infinity;
    let score = checkerScore(context, store);
    if (score >= toBeat) continue;
    if (!canAddPeer(context, store.id)) score += LIMITED_PENALTY;
    if (canSchedule(context) && !acceptsPeers(context, store)) score += UNFIT_PENALTY;
    if (score < toBeat) best = { store, isolation, score };
  }
  return best?.store;
}

/** A peer of `rule` and a store that is further from the rule's other peers, if there is one. */
export function betterLocation(
  context: CallContext,
  info: RegionInfo,
  rule: Rule,
  peers: readonly Peer[],
): { readonly from: Peer; readonly to: StoreInfo } | undefined {
  const pool = poolOf(viewOf(context), rule);
  const outermost = peers.map(({ storeId }) => pool.locations.get(storeId)?.[0]);
  if (outermost.every((value, i) => value !== "" && outermost.indexOf(value) === i))
    return undefined;
  for (const from of peers) {
    if (from.id === info.leader?.id) continue;
    const others = peers.filter((peer) => peer !== from);
    const present = isolationOf(pool, from.storeId, others);
    const isBetter = ({ id }: StoreInfo): boolean =>
      peerOn(info, id) === undefined && isolationOf(pool, id, others) > present;
    const to = pool.representatives.some(isBetter)
      ? selectStore(context, info, rule, others)
      : undefined;
    if (to !== undefined && isBetter(to)) return { from, to };
  }
  return undefined;
}

export function minBy<T>(items: Iterable<T>, score: (item: T) => number): T | undefined {
  let best: T | undefined;
  let least = Infinity;
  for (const item of items) {
    const value = score(item);
    if (value < least) [best, least] = [item, value];
  }
  return best;
}
