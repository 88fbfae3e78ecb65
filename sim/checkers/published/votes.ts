/** A vote needs an up-to-date log and an expired lease, and a leader needs a quorum of votes. */
import type { RaftState } from "../../../engine/raft/state.ts";
import type { VoteRequest } from "../../../engine/raft/types.ts";
import { responsesOf, publishedOf } from "../published-state.ts";
import { type PeerStep, type Problem, verify, receivedBy, isQuorum } from "../published-step.ts";

export function checkVotes(peer: PeerStep): void {
  const { step, region, before, after } = peer;
  const isNewTerm = before.term !== after.term;
  if (
    (isNewTerm || before.vote !== after.vote) &&
    after.vote !== 0 &&
    after.vote !== after.config.id
  ) {
    verify(step, "votes", grantProblem(peer, after.term, false), region);
    // With a long timeout that never changes, a candidate that hears nobody always comes first.
    if (before.prng === after.prng)
      verify(step, "votes", "grants a vote and keeps its election timeout", region);
  }
  if (after.campaigns > before.campaigns) verify(step, "votes", campaignProblem(peer), region);
  if (after.role === "leader" && (isNewTerm || before.role !== "leader")) {
    verify(step, "votes", electionProblem(peer), region);
    peer.group.readTs.set(after.term, publishedOf(step.world).issuedTs);
  }
}

/** Undefined if some request of this step deserves the vote. */
export function grantProblem(peer: PeerStep, term: number, pre: boolean): Problem {
  const objections = receivedBy(peer)
    .filter((message) => message.type === "vote_request")
    .filter((request) => request.term === term && request.pre === pre)
    .map((request) => objectionTo(peer, request));
  if (objections.includes(undefined)) return undefined;
  return `grants a ${pre ? "pre-vote" : "vote"} in term ${term} ${objections[0] ?? "without a request"}`;
}

function objectionTo(
  peer: PeerStep,
  { term, pre, lastIndex, lastTerm, transfer }: VoteRequest,
): Problem {
  const { before, after } = peer;
  const isAhead = ({ log }: RaftState): boolean =>
    log.lastTerm > lastTerm || (log.lastTerm === lastTerm && log.last > lastIndex);
  if (isAhead(before) && isAhead(after)) return "to a candidate whose log is behind its own";
  if (pre && term <= before.term) return `although it is in term ${before.term}`;
  const isReleased =
    transfer !== undefined &&
    (term - 1 > before.heardTerm ||
      (term - 1 === before.heardTerm && transfer >= before.heardSentAt));
  return leaseObjection(peer, isReleased);
}

function campaignProblem(peer: PeerStep): Problem {
  const { before, after } = peer;
  if (before.restoring !== undefined && before.restoring === after.restoring) {
    return "campaigns while it installs a snapshot";
  }
  const isReleased = receivedBy(peer).some(
    (message) =>
      message.type === "timeout_now" &&
      (message.term > before.heardTerm || message.sentAt >= before.heardSentAt),
  );
  const { id } = after.config;
  const agrees = (voter: number): boolean =>
    voter === id || responsesOf(peer.group, voter, after.term).preVotes.has(id);
  if (
    !isReleased &&
    after.role === "candidate" &&
    !isQuorum(after.history.at(-1)!.configuration, agrees)
  ) {
    return `campaigns in term ${after.term} without a quorum of pre-votes`;
  }
  const objection = leaseObjection(peer, isReleased);
  return objection && `campaigns ${objection}`;
}

/** `isReleased`: the leader has given up its lease for a transfer. */
function leaseObjection(
  { step: { nowMs }, before, after }: PeerStep,
  isReleased: boolean,
): Problem {
  const { electionMs, id } = before.config;
  const isAlone = ({ history }: RaftState): boolean =>
    isQuorum(history.at(-1)!.configuration, (voter) => voter === id);
  if (nowMs < before.quietUntilMs && !isAlone(before) && !isAlone(after)) {
    return "within an election timeout of its restart";
  }
  if (isReleased || before.role !== "follower" || nowMs - before.heardMs >= electionMs)
    return undefined;
  return `${Math.floor(nowMs - before.heardMs)} ms after it has renewed a leader's lease`;
}

function electionProblem({
  group,
  after: { history, termStart, term, config },
}: PeerStep): Problem {
  const { configuration } = history.findLast(({ index }) => index < termStart) ?? history[0]!;
  const hasVoted = (voter: number): boolean =>
    voter === config.id || responsesOf(group, voter, term).vote === config.id;
  return isQuorum(configuration, hasVoted)
    ? undefined
    : `leads term ${term} without a quorum of votes`;
}
