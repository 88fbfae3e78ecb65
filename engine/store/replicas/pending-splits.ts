/**
 * Decides the pending split (`region/pending-split.ts`) of a replica that will get no more entries,
 * because it was removed or its leader has truncated them. A later descriptor of the region shows
 * whether the split has taken effect. Without one, PD shows whether a new region needs this store.
 *
 * A new leader may have to decide one too. If a follower has only a new region of the split, it
 * refuses the leader's snapshot of the whole range, and so cannot help to commit anything.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import type { ScanRegionsResponse } from "../../protocol/gen/pdpb.ts";
import { termAt } from "../../raft/log.ts";
import { epochOf } from "../../region/descriptor.ts";
import { drive } from "../../region/drive.ts";
import {
  isBeforeRecords,
  isCommittedBy,
  type PendingSplit,
  pendingSplit,
  splitProvenByLaterRegion,
} from "../../region/pending-split.ts";
import { regionId, type Replica, withReplica } from "../../region/replica.ts";
import { askRegions } from "../pd/membership.ts";
import type { SplitCheck } from "../pd/state.ts";
import type { ReplicasTurn } from "./turn.ts";
import { isConfirmedAfter } from "../../raft/lease.ts";

/** Decides by the snapshot that `replica` receives. Returns the replica, if it still exists. */
export function decideBySnapshot(turn: ReplicasTurn, replica: Replica): Replica | undefined {
  const head = replica.incoming?.head;
  const split = head && undecidedSplit(turn, replica);
  if (head === undefined || split === undefined) return replica;
  const { index, term } = head.metadata;
  // Such a snapshot is not installed, and says nothing about later entries.
  if (index <= replica.raft.commit || termAt(replica.raft.log, index) === term)
    return drive(turn, replica, { type: "committed", index, term });
  // The descriptors of older releases record no splits.
  if (isCommittedBy(split, head.metadata)) return commit(turn, replica, split);
  return decideByDescriptor(turn, replica, head.region);
}

/** `later` is the region after the replica's removal, or after an entry that its log lacks. */
export function decideByDescriptor(
  turn: ReplicasTurn,
  replica: Replica,
  later: Region,
): Replica | undefined {
  const split = undecidedSplit(turn, replica);
  if (split === undefined) return replica;
  if (later.lastSplits.some((position) => isCommittedBy(split, position)))
    return commit(turn, replica, split);
  if (!isBeforeRecords(split, later))
    return decideByDescriptor(turn, dismiss(turn, replica, split), later);
  decideByPd(turn, replica);
  return replica;
}

/** A leader that has committed nothing of its term does not know which entries are committed. */
const isNewLeader = ({ raft }: Replica): boolean =>
  raft.role === "leader" && raft.commit < raft.termStart;

/** The follower may have a region that sends nothing to this store. PD then knows that one. */
export function onSnapshotRefused(turn: ReplicasTurn, replica: Replica): void {
  if (isNewLeader(replica)) decideByPd(turn, replica);
}

/** Tells the new leaders in a range that the region `id` has had those keys at `version`. */
export function noteRegion(
  turn: ReplicasTurn,
  id: number,
  version: number,
  { startKey, endKey }: Pick<Region, "startKey" | "endKey">,
): void {
  for (const replica of turn.replicas.overlapping(startKey, endKey)) {
    const own = epochOf(replica.region).version;
    if (!isNewLeader(replica) || replica.region.id === id || version <= own) continue;
    if (replica.outdated?.version === own) continue;
    turn.replicas.put(
      withReplica(replica, { outdated: { version: own, sinceMs: turn.now.monotonicMs } }),
    );
  }
}

/**
 * A later region with some of the leader's keys shows that an unapplied split is committed. If a
 * quorum still follows the leader after that, its log has that entry (Leader Completeness). So the
 * first split in its log is committed, whichever has created that region.
 */
export function decideAsLeader(turn: ReplicasTurn, replica: Replica): Replica | undefined {
  const { outdated, region, raft } = replica;
  if (outdated === undefined || outdated.version !== epochOf(region).version) return replica;
  if (!isNewLeader(replica) || !isConfirmedAfter(raft, outdated.sinceMs)) return replica;
  if (replica.applied < raft.commit) return replica;
  const split = splitProvenByLaterRegion(turn, replica);
  return split === undefined || split.index >= raft.termStart
    ? replica
    : commit(turn, replica, split);
}

/** Begins a scan of the regions that now hold the keys of the split's new regions. */
export function decideByPd(turn: ReplicasTurn, replica: Replica): void {
  const split = undecidedSplit(turn, replica);
  if (split === undefined || turn.pd.registration.type !== "joined") return;
  scan(turn, replica, split, replica.region.startKey);
}

function scan(turn: ReplicasTurn, replica: Replica, split: PendingSplit, from: Key): void {
  const { index, term } = split;
  const check: SplitCheck = { type: "check_split", region: regionId(replica), index, term, from };
  askRegions(turn, check, from, endOf(split));
}

/**
 * Only this entry has the ids of its new regions, so one of them proves its commit. Any other later
 * region either comes from another split, or has committed an entry without this store.
 */
export function onSplitCheck(
  turn: ReplicasTurn,
  check: SplitCheck,
  { regionMetas }: ScanRegionsResponse,
): void {
  for (const region of regionMetas) noteRegion(turn, region.id, epochOf(region).version, region);
  const replica = turn.replicas.get(check.region);
  const split = replica && undecidedSplit(turn, replica);
  if (replica === undefined || split?.index !== check.index || split.term !== check.term) return;
  if (regionMetas.some((region) => isChildOf(split, region))) {
    commit(turn, replica, split);
    return;
  }
  let { from } = check;
  for (const region of regionMetas) {
    if (region.startKey > from || epochOf(region).version <= split.entry.version) return;
    from = region.endKey;
    if (from === EMPTY_KEY || from >= endOf(split)) {
      dismiss(turn, replica, split);
      return;
    }
  }
  if (from > check.from) scan(turn, replica, split, from);
}

const isChildOf = ({ entry }: PendingSplit, { id, endKey }: Region): boolean =>
  entry.children.some(({ region, key }) => region === id && key === endKey);

const endOf = ({ entry }: PendingSplit): Key => entry.children.at(-1)?.key ?? EMPTY_KEY;

/** The committed entries are applied first: they may include the split, or change the range. */
const undecidedSplit = (turn: ReplicasTurn, replica: Replica): PendingSplit | undefined =>
  replica.applied < replica.raft.commit ? undefined : pendingSplit(turn, replica);

const commit = (turn: ReplicasTurn, replica: Replica, split: PendingSplit): Replica | undefined =>
  drive(turn, replica, { type: "committed", index: split.index, term: split.term });

function dismiss(turn: ReplicasTurn, replica: Replica, { index, term }: PendingSplit): Replica {
  const changed = withReplica(replica, { dismissedSplit: { index, term } });
  turn.replicas.put(changed);
  return changed;
}
