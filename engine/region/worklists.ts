/** The regions that periodic work must visit, so that it visits no others. */
import * as idMap from "../base/id-map.ts";
import type { RegionId } from "../base/ids.ts";
import { firstIndex, isLeader, leader } from "../raft/query.ts";
import type { Replica } from "./replica.ts";

type Regions = idMap.IdMap<RegionId>;

export interface Worklists {
  /** Those for which `isUnsettled` holds. The store heartbeat describes them. */
  readonly unsettled: Regions;
  /** The regions for which `isUnreported` holds. */
  readonly unreported: Regions;
  /** Present and former leaders that have changed since the split checker last removed them. */
  readonly unmeasured: Regions;
  /** The same for the resolver, which removes those that can share the store's resolved ts. */
  readonly unresolved: Regions;
  /** Replicas, also removed ones, whose safe ts is not known to be one that a store shares. */
  readonly unshared: Regions;
  /** Those for which `isUntruncated` holds. The space check flushes and truncates them. */
  readonly untruncated: Regions;
}

export const noWorklists = (): Worklists => ({
  unsettled: idMap.empty(),
  unreported: idMap.empty(),
  unmeasured: idMap.empty(),
  unresolved: idMap.empty(),
  unshared: idMap.empty(),
  untruncated: idMap.empty(),
});

/** A literal keeps one hidden class; repeated spreads do not. */
export const withLists = (lists: Worklists, change: Partial<Worklists>): Worklists => ({
  unsettled: change.unsettled ?? lists.unsettled,
  unreported: change.unreported ?? lists.unreported,
  unmeasured: change.unmeasured ?? lists.unmeasured,
  unresolved: change.unresolved ?? lists.unresolved,
  unshared: change.unshared ?? lists.unshared,
  untruncated: lists.untruncated,
});

/** True during a snapshot, repair or merge, without a leader, or with a peer behind the log. */
export function isUnsettled({ raft, outgoing, incoming, damaged, merge }: Replica): boolean {
  if (outgoing.length > 0 || (incoming ?? damaged ?? merge) !== undefined) return true;
  for (const { matched } of raft.peers) if (matched + 1 < firstIndex(raft)) return true;
  return leader(raft) === undefined;
}

/** True if the replica leads, and has something to report to PD before its heartbeat is due. */
export const isUnreported = ({ raft, reportedAt }: Replica): boolean =>
  isLeader(raft) && reportedAt === Number.NEGATIVE_INFINITY;

/** False once all that the replica has applied is flushed, and truncated from its log. */
export const isUntruncated = (replica: Replica | undefined): boolean =>
  replica !== undefined &&
  (replica.applied > replica.flushed || replica.flushed !== replica.raft.log.base);

/** The lists after a replica has changed. Undefined stands for a new or a removed one. */
export function withChange(
  lists: Worklists,
  region: RegionId,
  before: Replica | undefined,
  after: Replica | undefined,
): Worklists {
  const unsettled = having(lists.unsettled, region, after !== undefined && isUnsettled(after));
  const unreported = having(lists.unreported, region, after !== undefined && isUnreported(after));
  const unmeasured = changesSize(before, after)
    ? having(lists.unmeasured, region, true)
    : lists.unmeasured;
  const unresolved = changesLogOrSupport(before, after)
    ? having(lists.unresolved, region, true)
    : lists.unresolved;
  const unshared =
    before?.region !== after?.region || (after?.applied ?? 0) < (before?.applied ?? 0)
      ? having(lists.unshared, region, true)
      : lists.unshared;
  const untruncated =
    isUntruncated(before) === isUntruncated(after)
      ? lists.untruncated
      : having(lists.untruncated, region, isUntruncated(after));
  return unsettled === lists.unsettled &&
    unreported === lists.unreported &&
    unmeasured === lists.unmeasured &&
    unresolved === lists.unresolved &&
    unshared === lists.unshared &&
    untruncated === lists.untruncated
    ? lists
    : { unsettled, unreported, unmeasured, unresolved, unshared, untruncated };
}

function changesSize(before: Replica | undefined, after: Replica | undefined): boolean {
  const led = before?.raft.role === "leader";
  const leads = after?.raft.role === "leader";
  if (!led || !leads) return led || leads;
  return (
    before.applied !== after.applied ||
    before.region !== after.region ||
    before.damaged !== after.damaged
  );
}

function changesLogOrSupport(before: Replica | undefined, after: Replica | undefined): boolean {
  const led = before?.raft.role === "leader";
  const leads = after?.raft.role === "leader";
  if (!led || !leads) return led || leads;
  const { log, peers, transfer } = after.raft;
  if (log.last !== before.raft.log.last || after.region !== before.region) return true;
  if ((transfer ?? after.damaged) !== undefined) return true;
  for (let at = 0; at < peers.length; at++)
    if (peers[at]!.supportEpoch !== before.raft.peers[at]?.supportEpoch) return true;
  return false;
}

function having(regions: Regions, region: RegionId, isMember: boolean): Regions {
  if (!isMember) return regions.size === 0 ? regions : idMap.remove(regions, region);
  return idMap.has(regions, region) ? regions : idMap.set(regions, region, region);
}
