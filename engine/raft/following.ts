/** The follower's side of replication (section 5.3 and Figure 2, AppendEntries, receiver). */
import type { LogIndex, PeerId, Term } from "../base/ids.ts";
import type { Turn } from "./turn.ts";
import type { AppendRequest, Entry, HeartbeatRequest, RaftMessage } from "./types.ts";
import { assert, unreachable } from "../base/assert.ts";
import { minIndex, plusIndex, previousIndex } from "../base/ids.ts";
import { commitAsLeader, commitTo } from "./applying.ts";
import * as logs from "./log.ts";
import { askForSnapshot, heardLeader } from "./roles.ts";
import { hold, reject, send } from "./turn.ts";
import { appendEntries, truncate } from "./writing.ts";

export function onAppendRequest(turn: Turn, from: PeerId, m: AppendRequest): void {
  const { draft } = turn;
  heardLeader(turn, from, m.sentAt);
  const last = plusIndex(m.previousIndex, m.entries.length);
  if (m.previousIndex < draft.commit) {
    // Committed entries match the leader's, so the check can start at the commit index.
    const known = draft.commit - m.previousIndex;
    if (m.entries.length <= known) {
      accept(turn, from, draft.commit, m.sentAt);
      return;
    }
    take(turn, m.entries.slice(known));
  } else if (logs.termAt(draft.log, m.previousIndex) !== m.previousTerm) {
    reject(turn, from, m, "log_mismatch");
    refuse(turn, from, m);
    return;
  } else {
    take(turn, m.entries);
  }
  commitTo(turn, minIndex(m.commit, last));
  // Acknowledge only what this request verified: later entries may be of an old leader.
  accept(turn, from, last, m.sentAt);
}

/**
 * Merges `entries`, which follow a matching index, into the log. Truncates at the first conflict.
 */
function take(turn: Turn, entries: readonly Entry[]): void {
  const { draft } = turn;
  let at = 0;
  while (at < entries.length) {
    const { index, term } = entries[at]!;
    if (logs.termAt(draft.log, index) !== term) break;
    at += 1;
  }
  if (at === entries.length) return;
  const first = entries[at]!.index;
  if (first <= draft.log.last) truncate(turn, previousIndex(first));
  appendEntries(turn, at === 0 ? entries : entries.slice(at));
}

/** Acknowledges everything up to `index`, as soon as it is durable. */
export function accept(turn: Turn, to: PeerId, index: LogIndex, sentAt: number): void {
  const { term } = turn.draft;
  hold(turn, to, {
    type: "append_response",
    term,
    index,
    rejected: false,
    hintIndex: 0 as LogIndex,
    hintTerm: 0 as typeof term,
    sentAt,
  });
}

function refuse(
  turn: Turn,
  to: PeerId,
  m: Pick<AppendRequest, "previousIndex" | "previousTerm" | "sentAt">,
): void {
  const { log, term } = turn.draft;
  const hintIndex = logs.agreementBefore(log, m.previousIndex, m.previousTerm);
  const hintTerm = logs.termAt(log, hintIndex);
  assert(hintTerm !== undefined, "a follower agrees with its leader at its commit index at least");
  send(turn, to, {
    type: "append_response",
    term,
    index: m.previousIndex,
    rejected: true,
    hintIndex,
    hintTerm,
    sentAt: m.sentAt,
  });
}

export function onHeartbeatRequest(turn: Turn, from: PeerId, m: HeartbeatRequest): void {
  const { draft } = turn;
  heardLeader(turn, from, m.sentAt);
  const { sentAt, round } = m;
  if (m.commit > draft.log.last) {
    const cause =
      "it has an acknowledgment of entries that this member has lost, and sends them again";
    turn.effects.push({ type: "contradiction", peer: from, cause });
    refuse(turn, from, { previousIndex: m.commit, previousTerm: m.term, sentAt });
    return;
  }
  // A log from an older copy may end in entries of an earlier term that were overwritten since.
  if (draft.log.lastTerm === m.term) commitTo(turn, m.commit);
  send(turn, from, { type: "heartbeat_response", term: draft.term, sentAt, round });
  if (draft.dataLost) askForSnapshot(turn, from);
}

export function onLeaderIdle(turn: Turn, leader: PeerId, sentAt: number): void {
  const { log, term } = turn.draft;
  assert(leader !== 0 && log.lastTerm === term, "the follower has its leader's last entry");
  heardLeader(turn, leader, sentAt);
  commitTo(turn, log.last);
}

export function onCommitted(turn: Turn, index: LogIndex, term: Term): void {
  const { role, log } = turn.draft;
  if (logs.termAt(log, index) !== term) return;
  if (role === "leader") commitAsLeader(turn, index);
  else commitTo(turn, index);
}

/**
 * Answers a message of an earlier term with the current term. Otherwise a stale leader could go on
 * forever: this peer does not follow it, and cannot be elected while the others do.
 */
export function answerEarlierTerm(turn: Turn, to: PeerId, m: RaftMessage): void {
  const { term } = turn.draft;
  reject(turn, to, m, "stale_term");
  switch (m.type) {
    case "append_request":
    case "heartbeat_request":
    case "snapshot":
      send(turn, to, {
        type: "append_response",
        term,
        index: 0 as LogIndex,
        rejected: true,
        hintIndex: 0 as LogIndex,
        hintTerm: 0 as typeof term,
        sentAt: m.type === "snapshot" ? 0 : m.sentAt,
      });
      break;
    case "read_index_request": {
      const { ticket, note } = m;
      send(turn, to, { type: "read_index_response", term, ticket, index: 0 as LogIndex, note });
      break;
    }
    case "vote_request":
    case "vote_response":
    case "append_response":
    case "heartbeat_response":
    case "read_index_response":
    case "timeout_now":
    case "snapshot_request":
      // Messages of these types need no response.
      break;
    default:
      unreachable(m);
  }
}
