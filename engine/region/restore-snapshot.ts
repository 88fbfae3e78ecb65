/**
 * Replaces a replica's log and data by a snapshot that has been received whole. The record that
 * says so names the tables and holds Raft's own state: whether a crash finds it decides everything.
 */
import { assert } from "../base/assert.ts";
import { type LogIndex, type PeerId, previousIndex } from "../base/ids.ts";
import type { RaftEffect, RaftInput, SnapshotMetadata } from "../raft/types.ts";
import type { ApplyState } from "../storage/lsm/types.ts";
import type { TableMeta } from "../storage/table/types.ts";
import { COLUMN_FAMILIES } from "../storage/types.ts";
import { isInitialized, peerById, epochOf } from "./descriptor.ts";
import { canLeave, clearRange, destroy } from "./destroy.ts";
import { staleCommand, undetermined } from "./errors.ts";
import { encodeReplica } from "./meta.ts";
import { fail, mayFollow } from "./propose.ts";
import { logCommit, stageRecord } from "./records.ts";
import { type Replica, regionId, withReplica } from "./replica.ts";
import { encodeHead } from "./snapshot/head.ts";
import { learnSafePoint, advanceKeyspaceSafePoints } from "./safe-point.ts";
import type { Turn } from "./turn.ts";
import { isRangeAvailable, overlappedBy } from "./snapshot/overlap.ts";
import { mergingFrom } from "./merge-state.ts";
import { dropSwaps } from "./deferred-swaps.ts";

/** Whether the data of this snapshot is here, its range is still free, and the tree is ready. */
export function canRestore(turn: Turn, replica: Replica, metadata: SnapshotMetadata): boolean {
  const { incoming } = replica;
  if (incoming === undefined || !incoming.complete || !canLeave(turn, replica)) return false;
  if (incoming.index !== metadata.index || incoming.term !== metadata.term) return false;
  const { region, tables } = incoming.head;
  return isRangeAvailable(turn, replica, region) && !turn.tree.isDividing(tables);
}

/** Performs Raft's order to restore. The data was checked when it came in. */
export function install(
  turn: Turn,
  replica: Replica,
  effect: Extract<RaftEffect, { type: "restore" }>,
  inputs: RaftInput[],
): Replica {
  const { incoming } = replica;
  const { hardState, metadata, entries } = effect;
  assert(incoming?.complete === true, "a snapshot is restored when all of it is here");
  assert(incoming.index === metadata.index, "the snapshot here is the one ordered");
  assert(replica.splitAt === 0, "a replaced replica has flushed its splits");
  assert(metadata.index >= replica.applied, "a snapshot has all that its replica has applied");
  const region = regionId(replica);
  const { region: descriptor, tables } = incoming.head;
  // Other replicas of this store may depend on the applied entries, above all on a split. So the
  // log must record that those entries are committed.
  if (isInitialized(replica.region)) logCommit(turn, replica);
  // The source of a missed merge goes in the same batch: a crash finds both records or neither.
  for (const source of overlappedBy(turn, descriptor))
    destroy(turn, source, epochOf(source.region));
  stageRecord(turn, {
    type: "restore",
    region,
    hardState,
    metadata,
    chunks: [encodeHead({ ...incoming.head, metadata, tables: [] }, turn.wire)],
    tables,
  });
  if (entries.length > 0) {
    stageRecord(turn, { type: "append", region, hardState: undefined, entries });
  }
  turn.persisting.push({ region, peer: replica.peer.id as PeerId, ticket: effect.ticket });
  if (isInitialized(replica.region)) {
    clearRange(turn, replica.region.startKey, replica.region.endKey);
  }
  const peer = peerById(descriptor, replica.peer.id as PeerId);
  assert(peer !== undefined, "a snapshot's region has the replica that restores it");
  const restored = withReplica(replica, {
    region: descriptor,
    peer,
    applied: metadata.index,
    appliedTerm: metadata.term,
    configuration: metadata.configuration,
    appliedWrites: incoming.head.appliedWrites,
    pending: dropPending(turn, replica, metadata),
    incoming: undefined,
    damaged: undefined,
    merge: mergingFrom(incoming.head.merge, metadata.index, turn.now.monotonicMs),
    flushed: 0 as LogIndex,
  });
  stayBehind(turn, replica, metadata);
  ingestSnapshot(turn, restored, tables);
  learnSafePoint(turn, incoming.head.safePoint);
  advanceKeyspaceSafePoints(turn, incoming.head.keyspaceSafePoints ?? []);
  inputs.push({ type: "applied", index: metadata.index });
  turn.events.push({ type: "epoch_changed", region, cause: "snapshot" });
  return restored;
}

/**
 * Call before `ingestSnapshot` with the replica that it replaces. The flush that deletes the old
 * data becomes durable before the tables. A start uses the snapshot's record only if that is ahead
 * of the flushed index, which a repair at the applied index would not be.
 */
export function stayBehind(turn: Turn, replica: Replica, metadata: SnapshotMetadata): void {
  if (metadata.index === replica.applied)
    turn.replicas.put(withReplica(replica, { applied: previousIndex(metadata.index) }));
}

/** Puts the tables on top. Older data goes, unless the tables range-delete it themselves. */
export function ingestSnapshot(turn: Turn, replica: Replica, tables: readonly TableMeta[]): void {
  const { startKey: start, endKey: end } = replica.region;
  for (const cf of COLUMN_FAMILIES) {
    const isCovered = tables.some((table) => table.cf === cf && table.rangeTombstones.length > 0);
    if (!isCovered) turn.data.perform({ type: "delete_range", cf, start, end });
  }
  dropSwaps(turn, { start, end });
  turn.tree.expect(tables, replica.region);
  turn.tree.ingest(tables, applyStateOf(turn, replica));
}

/** How far the replica's data goes, and what it is, as a flush remembers it. */
export const applyStateOf = (turn: Pick<Turn, "wire">, replica: Replica): ApplyState => ({
  region: regionId(replica),
  applied: replica.applied,
  appliedTerm: replica.appliedTerm,
  meta: encodeReplica(
    replica.region,
    replica.peer.id,
    turn.wire,
    replica.merge,
    replica.appliedWrites,
  ),
});

/**
 * Fails the proposals that the snapshot overtakes, and returns the others. If the snapshot covers a
 * proposal's index, the replica cannot know whether that proposal was committed.
 */
function dropPending(turn: Turn, replica: Replica, metadata: SnapshotMetadata): Replica["pending"] {
  return replica.pending.filter((waiting) => {
    if (mayFollow(waiting, metadata)) return true;
    const error =
      waiting.index > metadata.index
        ? staleCommand()
        : undetermined("a snapshot replaced the Raft log before the write was applied");
    for (const caller of waiting.callers) fail(turn, caller, error);
    return false;
  });
}
