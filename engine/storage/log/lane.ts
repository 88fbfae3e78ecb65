/**
 * The shared Raft log of all groups, which is also the LSM tree's write-ahead log. Writes use group
 * commit: records that arrive while a write is in flight form the next batch. The log maintains
 * these invariants:
 *
 * 1. At most one write is in flight, and a batch is one append and one sync. Only the last batch of
 *    the last segment can therefore be torn (`replay.ts`).
 * 2. A ticket is reported `durable` only after its batch is synced. Tickets ascend.
 * 3. Segment numbers and batch sequence numbers are consecutive. Each segment's header repeats the
 *    checksum of the batch before it.
 * 4. A segment's header and directory entry are synced before its first batch is written.
 * 5. Nothing is written after a torn tail. Recovery, and the retry of a failed write, first
 *    truncate it and sync the truncation.
 * 6. A group's entries are contiguous, and begin right after its truncated index (`group.ts`).
 * 7. A group is compacted only up to its flushed apply state, or up to its truncated index.
 * 8. A segment is deleted only when no group has entries or a snapshot in it, and a durable batch
 *    has rewritten the hard states, truncated states and tombstones that it holds.
 * 9. Segments are deleted oldest first, each with a directory sync, so a crash leaves no gap. Only
 *    one that cannot be deleted is skipped, and recovery ignores what precedes that gap.
 */
import { assert, unreachable } from "../../base/assert.ts";
import type { Ticket } from "../../base/ids.ts";
import type { DiskOperation, FileName } from "../disk.ts";
import { fileNumber } from "../files.ts";
import { isMarkerFile, replaceMarker } from "../marker.ts";
import type { StorageState } from "../state.ts";
import type { LogRecord, StorageEffect } from "../types.ts";
import { nextBatch } from "./batch.ts";
import { isRefused, withQueue, withWriting } from "./state.ts";
import type { LogState, LogWriting, RecordsWriting } from "./state.ts";

/** A write's operations, and the log's state while it is in flight. */
export interface LogWrite {
  readonly log: LogState;
  readonly operations: readonly DiskOperation[];
}

/** Queues the records for the next batch. */
export function enqueue(log: LogState, records: readonly LogRecord[], ticket: Ticket): LogState {
  const { pending, pendingTicket } = log;
  assert(pendingTicket === undefined || ticket > pendingTicket, "tickets of the log ascend");
  const all = pending.length === 0 ? records : [...pending, ...records];
  return withQueue(log, all, ticket, log.due);
}

/** Allows the pending records to be written. */
export function endTurn(log: LogState): LogState {
  const { pending, pendingTicket, due } = log;
  if (due || pendingTicket === undefined) return log;
  return withQueue(log, pending, pendingTicket, true);
}

/** The write in flight has completed. */
export function finishLog(log: LogState, effects: StorageEffect[]): LogState {
  const { writing } = log;
  assert(writing !== undefined, "a write is under way");
  const next = withWriting(log, undefined);
  switch (writing.type) {
    case "repairs":
      effects.push({ type: "opened" });
      return next;
    case "records":
      if (writing.durable !== undefined) {
        effects.push({ type: "durable", ticket: writing.durable });
      }
      return next;
    case "removal":
      return withoutRemoved(next);
    default:
      return unreachable(writing);
  }
}

/**
 * The next write, if one is due and none is in flight. Obsolete segments are deleted first, because
 * the records may need their space.
 */
export function nextLogWrite(state: StorageState): LogWrite | undefined {
  const { log, nextTicket: ticket } = state;
  if (log.writing !== undefined) return repeated(log, ticket);
  const [first] = log.segments;
  if (first !== undefined && first.number < log.oldest) {
    return { log: withWriting(log, { type: "removal", ticket }), operations: removal(log) };
  }
  if (!log.due) return undefined;
  assert(state.opened, "a batch is written after the repairs are durable");
  assert(log.pendingTicket !== undefined, "a due batch completes a ticket");
  const { log: next, operations: batch, zeros } = nextBatch(state);
  const operations =
    next.marker === log.marker ? batch : [...batch, ...replaceMarker(log.marker, next.marker!)];
  const writing: LogWriting = {
    type: "records",
    ticket,
    durable: log.pendingTicket,
    operations,
    behind: operations[0]?.type === "create" ? undefined : endOf(log),
    stage: "under_way",
  };
  // A write that is repeated for lack of space leaves out the zeros.
  const all = zeros === undefined ? operations : operations.toSpliced(batch.length - 1, 0, zeros);
  return { log: withWriting(next, writing), operations: all };
}

/**
 * The last write of a clean shutdown: an empty batch, so that recovery treats an invalid batch
 * before it as corruption and not as a torn write. It may be made only after the write in flight
 * has succeeded. Pending records are left out, since they were never reported durable.
 */
export function closingBatch(state: StorageState): readonly DiskOperation[] | undefined {
  const { log } = state;
  if (!state.opened || state.closed || log.segments.length === 0 || isRefused(log))
    return undefined;
  const { log: next, operations } = nextBatch({
    ...state,
    log: withQueue(log, [], undefined, false),
  });
  // The empty batch holds nothing that recovery needs.
  const marker = next.marker && { ...next.marker, batch: log.sequence };
  return marker === undefined ? operations : [...operations, ...replaceMarker(log.marker, marker)];
}

/** The end of the last segment. */
function endOf({ segments }: LogState): RecordsWriting["behind"] {
  const last = segments[segments.length - 1];
  return last === undefined ? undefined : { file: last.file, size: last.size };
}

/**
 * The write in flight has failed for lack of space. It waits for a retry, and later records queue
 * behind it, so the owner sees only a slow disk. Undefined if the write cannot be retried.
 */
export function refuseLog(log: LogState, file: FileName): LogState | undefined {
  const { writing } = log;
  if (writing === undefined || writing.type === "removal") return undefined;
  // A copy-on-write file system needs space for a rewrite. No deletion precedes the rewrite, so all
  // repairs can be repeated.
  const rewrites = (one: DiskOperation): boolean => one.type === "append" && one.file === file;
  if (writing.type === "repairs" && !writing.operations.some(rewrites)) return undefined;
  if (writing.type === "records" && isMarkerFile(file)) {
    // The batch itself is synced, and stays.
    const at = writing.operations.findLastIndex(({ type }) => type === "create");
    const operations = writing.operations.slice(at);
    return withWriting(log, { ...writing, operations, behind: undefined, stage: "refused" });
  }
  return withWriting(log, { ...writing, stage: "refused" });
}

/**
 * The write in flight has failed to remove `file`. The rest of it follows at once. Undefined if it
 * was another operation that failed, or if recovery would use the file.
 */
export function skipRemoval(log: LogState, file: FileName): LogState | undefined {
  const { writing } = log;
  if (writing?.type === "removal") {
    const at = log.segments.findIndex((segment) => segment.file === file);
    return at < 0
      ? undefined
      : withWriting({ ...log, segments: log.segments.slice(at + 1) }, undefined);
  }
  if (writing?.type !== "repairs" || isMarkerFile(file)) return undefined;
  // A segment that was left unfinished has the name of the next one.
  if ((fileNumber("log", file) ?? 0) >= (log.segments[0]?.number ?? 1)) return undefined;
  const at = writing.operations.findIndex((one) => one.type === "remove" && one.file === file);
  const operations = writing.operations.slice(at + 1);
  return at < 0 ? undefined : withWriting(log, { ...writing, operations, stage: "again" });
}

/** Makes a write that failed for lack of space due again. */
export function retryLog(log: LogState): LogState {
  const { writing } = log;
  if (writing === undefined || writing.type === "removal" || writing.stage !== "refused")
    return log;
  return withWriting(log, { ...writing, stage: "again" });
}

/**
 * Retries the failed write, after durably truncating what it has left (invariant 5). A write that
 * starts a segment creates the file again.
 */
function repeated(log: LogState, ticket: Ticket): LogWrite | undefined {
  const { writing } = log;
  if (writing === undefined || writing.type === "removal" || writing.stage !== "again")
    return undefined;
  const { operations } = writing;
  const behind = writing.type === "records" ? writing.behind : undefined;
  const cut: DiskOperation[] =
    behind === undefined
      ? []
      : [
          { type: "truncate", file: behind.file, size: behind.size },
          { type: "sync", file: behind.file },
        ];
  const next: LogWriting = { ...writing, ticket, stage: "under_way" };
  return { log: withWriting(log, next), operations: [...cut, ...operations] };
}

/** Deletes the obsolete segments (invariant 9). */
function removal(log: LogState): DiskOperation[] {
  const operations: DiskOperation[] = [];
  for (const segment of log.segments) {
    if (segment.number >= log.oldest) break;
    assert(segment.holders === 0, "no group needs a segment that is deleted");
    operations.push({ type: "remove", file: segment.file });
    operations.push({ type: "sync_directory" });
  }
  return operations;
}

const withoutRemoved = (log: LogState): LogState => ({
  ...log,
  segments: log.segments.filter((segment) => segment.number >= log.oldest),
});
