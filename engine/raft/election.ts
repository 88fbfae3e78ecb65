/**
 * Leader election (sections 5.2 and 5.4.1) with pre-vote (thesis, section 9.6). A vote counts only
 * when it is durable, including a candidate's own. Vote requests also wait for the disk, because
 * they describe a log that a crash could still shorten.
 */
import type { PeerId } from "../base/ids.ts";
import type { Draft, RaftState } from "./state.ts";
import type { Turn } from "./turn.ts";
import type {
  RaftMessage,
  RejectionReason,
  TimeoutNow,
  VoteRequest,
  VoteResponse,
} from "./types.ts";
import { assert } from "../base/assert.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { nextIndex, nextTerm } from "../base/ids.ts";
import { inForce, isVoter, members } from "./configuration.ts";
import { isPromised, isQuiet, promiseForbids } from "./lease.ts";
import { entryAt, entrySize } from "./log.ts";
import { newProgress } from "./progress.ts";
import { tally } from "./quorum.ts";
import { noReads } from "./reads.ts";
import { NOBODY, NO_VOTES, becomeFollower, drawTimeout } from "./roles.ts";
import { isCurrent } from "./transfer.ts";
import { hold, reject, send } from "./turn.ts";
import { appendOwn, dropHeld } from "./writing.ts";

/** When a peer campaigns that gives its leader, or its voters, `graceMs` more to be heard. */
export function electionDueMs(state: RaftState | Draft, graceMs: number): number {
  const { role, leader, electionAtMs, heardMs, timeoutMs } = state;
  if (role === "candidate") return electionAtMs + graceMs;
  const waitMs = Math.max(leader === NOBODY ? 0 : graceMs, state.extraPromiseMs);
  return waitMs === 0 ? electionAtMs : Math.max(electionAtMs, heardMs + timeoutMs + waitMs);
}

/** The election timeout has passed without a message from a leader. */
export function onElectionTimeout(turn: Turn): void {
  if (mayCampaign(turn)) preCampaign(turn);
  else drawTimeout(turn);
}

/**
 * The driver asks for a campaign. Ignored while this peer has promised not to vote (`lease.ts`).
 */
export function onCampaign(turn: Turn): void {
  const { draft, now } = turn;
  if (draft.role === "leader" || isPromised(draft, now)) return;
  onElectionTimeout(turn);
}

/** The leader transfers its leadership to this peer. */
export function onTimeoutNow(turn: Turn, from: PeerId, m: TimeoutNow): void {
  const { draft } = turn;
  if (!isCurrent(turn, from, m)) return reject(turn, from, m, "stale_transfer");
  // A leader never transfers to a peer that is being removed.
  const isEligible = isVoter(inForce(draft.history).configuration, draft.config.id);
  if (!isEligible || !mayCampaign(turn)) return reject(turn, from, m, "cannot_campaign");
  campaign(turn, m.sentAt);
}

/**
 * True if this peer is a voter, is not restoring a snapshot, and has not just restarted.
 *
 * A voter whose removal is not known to be committed may still campaign. It may be the only peer
 * with that entry, and so the only one that can win (thesis, section 4.2.2). It needs a majority of
 * the new configuration, in which its own vote does not count.
 */
function mayCampaign(turn: Turn): boolean {
  const { draft, now } = turn;
  if (draft.restoring !== undefined || isQuiet(draft, now)) return false;
  const { history } = draft;
  const { id } = draft.config;
  const latest = history.length - 1;
  if (isVoter(history[latest]!.configuration, id)) return true;
  if (latest === 0 || history[latest]!.index <= draft.commit) return false;
  return isVoter(history[latest - 1]!.configuration, id);
}

function preCampaign(turn: Turn): void {
  const { draft } = turn;
  const { id } = draft.config;
  if (draft.leader !== NOBODY) becomeFollower(turn, draft.term, NOBODY);
  draft.role = "pre_candidate";
  draft.votes = [{ voter: id, granted: true }];
  draft.campaigns += 1;
  drawTimeout(turn);
  const request = voteRequest(draft, true, undefined);
  for (const voter of voters(draft)) if (voter !== id) send(turn, voter, request);
  concludeVote(turn);
}

/** Starts an election. In a leader transfer, `transfer` is when the leader gave up its lease. */
function campaign(turn: Turn, transfer: number | undefined): void {
  const { draft } = turn;
  const { id } = draft.config;
  if (draft.leader !== NOBODY) becomeFollower(turn, draft.term, NOBODY);
  dropHeld(turn);
  draft.role = "candidate";
  draft.term = nextTerm(draft.term);
  draft.vote = id;
  draft.votes = NO_VOTES;
  draft.campaigns += 1;
  drawTimeout(turn);
  const { term } = draft;
  hold(turn, id, { type: "vote_response", term, pre: false, granted: true });
  const request = voteRequest(draft, false, transfer);
  for (const voter of voters(draft)) if (voter !== id) hold(turn, voter, request);
}

/** A peer that has lost its data campaigns at this priority, so any equal log is preferred. */
const LAST_PRIORITY = -(2 ** 31);

const ownPriority = ({ dataLost }: Draft): number => (dataLost ? LAST_PRIORITY : 0);

function voters(draft: Draft): readonly PeerId[] {
  const { configuration } = inForce(draft.history);
  return members(configuration).filter((peer) => isVoter(configuration, peer));
}

function voteRequest(draft: Draft, pre: boolean, transfer: number | undefined): RaftMessage {
  return {
    type: "vote_request",
    term: pre ? nextTerm(draft.term) : draft.term,
    pre,
    lastIndex: draft.log.last,
    lastTerm: draft.log.lastTerm,
    transfer,
    priority: ownPriority(draft),
  };
}

/**
 * Answers a vote or pre-vote request, even if this peer is no voter in its own configuration: the
 * candidate may have a later one in which it is.
 */
export function onVoteRequest(turn: Turn, from: PeerId, m: VoteRequest): void {
  const { draft } = turn;
  const { pre } = m;
  if (promiseForbids(turn, m)) {
    reject(turn, from, m, isQuiet(draft, turn.now) ? "restarted" : "lease");
    // Ignore a higher term altogether: adopting it would depose the leader.
    const isLater = m.term > draft.term && !pre;
    if (!isLater)
      send(turn, from, { type: "vote_response", term: draft.term, pre, granted: false });
    return;
  }
  if (m.term > draft.term && !pre) becomeFollower(turn, m.term, NOBODY);
  const refusal = refusalOf(turn, from, m);
  if (refusal !== undefined) {
    reject(turn, from, m, refusal);
    // A candidate outside this peer's configuration learns its term only from refusals, and is
    // refused again if this peer campaigns before it retries. A new timeout gives it a chance.
    if (isUnknownCandidate(draft, from, m)) drawTimeout(turn);
    send(turn, from, { type: "vote_response", term: draft.term, pre, granted: false });
    if (refusal === "log_behind" && isBlockingLearner(turn)) preCampaign(turn);
  } else if (pre) {
    send(turn, from, { type: "vote_response", term: m.term, pre, granted: true });
  } else {
    draft.vote = from;
    // Draw a new timeout. A candidate that cannot receive its votes retries with new timeouts, and
    // would preempt this peer forever if it kept a long one.
    drawTimeout(turn);
    hold(turn, from, { type: "vote_response", term: draft.term, pre, granted: true });
  }
}

/** Undefined if the vote can be granted. A pre-vote asks about a term that has not started. */
function refusalOf(turn: Turn, from: PeerId, m: VoteRequest): RejectionReason | undefined {
  const { draft } = turn;
  if (m.pre ? m.term <= draft.term : m.term !== draft.term) return "stale_term";
  if (!m.pre && draft.vote !== from) {
    if (draft.vote !== NOBODY) return "already_voted";
    if (draft.leader !== NOBODY) return "has_leader";
  }
  if (!isUpToDate(draft, m)) return "log_behind";
  return isOutranked(turn, m) ? "lower_priority" : undefined;
}

/** Election timeouts without a leader, after which a learner takes its refusals for the cause. */
const LEARNER_TIMEOUTS = 10;

/**
 * A candidate whose log has this learner's uncommitted promotion needs its vote. If a later leader
 * has replaced that entry here, only this peer can win. It leads until the voters have its log.
 */
function isBlockingLearner({ draft, now }: Turn): boolean {
  const { heardMs, quietUntilMs, config, restoring } = draft;
  return (
    draft.role !== "leader" &&
    restoring === undefined &&
    inForce(draft.history).configuration.learners.includes(config.id) &&
    now - Math.max(heardMs, quietUntilMs) >= LEARNER_TIMEOUTS * config.electionMs
  );
}

const isUnknownCandidate = (draft: Draft, from: PeerId, m: VoteRequest): boolean =>
  draft.role === "candidate" && isUpToDate(draft, m) && !voters(draft).includes(from);

/** The election restriction (section 5.4.1): a later last term, or the same and no shorter. */
export function isUpToDate(draft: Pick<Draft, "log">, m: VoteRequest): boolean {
  const { last, lastTerm } = draft.log;
  return m.lastTerm > lastTerm || (m.lastTerm === lastTerm && m.lastIndex >= last);
}

/**
 * True if the candidate has an equal log and a lower priority. This peer then campaigns at once.
 * After one failed campaign it grants such votes, so priorities never prevent an election.
 */
function isOutranked(turn: Turn, m: VoteRequest): boolean {
  const { draft, now } = turn;
  const isEqual = m.lastTerm === draft.log.lastTerm && m.lastIndex === draft.log.last;
  if (!isEqual || m.priority >= ownPriority(draft) || m.transfer !== undefined) return false;
  if (draft.campaigns > 0 || !mayCampaign(turn)) return false;
  draft.electionAtMs = Math.min(draft.electionAtMs, now);
  return true;
}

export function onVoteResponse(turn: Turn, from: PeerId, m: VoteResponse): void {
  const { draft } = turn;
  if (draft.role !== (m.pre ? "pre_candidate" : "candidate")) return;
  // A granted pre-vote carries the requested term; any other response carries the current one.
  if (m.term !== (m.pre && m.granted ? nextTerm(draft.term) : draft.term)) return;
  if (draft.votes.some((vote) => vote.voter === from)) return;
  draft.votes = [...draft.votes, { voter: from, granted: m.granted }];
  concludeVote(turn);
}

function concludeVote(turn: Turn): void {
  const { draft } = turn;
  switch (tally(inForce(draft.history).configuration, draft.votes)) {
    case "pending":
      break;
    case "lost":
      becomeFollower(turn, draft.term, NOBODY);
      break;
    case "won":
      if (draft.role === "pre_candidate") campaign(turn, undefined);
      else becomeLeader(turn);
      break;
  }
}

/** Starts the term with a no-op entry, which commits all earlier entries with it (section 8). */
function becomeLeader(turn: Turn): void {
  const { draft, now } = turn;
  const { id, heartbeatMs } = draft.config;
  assert(draft.role === "candidate" && draft.vote === id, "a leader has won an election");
  assert(draft.durableHardState.term === draft.term, "a leader's own vote is durable");
  draft.role = "leader";
  draft.leader = id;
  draft.votes = NO_VOTES;
  draft.campaigns = 0;
  draft.peers = members(inForce(draft.history).configuration)
    .filter((peer) => peer !== id)
    .map((peer) => newProgress(peer, nextIndex(draft.log.last), now));
  draft.uncommittedBytes = 0;
  for (let at = nextIndex(draft.commit); at <= draft.log.last; at = nextIndex(at)) {
    draft.uncommittedBytes += entrySize(entryAt(draft.log, at));
  }
  draft.reads = noReads(draft.reads.nextNumber);
  draft.heartbeatAtMs = now + heartbeatMs;
  draft.heldUpAt = draft.durable;
  draft.heldUpMs = now;
  draft.termStart = appendOwn(turn, "normal", [EMPTY_BYTES]);
}
