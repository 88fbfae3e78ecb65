/**
 * The storage state machine: a shared Raft log and an LSM tree, which write in separate lanes.
 * `log/lane.ts` and `lsm-scheduler/work.ts` list the invariants of each. These hold between them:
 *
 * 1. Each lane has at most one write in flight, and the log never waits for the table lane.
 * 2. The Raft log is the only write-ahead log. The tables hold each region up to its apply state in
 *    the manifest, and the log holds the later entries, or a snapshot that replaces them.
 * 3. A version edit is written only after the log batch that it depends on is durable.
 * 4. The log is compacted only up to what durable version edits cover.
 * 5. After `open`, no batch, job or edit starts until the repairs are durable.
 * 6. A batch or edit that fails for lack of space is retried. After any other failure of a log or
 *    manifest write, nothing is written again, because the page cache may have dropped the data.
 */
import { assert } from "../base/assert.ts";
import type { Ticket } from "../base/ids.ts";
import { describeFailure, type DiskFailure, type FileName } from "./disk.ts";
import {
  endTurn,
  enqueue,
  finishLog,
  nextLogWrite,
  refuseLog,
  retryLog,
  skipRemoval,
} from "./log/lane.ts";
import { enterTreeInput } from "./lsm-scheduler/inputs.ts";
import { failTreeWrite, finishTreeWrite } from "./lsm-scheduler/lane.ts";
import { isIdle } from "./lsm/state.ts";
import { beginTreeWork } from "./lsm-scheduler/work.ts";
import { withLog, withTree } from "./state.ts";
import type { StorageState } from "./state.ts";
import type { StorageEffect, StorageInput } from "./types.ts";

export interface Step {
  readonly state: StorageState;
  readonly effects: readonly StorageEffect[];
}

const NO_EFFECTS: readonly StorageEffect[] = Object.freeze([]);

export function step(state: StorageState, input: StorageInput): Step {
  // After a fatal failure, ignore all inputs, including completions of earlier writes and jobs.
  if (state.closed) return { state, effects: NO_EFFECTS };
  const effects: StorageEffect[] = [];
  const entered = enter(state, input, effects);
  return { state: entered.closed ? entered : proceed(entered, effects), effects };
}

function enter(state: StorageState, input: StorageInput, effects: StorageEffect[]): StorageState {
  switch (input.type) {
    case "identify": {
      assert(state.identity === undefined, "a directory is identified once");
      assert(state.log.segments.length === 0, "a directory without an identity has no log");
      const log = { ...enqueue(state.log, [], input.ticket), chain: input.salt };
      return { ...state, identity: input.identity, log };
    }
    case "log":
      assert(state.identity !== undefined, "a store has an identity before it has a log");
      return withLog(state, enqueue(state.log, input.records, input.ticket));
    case "turn_ended":
      return withLog(state, endTurn(state.log));
    case "written":
      return onWritten(state, input.ticket, effects);
    case "write_failed":
      return onWriteFailed(state, input, effects);
    case "retry":
      return enterTreeInput(withLog(state, retryLog(state.log)), input, effects);
    default:
      return enterTreeInput(state, input, effects);
  }
}

function onWritten(state: StorageState, ticket: Ticket, effects: StorageEffect[]): StorageState {
  const { log, tree } = state;
  if (tree.writing?.ticket === ticket) return finishTreeWrite(state, effects);
  assert(log.writing?.ticket === ticket, "only a write under way can be done");
  const next = withLog(state, finishLog(log, effects));
  return log.writing.type === "repairs" ? { ...next, opened: true } : next;
}

function onWriteFailed(
  state: StorageState,
  {
    ticket,
    reason,
    file,
  }: { readonly ticket: Ticket; readonly reason: DiskFailure; readonly file: FileName },
  effects: StorageEffect[],
): StorageState {
  if (state.tree.writing?.ticket === ticket) {
    const next = failTreeWrite(state, reason, file, effects);
    if (next !== undefined) return next;
  } else {
    assert(state.log.writing?.ticket === ticket, "only a write under way can fail");
    const rest = skipRemoval(state.log, file);
    if (rest !== undefined) return leaveFile(withLog(state, rest), reason, file, effects);
    const waiting = reason === "no_space" ? refuseLog(state.log, file) : undefined;
    if (waiting !== undefined) {
      effects.push({ type: "stalled", reason, file });
      return withLog(state, waiting);
    }
  }
  effects.push({ type: "failed", reason, file });
  return { ...state, closed: true };
}

/** Nothing needs the file, so the store goes on, and the tree tries to remove it again. */
function leaveFile(
  state: StorageState,
  reason: DiskFailure,
  file: FileName,
  effects: StorageEffect[],
): StorageState {
  if (reason === "missing") return state;
  const message = "cannot remove a file that is no longer needed; retrying until it succeeds";
  effects.push({
    type: "log",
    level: "warn",
    message,
    fields: { reason: describeFailure(reason), file },
  });
  const undeleted = [...state.tree.undeleted, { file, isDue: false }];
  return withTree(state, { ...state.tree, undeleted });
}

/** Starts the work that is due in both lanes. */
function proceed(state: StorageState, effects: StorageEffect[]): StorageState {
  const { nextTicket: ticket } = state;
  const write = nextLogWrite(state);
  let next = state;
  if (write !== undefined) {
    effects.push({ type: "write", lane: "log", ticket, operations: write.operations });
    next = withLog(state, write.log, ticket);
  }
  return next.opened && !isIdle(next.tree) ? beginTreeWork(next, effects) : next;
}
