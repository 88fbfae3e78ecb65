/** Which stores and regions may take part in a move. A filter of stores says why it rejects one. */
import { assert } from "../../../base/assert.ts";
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { isJoint } from "../../catalog/peer.ts";
import { loadOf, type RegionInfo } from "../../catalog/registry.ts";
import { labelsOf } from "../../policy/region-labels.ts";
import type { Rule } from "../../policy/rules.ts";
import { indexMismatches, shareNode, sharesNodeWith } from "../cluster/nodes.ts";
import { candidatesOf, isolationOf, meetsIsolationLevel, poolOf } from "../cluster/store-pool.ts";
import { type StoreInfo, type StorePool, viewOf, type ViewState } from "../cluster/view.ts";
import type { Draft } from "../context.ts";
import { statsOf, spaceLevel, LOW_SPACE, checkerScore } from "./scores.ts";
import { peerOn } from "../operators/order.ts";
import type { OperatorContext, OperatorState } from "../operators/state.ts";
import { canAddPeer } from "../operators/store-limit.ts";

export interface FilterState {
  /** `evict-slow-store-scheduler` moves the leaders off the node of this store; 0 for none. */
  readonly slowStore: number;
}

export interface FilterContext extends OperatorContext {
  readonly scheduling: ViewState & OperatorState & Draft<FilterState>;
}

export function setSlowStore(context: FilterContext, store: number): void {
  assert(store === 0 || context.scheduling.slowStore === 0, "one slow node is evicted at a time");
  context.scheduling.slowStore = store;
}

/** The stores of a node share its disk, so they are all slow if one is. */
export function isSlow(context: FilterContext, store: number): boolean {
  const { slowStore } = context.scheduling;
  return (
    slowStore !== 0 && (store === slowStore || shareNode(viewOf(context).nodes, store, slowStore))
  );
}

/** Continues the sentence "store 4 ...". */
export type Rejection =
  | (typeof UNHEALTHY)[keyof typeof UNHEALTHY]
  | "is slow"
  | "is busy"
  | "is stopping"
  | "has its leaders evicted"
  | "has a full disk"
  | "is low on space"
  | "has too many pending peers"
  | "does not match the label constraints"
  | "shares a node with another replica"
  | "is not isolated from the other replicas";

const UNHEALTHY = {
  disconnected: "is disconnected",
  down: "is down",
  offline: "is being removed",
  gone: "is a tombstone",
} as const;

/** True if at least half of the stores that are up report an overload. */
export function isClusterBusy(context: FilterContext): boolean {
  let [up, busy] = [0, 0];
  for (const store of viewOf(context).stores.values()) {
    if (store.health !== "up") continue;
    up += 1;
    if (statsOf(context, store)?.isBusy === true) busy += 1;
  }
  return busy > 0 && 2 * busy >= up;
}

/** A store whose thread is busy for less of the time can take load from overloaded ones. */
const SPARE_PERCENT = 50;

/** In an overloaded cluster each move adds work, and relieves no store unless another is idle. */
export function isBalancingPaused(context: FilterContext): boolean {
  if (!isClusterBusy(context)) return false;
  return ![...viewOf(context).stores.values()].some((store) => {
    const percent = statsOf(context, store)?.utilizationPercent || 100;
    return store.health === "up" && !isBusy(context, store) && percent < SPARE_PERCENT;
  });
}

/** Balancing chooses no such store, even if repairs may. */
export const isBusy = (context: FilterContext, store: StoreInfo): boolean =>
  statsOf(context, store)?.isBusy === true;

function stateRejection(context: FilterContext, store: StoreInfo): Rejection | undefined {
  if (store.health !== "up") return UNHEALTHY[store.health];
  if (isSlow(context, store.id)) return "is slow";
  const stats = statsOf(context, store);
  // Repairs and evictions need a target even if there is no better one.
  if (stats?.isBusy === true && !isClusterBusy(context)) return "is busy";
  return stats?.isStopping === true ? "is stopping" : undefined;
}

export function leaderRejection(context: FilterContext, store: StoreInfo): Rejection | undefined {
  const rejection = stateRejection(context, store);
  if (rejection !== undefined) return rejection;
  if (store.policy.evictLeader) return "has its leaders evicted";
  return isFull(context, store) ? "has a full disk" : undefined;
}

export function isFull(context: FilterContext, store: StoreInfo): boolean {
  const stats = statsOf(context, store);
  return stats?.available === 0 && stats.capacity > 0;
}

/** Why a scheduler may not move a peer to the store, its limit aside. */
export function peerRejection(context: FilterContext, store: StoreInfo): Rejection | undefined {
  const rejection = stateRejection(context, store);
  if (rejection !== undefined) return rejection;
  if (spaceLevel(context, store) === LOW_SPACE) return "is low on space";
  const limit = viewOf(context).settings["max-pending-peer-count"] || Infinity;
  const { pendingPeers } = loadOf(context.leadership.registry, store.id);
  return pendingPeers > limit ? "has too many pending peers" : undefined;
}

/** Why even a repair may not put a peer of `rule` on the store, beside `others`. See `rivalsOf`. */
export function ruleRejection(
  pool: StorePool,
  rule: Rule,
  store: StoreInfo,
  others: readonly Peer[],
  rivals: readonly Peer[],
): Rejection | undefined {
  if (store.health !== "up") return UNHEALTHY[store.health];
  if (!pool.locations.has(store.id)) return "does not match the label constraints";
  if (sharesNodeWith(pool.nodes, store.id, rivals)) return "shares a node with another replica";
  return meetsIsolationLevel(pool, rule, store.id, others)
    ? undefined
    : "is not isolated from the other replicas";
}

export const acceptsLeaders = (context: FilterContext, store: StoreInfo): boolean =>
  leaderRejection(context, store) === undefined;

export const acceptsPeers = (context: FilterContext, store: StoreInfo): boolean =>
  peerRejection(context, store) === undefined;

export const isHealthy = ({ leader, pendingPeers, downPeers, region }: RegionInfo): boolean =>
  leader !== undefined &&
  pendingPeers.length === 0 &&
  downPeers.length === 0 &&
  !region.peers.some(isJoint);

/** Whether the region has the label `key=deny`, as in `schedule` and `merge_option`. */
export function isDenied({ catalog, now }: FilterContext, info: RegionInfo, key: string): boolean {
  const { labels } = catalog.policy;
  return labels.rules.length > 0 && labelsOf(labels, info.region, now.wallMs).get(key) === "deny";
}

const INDEX_PENALTY = 2 ** 38;
const LIMITED_PENALTY = 2 ** 46;
const UNFIT_PENALTY = 2 ** 47;
/** More than any isolation. */
const FULL_PENALTY = 2 ** 50;

/**
 * The store for a new peer of `rule` beside `others`: the best isolated, then one of their index,
 * then the emptiest. Slow stores and those low on space come last among equally isolated ones, and
 * full ones last of all. They are not excluded, because a missing replica is worse.
 */
export function selectStore(
  context: FilterContext,
  info: RegionInfo,
  rule: Rule,
  others: readonly Peer[],
  rivals: readonly Peer[],
): StoreInfo | undefined {
  const pool = poolOf(viewOf(context), rule);
  let best: { store: StoreInfo; isolation: number; score: number } | undefined;
  for (const store of candidatesOf(pool, info.region.id + context.now.monotonicMs)) {
    const isolation =
      isolationOf(pool, store.id, others) - (isFull(context, store) ? FULL_PENALTY : 0);
    if (isolation < (best?.isolation ?? -Infinity) || peerOn(info, store.id) !== undefined)
      continue;
    if (ruleRejection(pool, rule, store, others, rivals) !== undefined) continue;
    const toBeat = isolation === best?.isolation ? best.score : Infinity;
    let score =
      checkerScore(context, store) + INDEX_PENALTY * indexMismatches(pool.nodes, store.id, others);
    if (score >= toBeat) continue;
    if (!canAddPeer(context, store.id)) score += LIMITED_PENALTY;
    if (!acceptsPeers(context, store)) score += UNFIT_PENALTY;
    if (score < toBeat) best = { store, isolation, score };
  }
  return best?.store;
}

/** A peer of `rule`, and a store with space that is further from the rule's other peers. */
export function betterLocation(
  context: FilterContext,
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
      ? selectStore(context, info, rule, others, info.region.peers)
      : undefined;
    if (to !== undefined && isBetter(to) && spaceLevel(context, to) !== LOW_SPACE)
      return { from, to };
  }
  return undefined;
}
