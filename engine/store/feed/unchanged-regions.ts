/**
 * Confirms the leadership of all subscribed regions without visiting the unchanged ones. A leader
 * leaves the worklist `unconfirmed` if it has applied its log and a quorum supports it, and returns
 * with any change of its replica. Until then it has a lease while the support of those stores is
 * current, which is one comparison for each store (docs/design/backups.md#the-change-feed).
 */
import * as idMap from "../../base/id-map.ts";
import type { RegionId } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import { isQuiescent } from "../../raft/quiescence.ts";
import { regionId, type Replica, storeOf } from "../../region/replica.ts";
import { withLists } from "../../region/worklists.ts";
import { hasLease } from "../resolved-ts/rounds.ts";
import { currentSupport, supportingQuorum } from "../resolved-ts/shared.ts";
import { canResolve } from "./resolve.ts";
import { checkSubscriptions, regionFeedOf } from "./subscriptions.ts";
import { type FeedTurn, setRequested } from "./turn.ts";

/**
 * The subscribed regions that lack a lease, or have a write in flight. In all others, an idle
 * subscription has resolved every timestamp to which `max_ts` is raised. All events must have been
 * handled.
 */
export function unresolvedRegions(turn: FeedTurn): ReadonlySet<RegionId> {
  const regions = confirmChanged(turn);
  for (const [key] of tree.entries(turn.timestamps.concurrency.locks)) {
    const replica = turn.replicas.at(key);
    if (replica !== undefined && regionFeedOf(turn, regionId(replica)) !== undefined)
      regions.add(regionId(replica));
  }
  return regions;
}

/** Returns the regions that it cannot confirm. */
function confirmChanged(turn: FeedTurn): Set<RegionId> {
  const { replicas, feeds } = turn;
  const known = feeds.requested.supporters;
  const isCurrent = [...known].every(([store, epoch]) => currentSupport(turn, store) === epoch);
  const listed = isCurrent ? replicas.worklists.unconfirmed : undefined;
  const supporters = new Map(listed === undefined ? [] : known);
  const changed =
    listed === undefined
      ? idMap.values(feeds.regions).map(({ region }) => region)
      : idMap.values(listed);
  const left = idMap.edit(idMap.empty<RegionId>());
  const failed = new Set<RegionId>();
  for (const region of changed) {
    if (checkSubscriptions(turn, region) === undefined) continue;
    const replica = replicas.get(region) as Replica;
    const isConfirmed = isQuiescent(replica.raft) && canResolve(replica) && hasLease(turn, replica);
    if (!isConfirmed) failed.add(region);
    const quorum = isConfirmed ? supportingQuorum(turn, replica) : undefined;
    if (quorum === undefined) left.set(region, region);
    for (const { peer, supportEpoch } of quorum ?? [])
      supporters.set(storeOf(replica, peer)!, supportEpoch);
  }
  replicas.worklists = withLists(replicas.worklists, { unconfirmed: left.done() });
  setRequested(turn, { supporters });
  return failed;
}

/** Call for a new subscription, because the list drops the regions that have none. */
export function markUnconfirmed({ replicas }: FeedTurn, region: RegionId): void {
  const { worklists } = replicas;
  if (worklists.unconfirmed === undefined) return;
  const unconfirmed = idMap.set(worklists.unconfirmed, region, region);
  replicas.worklists = withLists(worklists, { unconfirmed });
}

/** Bounds the list: it is given up once a visit of all subscribed regions would cost less. */
export function limitUnconfirmed({ replicas, feeds }: FeedTurn): void {
  if ((replicas.worklists.unconfirmed?.size ?? 0) > feeds.regions.size)
    replicas.worklists = withLists(replicas.worklists, { unconfirmed: undefined });
}
