/** The regions that periodic work must visit, so that it visits no others. */
import * as idMap from "../base/id-map.ts";
import type { RegionId } from "../base/ids.ts";
import { firstIndex, isLeader, leader } from "../raft/query.ts";
import type { Replica } from "./replica.ts";

type Regions = idMap.IdMap<RegionId>;

export interface Worklists {
  /** Those for which `isUnsettled` holds. The store heartbeat describes them. */
  readonly unsettled: Regions;
  /** Those for which `isUnreported` holds. */
  readonly unreported: Regions;
  /** Present and former leaders that have changed since the split checker last removed them. */
  readonly unmeasured: Regions;
}

export const noWorklists = (): Worklists => ({
  unsettled: idMap.empty(),
  unreported: idMap.empty(),
  unmeasured: idMap.empty(),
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
  return unsettled === lists.unsettled &&
    unreported === lists.unreported &&
    unmeasured === lists.unmeasured
    ? lists
    : { unsettled, unreported, unmeasured };
}

function changesSize(before: Replica | undefined, after: Replica | undefined): boolean {
  const [led, leads] = [before?.raft.role === "leader", after?.raft.role === "leader"];
  if (!led || !leads) return led || leads;
  return (
    before!.applied !== after!.applied ||
    before!.region !== after!.region ||
    before!.damaged !== after!.damaged
  );
}

function having(regions: Regions, region: RegionId, isMember: boolean): Regions {
  if (!isMember) return regions.size === 0 ? regions : idMap.remove(regions, region);
  return idMap.has(regions, region) ? regions : idMap.set(regions, region, region);
}
