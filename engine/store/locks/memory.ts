/**
 * In-memory pessimistic locks. The leader grants them without replication and overlays them on its
 * reads. They are replicated before a leader transfer.
 */
import { nextTerm, type RegionId } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import type { Tree } from "../../base/tree.ts";
import type { MvccWrite } from "../../mvcc/calls.ts";
import { isLeader, isTransferring, role, term } from "../../raft/query.ts";
import { encodeEntry } from "../../region/command.ts";
import { epochOf } from "../../region/descriptor.ts";
import { propose } from "../../region/drive.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { INITIAL_TERM } from "../../region/split.ts";
import { tryRead } from "../../region/try-read.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import type { KvOperation } from "../../storage/types.ts";
import {
  areLocks,
  type HeldLocks,
  hold,
  noHeldLocks,
  subsetOfHeld,
  recordsOf,
  supersede,
} from "../../concurrency/held.ts";
import { isInMerge } from "../../region/merge-propose.ts";
import type { LocksTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";

/** The in-memory locks of `replica`, if it leads in their term. */
export function heldBy(turn: LocksTurn, replica: Replica): HeldLocks | undefined {
  const { tables } = turn.locks.held;
  if (tables.size === 0 || !isLeader(replica.raft)) return undefined;
  const held = idMap.get(tables, regionId(replica));
  return held?.term === term(replica.raft) ? held : undefined;
}

/** The in-memory locks that go with the current data. */
export function locksForRead(turn: LocksTurn, replica: Replica): Tree<Uint8Array> | undefined {
  if (turn.locks.held.tables.size === 0) return undefined;
  dropReplacedLocks(turn);
  return heldBy(turn, replica)?.locks;
}

/**
 * Drops the in-memory locks that this step's entries have replaced so far. An entry without
 * requests only copies such locks (`proposeMemoryLocks`).
 */
export function dropReplacedLocks(turn: LocksTurn): void {
  const { events } = turn;
  for (; turn.lockEventCount < events.length; turn.lockEventCount++) {
    const event = events[turn.lockEventCount]!;
    if (event.type !== "written" || !event.hasRequests) continue;
    const held = idMap.get(turn.locks.held.tables, event.region);
    if (held !== undefined) setHeld(turn, event.region, supersede(held, event.operations));
  }
}

/** Keeps the locks in memory if the command writes nothing else and the limits allow it. */
export function takeInMemory(
  turn: LocksTurn,
  replica: Replica,
  { method }: MvccWrite,
  operations: readonly KvOperation[],
): boolean {
  const { inMemory, regionBytes, storeBytes } = turn.storeConfig.pessimistic;
  if (!inMemory || method !== "KvPessimisticLock" || !areLocks(operations)) return false;
  // The next leader would miss a lock that is granted after the handover.
  if (isTransferring(replica.raft) || turn.pd.stoppingSince !== undefined) return false;
  if (isInMerge(turn, replica)) return false;
  dropReplacedLocks(turn);
  const stack = turn.data.current();
  const isStored = tryRead(turn, "optional", 0, (view) => {
    const data = stackView(stack, view);
    return operations.filter(({ key }) => data.get("lock", key) !== undefined).length > 0;
  });
  if (isStored.type !== "value" || isStored.value) return false;
  const before = heldBy(turn, replica) ?? noHeldLocks(term(replica.raft));
  const after = hold(before, operations);
  const total = turn.locks.held.bytes - before.bytes + after.bytes;
  if (after.bytes > regionBytes || total > storeBytes) return false;
  setHeld(turn, regionId(replica), after);
  return true;
}

/**
 * True if a transfer must wait: a pending split or merge would change the region's version and void
 * the entry with the locks. Any proposal without a client may be one.
 */
export const mayVoidMemoryLocks = (turn: LocksTurn, replica: Replica): boolean =>
  heldBy(turn, replica) !== undefined &&
  replica.pending.some(({ callers }) => callers.every(({ method }) => method === "SplitRegion"));

/**
 * Proposes the locks, so that the target of a transfer has them. They also stay in memory in case
 * the transfer fails. Undefined if the transfer must not begin.
 */
export function proposeMemoryLocks(turn: LocksTurn, replica: Replica): Replica | undefined {
  const operations = locksToPropose(turn, replica);
  if (operations.length === 0) return replica;
  const { version } = epochOf(replica.region);
  const data = encodeEntry({ type: "write", version, operations }, turn.wire);
  const next = propose(turn, replica, [{ data, callers: [] }]);
  const isDropped = next?.raft.log.last === replica.raft.log.last && !isTransferring(replica.raft);
  return isDropped ? undefined : next;
}

/** Leaves out the locks that an earlier entry replaces: a copy behind it would bring them back. */
function locksToPropose(turn: LocksTurn, replica: Replica): readonly KvOperation[] {
  dropReplacedLocks(turn);
  let held = heldBy(turn, replica);
  if (held === undefined) return [];
  for (const { source } of replica.pending)
    if (source?.type === "write") held = supersede(held, source.operations);
  return recordsOf(held);
}

/**
 * Moves locks to the regions split off in this step. They stay valid if this store is such a
 * region's first leader, because no other leader can have written in between.
 */
export function splitMemoryLocks(turn: LocksTurn, grown: readonly RegionId[]): void {
  if (grown.length === 0 || turn.locks.held.tables.size === 0) return;
  const parents = turn.replicas.active().filter((replica) => heldBy(turn, replica) !== undefined);
  for (const id of grown) {
    const child = turn.replicas.get(id);
    if (child === undefined) continue;
    const { startKey, endKey } = child.region;
    const first = nextTerm(INITIAL_TERM);
    for (const parent of parents) {
      const held = parent === child ? undefined : heldBy(turn, parent);
      if (held === undefined) continue;
      const subset = subsetOfHeld(held, startKey, endKey, first);
      if (subset.locks.size === 0) continue;
      setHeld(turn, regionId(parent), supersede(held, recordsOf(subset)));
      setHeld(turn, id, subset);
    }
  }
}

/** Drops tables whose term is over. */
export function tickMemoryLocks(turn: LocksTurn): void {
  const all = turn.locks.held.tables;
  if (all.size === 0) return;
  const { byId } = turn.replicas.done();
  for (const [region, held] of idMap.entries(all)) {
    const replica = idMap.get(byId, region);
    if (replica !== undefined && mayLead(replica, held)) continue;
    const { tables, bytes } = turn.locks.held;
    turn.locks.held = { tables: idMap.remove(tables, region), bytes: bytes - held.bytes };
  }
}

/** Whether `replica` leads in the term of the locks, or may yet. */
function mayLead({ raft }: Replica, held: HeldLocks): boolean {
  if (term(raft) !== held.term) return term(raft) < held.term;
  return role(raft) !== "follower";
}

function setHeld(turn: LocksTurn, region: RegionId, held: HeldLocks): void {
  const { tables, bytes } = turn.locks.held;
  const before = idMap.get(tables, region)?.bytes ?? 0;
  assert(before <= bytes, "a region's in-memory locks count towards the store's");
  const left =
    held.locks.size === 0 ? idMap.remove(tables, region) : idMap.set(tables, region, held);
  turn.locks.held = { tables: left, bytes: bytes - before + held.bytes };
}
