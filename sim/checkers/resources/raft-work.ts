/**
 * A Raft peer does the work that is due, and no more. Retries hide a fault of either kind from
 * clients, who only see a slower cluster.
 */
import type { LogIndex } from "../../../engine/base/ids.ts";
import { termAt } from "../../../engine/raft/log.ts";
import type { Progress } from "../../../engine/raft/progress.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { RaftMessage } from "../../../engine/raft/types.ts";
import {
  type PeerStep,
  type Problem,
  verify,
  receivedBy,
  isQuorum,
  unjudged,
  SEVERAL_INPUTS,
} from "../published-step.ts";
import { probeProblem } from "./probes.ts";

export function checkRaftWork(peer: PeerStep): void {
  const { step, region, before, after } = peer;
  if (after.restoring !== undefined && after.restoring !== before.restoring) {
    verify(step, "redundant work", needlessRestore(peer, after.restoring.index), region);
  }
  if (after.role !== "leader" || before.role !== "leader" || before.term !== after.term) return;
  verify(step, "stalled work", leaderStall(peer), region);
  verify(step, "redundant work", leaderWaste(peer), region);
}

export function checkMessageIsNeeded(peer: PeerStep, to: number, message: RaftMessage): void {
  const { step, region, before, after } = peer;
  if (step.inputs.length > 1) return checkBesideOtherInputs(peer, to, message);
  const problem = probeProblem(peer, to, message);
  if (problem !== undefined) return verify(step, "redundant work", problem, region);
  if (message.type === "vote_response" && !message.granted) {
    verify(step, "stalled work", needlessRejection(peer), region);
  } else if (before.role === "leader" && after.role === "leader") {
    verify(step, "redundant work", needlessMessage(peer, to, message), region);
  }
}

/** A tick may find a heartbeat due that an earlier input has moved, and a response ends a wait. */
function checkBesideOtherInputs(peer: PeerStep, to: number, message: RaftMessage): void {
  const { step, region, before, after } = peer;
  const isSteady =
    before.role === "leader" && after.role === "leader" && before.term === after.term;
  const isJudged =
    message.type === "heartbeat_request"
      ? !step.inputs.some(({ type }) => type === "tick") && before.transfer === after.transfer
      : message.type === "append_request" &&
        pendingSnapshot(before, to) === pendingSnapshot(after, to);
  if (isSteady && isJudged)
    verify(step, "redundant work", needlessMessage(peer, to, message), region);
  else if (
    message.type.endsWith("_request") ||
    message.type === "vote_response" ||
    ("rejected" in message && message.rejected)
  )
    unjudged(step, "redundant work", SEVERAL_INPUTS);
}

const pendingSnapshot = ({ peers }: RaftState, to: number): number | undefined =>
  peers.find(({ peer }) => peer === to)?.pendingSnapshot;

function needlessMessage(
  { step, before, after }: PeerStep,
  to: number,
  { type }: RaftMessage,
): Problem {
  if (
    type === "heartbeat_request" &&
    step.nowMs < before.heartbeatAtMs &&
    before.reads.round === after.reads.round
  ) {
    return "sends a heartbeat that is not due";
  }
  const awaitsSnapshot = ({ peers }: RaftState): boolean =>
    peers.some(({ peer, state }) => peer === to && state === "snapshot");
  if (type === "append_request" && awaitsSnapshot(before) && awaitsSnapshot(after)) {
    return `sends an append to peer ${to}, which waits for a snapshot`;
  }
  return undefined;
}

function needlessRejection(peer: PeerStep): Problem {
  const {
    step: { nowMs },
    before,
    after: { log, config, heardMs, quietUntilMs, extraPromiseMs },
  } = peer;
  const [request] = receivedBy(peer);
  if (request?.type !== "vote_request" || request.term <= before.term || request.priority < 0)
    return undefined;
  if (request.lastTerm < log.lastTerm || request.lastIndex < log.last) return undefined;
  const mayBeLeased =
    before.role === "leader" ||
    nowMs < Math.max(quietUntilMs, heardMs + config.electionMs) + extraPromiseMs;
  return mayBeLeased ? undefined : `rejects an eligible candidate for term ${request.term}`;
}

function needlessRestore({ step, before, after }: PeerStep, index: LogIndex): Problem {
  if (step.inputs.length > 1) return undefined;
  if (before.restoring !== undefined && before.restoring.ticket > after.durableTicket)
    return "installs two snapshots at once";
  const hasEntry = !before.dataLost && termAt(before.log, index) === after.log.baseTerm;
  return hasEntry ? `installs a snapshot at entry ${index}, which its log has` : undefined;
}

function leaderStall({ after }: PeerStep): Problem {
  const { peers, log, config, reads, commit, termStart, durable } = after;
  for (const { peer, state, next, inflight, inflightBytes } of peers) {
    if (state !== "replicate" || next > log.last || next <= log.base) continue;
    if (
      inflight.length >= 2 * config.maxInflightMessages ||
      inflightBytes >= config.maxInflightBytes
    )
      continue;
    return `does not send entry ${next} to peer ${peer}, whose window has room`;
  }
  if (reads.waiting.length > 0 && reads.rounds.length === 0 && commit >= termStart)
    return "starts no round for waiting reads";
  const next = Math.max(commit + 1, termStart);
  if (next > log.last) return undefined;
  const holds = (voter: number): boolean =>
    voter === config.id
      ? durable >= next
      : peers.some(({ peer, matched }) => peer === voter && matched >= next);
  return isQuorum(after.history.at(-1)!.configuration, holds)
    ? `does not commit entry ${next}, which a quorum has`
    : undefined;
}

function leaderWaste(peer: PeerStep): Problem {
  const { step, before, after } = peer;
  const [input] = step.inputs;
  if (step.inputs.length > 1) return undefined;
  if (
    input?.type !== "tick" &&
    after.reads.rounds.length > Math.max(1, before.reads.rounds.length)
  ) {
    return "starts a read round while another is in flight";
  }
  if (before.peers === after.peers || before.history !== after.history) return undefined;
  for (const [at, progress] of after.peers.entries()) {
    const problem = transitionProblem(peer, before.peers[at]!, progress);
    if (problem !== undefined) return `${problem} (peer ${progress.peer})`;
  }
  return undefined;
}

/** Checks a step that has a single input. */
function transitionProblem(
  peer: PeerStep,
  old: Progress,
  { state, heardMs, matched }: Progress,
): Problem {
  const { step, after } = peer;
  if (state === old.state) {
    const hasNews = state === "probe" && matched > old.matched && matched >= after.log.base;
    return hasNews ? "keeps probing a log that matches" : undefined;
  }
  if (state === "snapshot") {
    return step.nowMs - heardMs >= after.config.electionMs
      ? "makes a snapshot for a silent peer"
      : undefined;
  }
  const [message] = receivedBy(peer);
  if (old.state === "snapshot") {
    const isUnrelated =
      step.inputs[0]?.type === "unreachable" ||
      (message?.type === "append_response" && message.rejected);
    return isUnrelated ? "stops waiting for a snapshot that is being sent" : undefined;
  }
  const isStale =
    state === "probe" &&
    message?.type === "append_response" &&
    message.index <= old.matched &&
    old.matched >= after.log.base;
  return isStale && !after.dataLost ? "goes back to probing after a stale response" : undefined;
}
