/**
 * Raft's state machine: `step(state, nowMs, input)`. A handler processes the input. Then a leader
 * commits, replicates and confirms reads, and the step ends with at most one write and one page to
 * apply. The invariants are listed in `state.ts`.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { PeerId, Term } from "../base/ids.ts";
import { type Draft, draftOf, type RaftState } from "./state.ts";
import type { Turn } from "./turn.ts";
import type { RaftEffect, RaftInput, RaftMessage } from "./types.ts";
import { assert, unreachable } from "../base/assert.ts";
import { handOutPage, isApplyDue, onApplied } from "./applying.ts";
import { contradictionIn } from "./contradiction.ts";
import {
  electionDueMs,
  onCampaign,
  onElectionTimeout,
  onTimeoutNow,
  onVoteRequest,
  onVoteResponse,
} from "./election.ts";
import {
  answerEarlierTerm,
  onAppendRequest,
  onCommitted,
  onHeartbeatRequest,
  onLeaderIdle,
} from "./following.ts";
import { quorumHeardMs } from "./lease.ts";
import {
  leaveJoint,
  onProposeChange,
  promoteIntactLearner,
  resignIfRemoved,
} from "./membership.ts";
import {
  answerConfirmed,
  beginRound,
  expireForwarded,
  onRead,
  onReadIndexRequest,
  onReadIndexResponse,
} from "./reads.ts";
import {
  advanceCommit,
  flushPeers,
  onAppendResponse,
  onHeartbeatResponse,
  onUnreachable,
  sendHeartbeats,
  broadcastCommit,
} from "./replication.ts";
import { lacksCommit } from "./progress.ts";
import { NOBODY, becomeFollower } from "./roles.ts";
import {
  onCompact,
  onDataRecovered,
  onRequestSnapshot,
  onSnapshot,
  onSnapshotNeeded,
  onSnapshotReceived,
  onSnapshotRequest,
  onSnapshotSent,
} from "./snapshot.ts";
import { continueTransfer, needsHeartbeatTick, onTransfer } from "./transfer.ts";
import { send, turnOf } from "./turn.ts";
import { appendOwn, handOver, onDurable, supersedes } from "./writing.ts";

export interface Step {
  readonly state: RaftState;
  readonly effects: readonly RaftEffect[];
}

const NO_EFFECTS: readonly RaftEffect[] = Object.freeze([]);

/** Processes `input` at the monotonic time `nowMs`. Entries and their data are kept, not copied. */
export function step(
  state: RaftState,
  nowMs: number,
  input: RaftInput,
  leaseNowMs: number = nowMs,
): Step {
  if (input.type === "tick" && isIdle(state, nowMs)) return { state, effects: NO_EFFECTS };
  const draft = draftOf(state);
  return { state: draft, effects: stepDraft(draft, nowMs, input, leaseNowMs) };
}

/** As `step`, but changes `draft`: the result of a step, to which nothing else refers yet. */
export function stepDraft(
  draft: Draft,
  nowMs: number,
  input: RaftInput,
  leaseNowMs: number = nowMs,
): readonly RaftEffect[] {
  const turn = turnOf(draft, nowMs, leaseNowMs);
  handle(turn, input);
  settle(turn);
  return turn.effects;
}

/** True if a tick has nothing to do, which is the usual case. */
function isIdle(state: RaftState, now: number): boolean {
  if (isApplyDue(state)) return false;
  if (state.role === "leader") {
    return (
      now < state.heartbeatAtMs && !state.peers.some((peer) => lacksCommit(peer, state.commit))
    );
  }
  return now < state.electionAtMs && state.reads.forwarded.length === 0;
}

function handle(turn: Turn, input: RaftInput): void {
  switch (input.type) {
    case "tick":
      return onTick(turn, input.graceMs ?? 0);
    case "broadcast_commit":
      return broadcastCommit(turn);
    case "leader_idle":
      return onLeaderIdle(turn, input.leader, input.sentAt);
    case "received":
      return onReceived(turn, input.from, input.message);
    case "propose":
      return onPropose(turn, input.commands);
    case "propose_change":
      return onProposeChange(turn, input.change);
    case "read":
      return onRead(turn, input.ticket, input.note ?? EMPTY_BYTES);
    case "transfer_leader":
      return onTransfer(turn, input.to);
    case "campaign":
      return onCampaign(turn);
    case "persisted":
      return onPersisted(turn, input.ticket);
    case "applied":
      return onApplied(turn, input.index);
    case "request_snapshot":
      return onRequestSnapshot(turn);
    case "data_recovered":
      return onDataRecovered(turn);
    case "snapshot_received":
      return onSnapshotReceived(turn, input.metadata);
    case "snapshot_needed":
      return onSnapshotNeeded(turn, input.peer, input.atLeast);
    case "committed":
      return onCommitted(turn, input.index, input.term);
    case "compact":
      return onCompact(turn, input.index);
    case "snapshot_sent":
      return onSnapshotSent(turn, input.peer, input.index, input.ok);
    case "unreachable":
      return onUnreachable(turn, input.peer);
    default:
      return unreachable(input);
  }
}

function onTick(turn: Turn, graceMs: number): void {
  const { draft, now } = turn;
  if (draft.role !== "leader") {
    expireForwarded(turn);
    if (now >= electionDueMs(draft, graceMs)) onElectionTimeout(turn);
    return;
  }
  broadcastCommit(turn);
  if (now < draft.heartbeatAtMs) return;
  const { electionMs } = draft.config;
  if (now - quorumHeardMs(draft, now) >= electionMs + graceMs) {
    // Check-quorum: step down, or the followers that it still reaches could not vote.
    becomeFollower(turn, draft.term, NOBODY);
    return;
  }
  continueTransfer(turn, graceMs);
  promoteIntactLearner(turn);
  beginRound(turn, true);
  sendHeartbeats(turn);
}

function onReceived(turn: Turn, from: PeerId, m: RaftMessage): void {
  const { draft } = turn;
  const cause = contradictionIn(draft, from, m);
  if (cause !== undefined) {
    turn.effects.push({ type: "contradiction", peer: from, cause });
    return;
  }
  if (m.type === "vote_request") return onVoteRequest(turn, from, m);
  if (m.term < draft.term) return answerEarlierTerm(turn, from, m);
  // A granted pre-vote carries the requested term, which has not started yet.
  const isEcho = m.type === "vote_response" && m.pre && m.granted;
  if (m.term > draft.term && !isEcho) becomeFollower(turn, m.term, NOBODY);
  switch (m.type) {
    case "vote_response":
      return onVoteResponse(turn, from, m);
    case "append_request":
      return onAppendRequest(turn, from, m);
    case "append_response":
      return onAppendResponse(turn, from, m);
    case "heartbeat_request":
      return onHeartbeatRequest(turn, from, m);
    case "heartbeat_response":
      return onHeartbeatResponse(turn, from, m);
    case "snapshot":
      return onSnapshot(turn, from, m);
    case "read_index_request":
      return onReadIndexRequest(turn, from, m);
    case "read_index_response":
      return onReadIndexResponse(turn, from, m);
    case "timeout_now":
      return onTimeoutNow(turn, from, m);
    case "snapshot_request":
      return onSnapshotRequest(turn, from, m);
    default:
      return unreachable(m);
  }
}

function onPropose(turn: Turn, commands: readonly Uint8Array[]): void {
  const { draft, effects } = turn;
  assert(commands.length > 0, "a proposal holds at least one command");
  if (draft.role !== "leader") {
    effects.push({ type: "proposal_dropped", reason: "not_leader" });
  } else if (draft.transfer !== undefined) {
    effects.push({ type: "proposal_dropped", reason: "transferring" });
  } else if (draft.uncommittedBytes >= draft.config.maxUncommittedBytes) {
    effects.push({ type: "proposal_dropped", reason: "too_many_pending" });
  } else {
    const first = appendOwn(turn, "normal", commands);
    effects.push({ type: "proposed", first, term: draft.term });
  }
}

function onPersisted(turn: Turn, ticket: RaftState["ticket"]): void {
  const released = onDurable(turn, ticket);
  const { id } = turn.draft.config;
  for (let i = 0; i < released.length; i++) {
    const held = released[i]!;
    if (supersedes(released[i + 1], held)) continue;
    const { to, message } = held;
    if (to !== id) send(turn, to, message);
    else if (message.type === "vote_response") onVoteResponse(turn, id, message);
  }
}

/** The work that ends every step. Its order matters. */
function settle(turn: Turn): void {
  if (turn.draft.role === "leader") lead(turn);
  noteStatus(turn);
  handOver(turn);
  handOutPage(turn);
}

function lead(turn: Turn): void {
  if (turn.recount) advanceCommit(turn);
  if (leaveJoint(turn) && turn.recount) advanceCommit(turn);
  if (resignIfRemoved(turn)) return;
  if (turn.flush) flushPeers(turn);
  answerConfirmed(turn);
  if (!beginRound(turn, false)) return;
  const { heartbeatAtMs } = turn.draft;
  sendHeartbeats(turn);
  if (needsHeartbeatTick(turn)) turn.draft.heartbeatAtMs = heartbeatAtMs;
  // A sole voter confirms the round by itself.
  answerConfirmed(turn);
}

function noteStatus(turn: Turn): void {
  const { role, term, leader } = turn.draft;
  if (role === turn.role && term === turn.term && leader === turn.leader) return;
  turn.effects.push({
    type: "status",
    role,
    term: term satisfies Term,
    leader: leader === NOBODY ? undefined : leader,
  });
}
