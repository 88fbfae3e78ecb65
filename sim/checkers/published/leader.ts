/** What a leader believes about its followers is backed by the messages that they have sent. */
import { entryAt } from "../../../engine/raft/log.ts";
import type { Progress } from "../../../engine/raft/progress.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { StoreState } from "../../../engine/store/index.ts";
import { QUARANTINE_ENDED } from "../../../engine/store/disk/damage.ts";
import { latentDamage } from "../../../engine/store/disk/latent-damage.ts";
import { responsesOf } from "../published-state.ts";
import { type PeerStep, type Problem, verify, isQuorum } from "../published-step.ts";
import { isAtAppliedSplit } from "../durability/acknowledged.ts";

export function checkLeader(peer: PeerStep): void {
  const { step, region, before, after } = peer;
  if (before.role !== "leader" || before.term !== after.term) return;
  if (after.role !== "leader") return verify(step, "Raft progress", stepDownProblem(peer), region);
  if (before.peers !== after.peers || before.log !== after.log || before.commit !== after.commit) {
    const problem = followersProblem(peer) ?? commitProblem(peer) ?? proposalProblem(peer);
    verify(step, "Raft progress", problem, region);
  }
  if (before.reads !== after.reads) verify(step, "read index", roundProblem(peer), region);
  if (before.transfer !== after.transfer)
    verify(step, "leader transfers", transferProblem(peer), region);
}

function followersProblem(peer: PeerStep): Problem {
  for (const progress of peer.after.peers) {
    const old = peer.before.peers.find((other) => other.peer === progress.peer);
    const problem = old === progress ? undefined : progressProblem(peer, old, progress);
    if (problem !== undefined) return `tracks peer ${progress.peer} with ${problem}`;
  }
  return undefined;
}

function progressProblem(
  { step, group, after }: PeerStep,
  old: Progress | undefined,
  progress: Progress,
): Problem {
  const { matched, next, round, echoedMs, inflight, inflightBytes } = progress;
  const sent = responsesOf(group, progress.peer, after.term);
  if (matched > sent.index) return `match index ${matched}; it has acknowledged ${sent.index}`;
  if (old !== undefined && matched < old.matched)
    return `match index ${matched} after ${old.matched}`;
  if (next <= matched || next > after.log.last + 1)
    return `next index ${next} outside (${matched}, ${after.log.last + 1}]`;
  if (round > sent.round) return `read round ${round}; it has confirmed ${sent.round}`;
  if (echoedMs > Math.min(sent.sentAt, step.nowMs)) return "a lease renewal that it has not sent";
  let bytes = 0;
  for (let at = 1; at < inflight.length; at += 2) bytes += inflight[at]!;
  if (bytes !== inflightBytes) return `${inflightBytes} bytes in flight instead of ${bytes}`;
  if ((inflight[0] ?? Infinity) <= matched) return "an acknowledged append in flight";
  const { maxInflightMessages, maxInflightBytes } = after.config;
  const fits =
    inflight.length <= 2 * maxInflightMessages && bytes - (inflight.at(-1) ?? 0) < maxInflightBytes;
  return fits
    ? undefined
    : `${inflight.length / 2} appends of ${bytes} bytes in flight, beyond its window`;
}

function commitProblem(peer: PeerStep): Problem {
  const { commit, durable, term, config } = peer.after;
  if (commit === peer.before.commit) return undefined;
  const holds = (voter: number): boolean =>
    commit <= (voter === config.id ? durable : responsesOf(peer.group, voter, term).index);
  return hadQuorum(peer, holds) || isAtAppliedSplit(peer.step.world, peer.region, peer.after)
    ? undefined
    : `commits entry ${commit} before a quorum has it durably`;
}

function proposalProblem({ before, after }: PeerStep): Problem {
  const { log, transfer, commit, config } = after;
  if (log.last === before.log.last || entryAt(log, log.last).type !== "normal") return undefined;
  if (transfer !== undefined && transfer === before.transfer)
    return "accepts a proposal during a leader transfer";
  if (commit > before.commit || before.uncommittedBytes < config.maxUncommittedBytes)
    return undefined;
  return `accepts a proposal with ${before.uncommittedBytes} uncommitted bytes`;
}

function roundProblem(peer: PeerStep): Problem {
  const { reads, term, termStart, config } = peer.after;
  const [oldest] = reads.rounds;
  if (oldest !== undefined && oldest.index < termStart) {
    return `takes read index ${oldest.index} before it has committed an entry of its term`;
  }
  const answered = answeredRound(peer.after);
  if (answered === answeredRound(peer.before)) return undefined;
  const hasConfirmed = (voter: number): boolean =>
    voter === config.id || responsesOf(peer.group, voter, term).round >= answered;
  return hadQuorum(peer, hasConfirmed)
    ? undefined
    : `answers read round ${answered} without a quorum`;
}

const answeredRound = ({ reads }: RaftState): number => reads.round - reads.rounds.length;

function transferProblem({ step, region, before, after }: PeerStep): Problem {
  const { transfer, config } = after;
  const old = before.transfer;
  if (old !== undefined && step.nowMs - old.fencedMs < config.electionMs) {
    if (transfer === undefined) return "aborts a leader transfer before its timeout";
    if (transfer.to === old.to && step.inputs.length === 1)
      return "restarts the timeout of a leader transfer";
  }
  if (transfer === undefined) return undefined;
  const dataLostMs = before.peers.find(({ peer }) => peer === transfer.to)?.dataLostMs ?? -Infinity;
  if (step.nowMs - dataLostMs < config.electionMs)
    return `transfers to peer ${transfer.to}, which has lost its data`;
  const [input] = step.inputs;
  const written = Math.max(before.commit, ...before.peers.map(({ matched }) => matched));
  const isHealthy = !after.dataLost && before.durable >= written;
  if (
    "pd" in step.after &&
    step.after.pd.stoppingSince === undefined &&
    !hasOldRead(step.after) &&
    !transfersForRepair(step.after, region) &&
    step.inputs.length === 1 &&
    input?.type === "tick" &&
    isHealthy
  ) {
    return "starts a leader transfer without a reason";
  }
  const isVoter = ({ history }: RaftState): boolean => {
    const { voters, outgoing } = history.at(-1)!.configuration;
    return [...voters, ...outgoing].includes(transfer.to);
  };
  return isVoter(before) || isVoter(after)
    ? undefined
    : `transfers to peer ${transfer.to}, which is no voter`;
}

const transfersForRepair = (
  { verifier: { repairs }, storage }: StoreState,
  region: number,
): boolean =>
  repairs?.stage === "transferring" &&
  repairs.region === region &&
  latentDamage(storage).length > 0;

const hasOldRead = ({ waiters, load, config }: StoreState): boolean =>
  waiters.inFlight > 0 && (load.health.read?.ms ?? 0) >= 3 * config.region.raft.electionMs;

function stepDownProblem({ step, region, before, after }: PeerStep): Problem {
  const { id, electionMs } = before.config;
  const { configuration } = after.history.at(-1)!;
  if (after.restoring !== undefined || before.history !== after.history) return undefined;
  // A leader that has lost data has failed its proposals, and must not serve in their term again.
  if (before.dataLost && (!after.dataLost || after.applied > before.applied)) return undefined;
  // One step can both begin and end that quarantine.
  const hasRecovered = step.effects.some(
    (one) =>
      one.type === "log" && one.message === QUARANTINE_ENDED && one.fields?.["region"] === region,
  );
  if (hasRecovered) return undefined;
  const isActive = (voter: number): boolean =>
    voter === id ||
    before.peers.some(({ peer, heardMs }) => peer === voter && step.nowMs - heardMs < electionMs);
  const canLead = configuration.voters.includes(id) && isQuorum(configuration, isActive);
  return canLead ? `steps down in term ${after.term} although a quorum is active` : undefined;
}

/** Under any configuration that was in force during the step. */
function hadQuorum({ before, after }: PeerStep, counts: (voter: number) => boolean): boolean {
  const first = before.history.at(-1)!;
  return (
    isQuorum(first.configuration, counts) ||
    after.history.some(
      ({ index, configuration }) => index > first.index && isQuorum(configuration, counts),
    )
  );
}
