/**
 * The lane of the log: group commit. At any time one write is under way; what arrives meanwhile
 * waits and goes out with the next one. Nothing is reported durable before the write that holds it
 * has been synced.
 */
import { assert, unreachable } from "../../base/assert.ts";
import type { Ticket } from "../../base/ids.ts";
import type { DiskOperation, FileName } from "../disk.ts";
import type { StorageState } from "../state.ts";
import type { LogRecord, StorageEffect } from "../types.ts";
import { nextBatch } from "./batch.ts";
import { isRefused, withQueue, withWriting } from "./state.ts";
import type { LogState, LogWriting, RecordsWriting } from "./state.ts";

/** A write of the lane: `log` is its state while that is under way. */
export interface LogWrite {
  readonly log: LogState;
  readonly operations: readonly DiskOperation[];
}

/** Keeps the records for the next write. */
export function enqueue(log: LogState, records: readonly LogRecord[], ticket: Ticket): LogState {
  const { pending, pendingTicket } = log;
  assert(pendingTicket === undefined || ticket > pendingTicket, "tickets of the log ascend");
  const all = pending.length === 0 ? records : [...pending, ...records];
  return withQueue(log, all, ticket, log.due);
}

/** What waits may go out now. */
export function endTurn(log: LogState): LogState {
  const { pending, pendingTicket, due } = log;
  if (due || pendingTicket === undefined) return log;
  return withQueue(log, pending, pendingTicket, true);
}

/** The write under way is done. */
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
 * The next write, if none is under way and there is something to write. The removal of segments
 * goes first: the records may need their room.
 */
export function nextLogWrite(state: StorageState): LogWrite | undefined {
  const { log, nextTicket: ticket } = state;
  if (log.writing !== undefined) return repeated(log, ticket);
  const [first] = log.segments;
  if (first !== undefined && first.number < log.oldest) {
    return { log: withWriting(log, { type: "removal", ticket }), operations: removal(log) };
  }
  if (!log.due) return undefined;
  const { log: next, operations, zeros } = nextBatch(state);
  const writing: LogWriting = {
    type: "records",
    ticket,
    durable: log.pendingTicket,
    operations,
    behind: operations[0]?.type === "create" ? undefined : endOf(log),
    stage: "under_way",
  };
  // A write that is repeated for lack of space leaves out the zeros.
  const all = zeros === undefined ? operations : operations.toSpliced(-1, 0, zeros);
  return { log: withWriting(next, writing), operations: all };
}

/**
 * The last write of a clean stop: an empty batch, so that recovery takes damage to the batch before
 * it for corruption. It may follow only when the write under way has succeeded. Records that wait
 * are left out: nobody was told that they are durable.
 */
export function closingBatch(state: StorageState): readonly DiskOperation[] | undefined {
  const { log } = state;
  if (!state.opened || state.closed || log.segments.length === 0 || isRefused(log))
    return undefined;
  return nextBatch({ ...state, log: withQueue(log, [], undefined, false) }).operations;
}

/** The end of the last segment. */
function endOf({ segments }: LogState): RecordsWriting["behind"] {
  const last = segments[segments.length - 1];
  return last === undefined ? undefined : { file: last.file, size: last.size };
}

/**
 * The disk has no room for the write under way. It waits, and with it everything behind: for
 * all others this is a disk that takes very long. Undefined if it cannot be repeated.
 */
export function refuseLog(log: LogState, file: FileName): LogState | undefined {
  const { writing } = log;
  if (writing === undefined || writing.type === "removal") return undefined;
  // A copy-on-write file system needs room for a rewrite. No removal precedes it, so all can
  // repeat.
  const rewrites = (one: DiskOperation): boolean => one.type === "append" && one.file === file;
  if (writing.type === "repairs" && !writing.operations.some(rewrites)) return undefined;
  return withWriting(log, { ...writing, stage: "refused" });
}

/** There may be room now. */
export function retryLog(log: LogState): LogState {
  const { writing } = log;
  if (writing === undefined || writing.type === "removal" || writing.stage !== "refused")
    return log;
  return withWriting(log, { ...writing, stage: "again" });
}

/**
 * The refused write once more. What it has left behind the end of the segment goes first, durably:
 * nothing may ever be written behind a torn tail. One that begins a segment begins it anew.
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

/** One after another and each durably, so that what remains after a crash is without gaps. */
function removal(log: LogState): DiskOperation[] {
  const operations: DiskOperation[] = [];
  for (const segment of log.segments) {
    if (segment.number >= log.oldest) break;
    operations.push({ type: "remove", file: segment.file });
    operations.push({ type: "sync_directory" });
  }
  return operations;
}

const withoutRemoved = (log: LogState): LogState => ({
  ...log,
  segments: log.segments.filter((segment) => segment.number >= log.oldest),
});
