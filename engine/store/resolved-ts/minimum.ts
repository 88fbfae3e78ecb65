/**
 * The minimum safe ts of a store's replicas, which the store reports to PD.
 *
 * Visiting every replica for each report would cost too much. Most replicas take their safe ts from
 * the one timestamp that their leader's store shares for all its unchanged regions (`shared.ts`).
 * `sharers` lists those replicas by that store, and each such group counts once. Only the replicas
 * on the worklist `unshared` are visited one by one. A replica returns to that list when its
 * descriptor changes, it gets a timestamp of its own, or a store adds its region to the shared set
 * or removes it.
 */
import * as idMap from "../../base/id-map.ts";
import type { RegionId, StoreId } from "../../base/ids.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { epochOf } from "../../region/descriptor.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import type { UnchangedRegion } from "../../region/shared-ts-messages.ts";
import { withLists } from "../../region/worklists.ts";
import { isBeingAdded, leastSafeTs, safeTsOf, setResolver } from "./safe-ts.ts";
import type { ResolverTurn } from "./turn.ts";

/** The worklist `unshared` is longer than this for a round or two after a store fails or starts. */
const MANY_UNSHARED = 256;

/**
 * True if a report can be skipped: `unshared` is too long to visit cheaply, and one of its replicas
 * still has the safe ts that was last reported, so the minimum has not risen.
 */
export function isMinimumHeld(turn: ResolverTurn): boolean {
  const { unshared } = turn.replicas.worklists;
  const { reported } = turn.resolver;
  if (unshared.size <= MANY_UNSHARED || reported === undefined) return false;
  // A new PD leader lacks the earlier reports, so an unchanged minimum is still repeated in time.
  if (turn.now.monotonicMs - reported.at >= turn.storeConfig.resolveMs / 2) return false;
  const holds = (region: RegionId): boolean => {
    const replica = turn.replicas.get(region);
    return (
      replica !== undefined && !isBeingAdded(replica) && safeTsOf(turn, replica) === reported.ts
    );
  };
  return idMap.findId(unshared, 0, holds) !== undefined;
}

export function minSafeTs(turn: ResolverTurn): Timestamp {
  const others = pruneUnshared(turn);
  const { shared, sharers } = turn.resolver;
  let least: Timestamp | undefined;
  for (const store of sharers.keys()) {
    const { ts } = shared.get(store)!;
    if (least === undefined || ts < least) least = ts;
  }
  return leastSafeTs(turn, others, least);
}

/**
 * Takes off `unshared` the replicas that are gone, and those that share a store's timestamp, which
 * it enters in `sharers`. Returns the replicas that stay on the list.
 */
export function pruneUnshared(turn: ResolverTurn): readonly Replica[] {
  const { replicas, resolver } = turn;
  const { unshared } = replicas.worklists;
  if (unshared.size === 0) return [];
  const left = idMap.edit(unshared);
  const resolved = idMap.edit(resolver.resolved);
  const edits = new Map<StoreId, idMap.Edit<RegionId>>();
  for (const store of resolver.shared.keys())
    edits.set(store, idMap.edit(resolver.sharers.get(store) ?? idMap.empty<RegionId>()));
  const others: Replica[] = [];
  for (const region of idMap.values(unshared)) {
    for (const edit of edits.values()) edit.remove(region);
    const replica = replicas.get(region);
    const store = replica && sharingStore(turn, replica);
    if (replica !== undefined && store === undefined) others.push(replica);
    else left.remove(region);
    if (replica === undefined) resolved.remove(region);
    if (store !== undefined) edits.get(store)!.set(region, region);
  }
  const sharers = new Map<StoreId, idMap.IdMap<RegionId>>();
  for (const [store, edit] of edits) {
    const regions = edit.done();
    if (regions.size > 0) sharers.set(store, regions);
  }
  replicas.worklists = withLists(replicas.worklists, { unshared: left.done() });
  setResolver(turn, { resolved: resolved.done(), sharers });
  return others;
}

/**
 * The store whose shared timestamp is the replica's safe ts, and remains so however many more
 * entries the replica applies. Undefined if the replica must be visited on its own.
 */
function sharingStore({ resolver }: ResolverTurn, replica: Replica): StoreId | undefined {
  let only: readonly [StoreId, Timestamp, UnchangedRegion] | undefined;
  for (const [store, { ts, regions }] of resolver.shared) {
    const entry = idMap.get(regions, regionId(replica));
    if (entry === undefined) continue;
    // The region is also still in the set of a former leader's store. Either timestamp may advance
    // next, so neither can stand for the replica.
    if (only !== undefined) return undefined;
    only = [store, ts, entry];
  }
  if (only === undefined) return undefined;
  const [store, ts, { version, index }] = only;
  if (version !== epochOf(replica.region).version || index > replica.applied) return undefined;
  const own = idMap.get(resolver.resolved, regionId(replica)) ?? [];
  return own.every((one) => one.ts <= ts) ? store : undefined;
}
