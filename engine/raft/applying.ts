/**
 * Advances the commit index, and hands entries to the state machine. They go in contiguous batches
 * ("pages"), one at a time, and only when they are committed and durable on this node.
 */
import type { LogIndex } from "../base/ids.ts";
import type { Draft, RaftState } from "./state.ts";
import type { Turn } from "./turn.ts";
import { assert } from "../base/assert.ts";
import { minIndex, nextIndex } from "../base/ids.ts";
import { entryAt, entrySize, slice } from "./log.ts";
import { endRestore } from "./writing.ts";

/** Raises the commit index to `index`. Never lowers it. */
export function commitTo(turn: Turn, index: LogIndex): void {
  const { draft } = turn;
  if (index <= draft.commit) return;
  assert(index <= draft.log.last, "only what is in the log is committed");
  draft.commit = index;
}

/** As `commitTo`, for a leader, which also counts its uncommitted bytes. */
export function commitAsLeader(turn: Turn, index: LogIndex): void {
  const { draft } = turn;
  for (let at = nextIndex(draft.commit); at <= index; at = nextIndex(at)) {
    draft.uncommittedBytes -= entrySize(entryAt(draft.log, at));
  }
  assert(draft.uncommittedBytes >= 0, "what is committed was counted when it was appended");
  commitTo(turn, index);
}

/** Whether a page of committed and durable entries waits to be applied. */
export function isApplyDue(state: RaftState | Draft): boolean {
  return (
    state.restoring === undefined &&
    !state.dataLost &&
    state.handedOut === state.applied &&
    state.commit > state.applied &&
    state.durable > state.applied
  );
}

/** Emits the next page, once the previous one has been applied. */
export function handOutPage(turn: Turn): void {
  const { draft } = turn;
  assert(draft.applied <= draft.handedOut, "only entries that were handed out are applied");
  assert(draft.handedOut <= draft.commit, "only committed entries are handed out");
  assert(draft.commit <= draft.log.last, "the commit index is within the log");
  if (!isApplyDue(draft)) return;
  const to = minIndex(draft.commit, draft.durable);
  const entries = slice(draft.log, nextIndex(draft.applied), to, draft.config.maxApplyBytes);
  draft.handedOut = entries[entries.length - 1]!.index;
  assert(draft.handedOut <= to, "only what is committed and durable is applied");
  turn.effects.push({ type: "apply", entries });
}

/** The state machine has applied all entries up to `index`. */
export function onApplied(turn: Turn, index: LogIndex): void {
  const { draft } = turn;
  assert(index <= draft.handedOut, "only what was handed out is applied");
  if (index <= draft.applied) return;
  draft.applied = index;
  endRestore(turn);
}
