/** The regions that periodic work must visit, so that it visits no others. */
import * as idMap from "../base/id-map.ts";
import type { RegionId } from "../base/ids.ts";
import { firstIndex, isLeader, leader } from "../raft/query.ts";
import type { Replica } from "./replica.ts";

type Regions = idMap.IdMap<RegionId>;

export interface Worklists {
  /** The regions for which `isUnsettled` holds. The store heartbeat describes them. */
  readonly unsettled: Regions;
  /** The regions for which `isUnreported` holds. */
  readonly unreported: Regions;
  /** Present and former leaders that have changed since the split checker last removed them. */
  readonly unmeasured: Regions;
  /**
   * Present and former leaders that have changed since the resolver last removed them. The resolver
   * removes those that can share the store's resolved ts.
   */
  readonly unresolved: Regions;
  /** Replicas, also removed ones, whose safe ts is not known to be one that a store shares. */
  readonly unshared: Regions;
  /** The regions for which `isUntruncated` holds. The space check flushes and truncates them. */
  readonly untruncated: Regions;
  /** Regions, also removed ones, whose apply state has changed since the last freeze. */
  readonly unfrozen: Regions;
  /**
   * Present and former leaders that have changed since the change feed last removed them. It is
   * kept only while watches request rounds. Undefined stands for all regions.
   */
  readonly unconfirmed: Regions | undefined;
}

export const noWorklists = (): Worklists => ({
  unsettled: idMap.empty(),
  unreported: idMap.empty(),
  unmeasured: idMap.empty(),
  unresolved: idMap.empty(),
  unshared: idMap.empty(),
  untruncated: idMap.empty(),
  unfrozen: idMap.empty(),
  unconfirmed: undefined,
});

/** A literal keeps one hidden class; repeated spreads do not. */
export const withLists = (lists: Worklists, change: Partial<Worklists>): Worklists => ({
  unsettled: change.unsettled ?? lists.unsettled,
  unreported: change.unreported ?? lists.unreported,
  unmeasured: change.unmeasured ?? lists.unmeasured,
  unresolved: change.unresolved ?? lists.unresolved,
  unshared: change.unshared ?? lists.unshared,
  untruncated: lists.untruncated,
  unfrozen: change.unfrozen ?? lists.unfrozen,
  unconfirmed: "unconfirmed" in change ? change.unconfirmed : lists.unconfirmed,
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
  const unfrozen = changesApplyState(before, after)
    ? having(lists.unfrozen, region, true)
    : lists.unfrozen;
  const unconfirmed =
    lists.unconfirmed !== undefined && before?.raft.role === "leader"
      ? having(lists.unconfirmed, region, true)
      : lists.unconfirmed;
  return unsettled === lists.unsettled &&
    unreported === lists.unreported &&
    unmeasured === lists.unmeasured &&
    unresolved === lists.unresolved &&
    unshared === lists.unshared &&
    untruncated === lists.untruncated &&
    unfrozen === lists.unfrozen &&
    unconfirmed === lists.unconfirmed
    ? lists
    : {
        unsettled,
        unreported,
        unmeasured,
        unresolved,
        unshared,
        untruncated,
        unfrozen,
        unconfirmed,
      };
}

export const withUnfrozen = (lists: Worklists, region: RegionId): Worklists =>
  withLists(lists, { unfrozen: having(lists.unfrozen, region, true) });

/**
 * This test must compare every field that `applyStateOf` reads. Only a flush raises `flushed`
 * again.
 */
const changesApplyState = (before: Replica | undefined, after: Replica | undefined): boolean =>
  before === undefined ||
  after === undefined ||
  before.applied !== after.applied ||
  before.appliedTerm !== after.appliedTerm ||
  before.region !== after.region ||
  before.peer !== after.peer ||
  before.merge !== after.merge ||
  before.appliedWrites !== after.appliedWrites ||
  before.flushed > after.flushed;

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
