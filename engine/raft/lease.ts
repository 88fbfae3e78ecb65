/**
 * Leader leases. A follower that hears from a leader promises to vote for no other candidate for
 * one election timeout of its own clock. The leader measures its lease from when it *sent* a
 * message that a quorum has echoed, and counts on less than each follower has promised
 * (`promise.ts`). So the lease ends before a quorum can elect another leader, if clocks drift by
 * less than the difference. Only monotonic clocks are used.
 *
 * Two events could bypass the promise. In a leader transfer, voters ignore it. The leader therefore
 * ends its lease first, and freezes its `sentAt` until the transfer is over. A voter that has seen
 * a later `sentAt` knows that the transfer was aborted. A restart loses the promise, so a restarted
 * peer does not vote during its first election timeout: its quiet period.
 *
 * A monotonic clock stops while its machine is suspended. That only lengthens a promise, but a
 * lease would outlast the promises that it rests on. So leases are checked at `leaseTime`.
 */
import type { Draft, RaftState } from "./state.ts";
import type { LogIndex, PeerId } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import type { Turn } from "./turn.ts";
import type { RaftConfig, VoteRequest } from "./types.ts";
import { inForce, isSoleVoter } from "./configuration.ts";
import { NEVER_MS, type Progress } from "./progress.ts";
import { quorumValue } from "./quorum.ts";

/**
 * The time at which to check a lease. After a pause, every lease from before it has ended by this
 * time, also if its echo arrives late, and one from a later message has not. The monotonic clock
 * itself must not jump: the pause may be a step of the wall clock, and promises would end early.
 */
export const leaseTime = (now: Now, { leaseMs }: Pick<RaftConfig, "leaseMs">): number =>
  now.resumedAtMs === undefined
    ? now.monotonicMs
    : Math.max(now.monotonicMs, now.resumedAtMs + leaseMs);

/** The `sentAt` for a leader's messages. It is frozen during a transfer. */
export function sendStamp(state: RaftState | Draft, now: number): number {
  return state.transfer === undefined ? now : state.transfer.fencedMs;
}

/** Whether a quorum has answered messages that this leader sent after `ms`. */
export const isConfirmedAfter = (state: RaftState, ms: number): boolean =>
  state.role === "leader" &&
  quorumValue(inForce(state.history).configuration, (voter) =>
    Number(voter === state.config.id || (progressOf(state, voter)?.echoedMs ?? NEVER_MS) > ms),
  ) >= 1;

/** Leader: the latest time since which it has heard from a quorum, counting itself. */
export function quorumHeardMs(state: RaftState | Draft, now: number): number {
  return quorumValue(inForce(state.history).configuration, (voter) => {
    if (voter === state.config.id) return now;
    return progressOf(state, voter)?.heardMs ?? NEVER_MS;
  });
}

/**
 * True if no other peer can be leader now. For the simulator: this does not make a read safe,
 * because followers can commit and apply an entry before the leader's own disk has it.
 */
export function leaseValid(state: RaftState, now: number): boolean {
  if (state.role !== "leader") return false;
  if (state.transfer !== undefined || state.applied < state.termStart) return false;
  const untilMs = quorumValue(inForce(state.history).configuration, (voter) => {
    if (voter === state.config.id) return now + state.config.leaseMs;
    return progressOf(state, voter)?.leaseUntilMs ?? NEVER_MS;
  });
  return now < untilMs;
}

/**
 * Under a valid lease, the commit index is a read index. A read that arrived before `now` is
 * linearizable once that index is applied. Undefined without a lease.
 */
export const leaseReadIndex = (state: RaftState, now: number): LogIndex | undefined =>
  leaseValid(state, now) ? state.commit : undefined;

/** True if the lease is valid and all committed entries are applied. */
export const canReadLocally = (state: RaftState, now: number): boolean =>
  state.applied >= state.commit && leaseValid(state, now);

/** True if this peer must refuse votes, because a leader's lease may depend on it. */
export function isPromised(state: RaftState | Draft, now: number): boolean {
  if (isQuiet(state, now)) return true;
  const { electionMs } = state.config;
  if (state.role === "leader") return now - quorumHeardMs(state, now) < electionMs;
  return now - state.heardMs < electionMs + state.extraPromiseMs;
}

/**
 * True in the quiet period after a restart, when the peer neither votes nor campaigns. A sole voter
 * is exempt, but only once its configuration is known to be committed. Until then, the leader that
 * the change removes may still hold a lease on this peer's promise.
 */
export function isQuiet(state: RaftState | Draft, now: number): boolean {
  if (now >= state.quietUntilMs + state.extraPromiseMs) return false;
  const { index, configuration } = inForce(state.history);
  return index > state.commit || !isSoleVoter(configuration, state.config.id);
}

/** True if the promise forbids this vote. A transfer overrides it, unless it is out of date. */
export function promiseForbids(turn: Turn, request: VoteRequest): boolean {
  const { draft, now } = turn;
  if (!isPromised(draft, now)) return false;
  if (request.transfer === undefined || isQuiet(draft, now)) return true;
  const transferTerm = request.term - 1;
  const isLeader = draft.role === "leader";
  const heardTerm = isLeader ? draft.term : draft.heardTerm;
  const heardSentAt = isLeader ? sendStamp(draft, now) : draft.heardSentAt;
  if (transferTerm !== heardTerm) return transferTerm < heardTerm;
  return request.transfer < heardSentAt;
}

function progressOf(state: RaftState | Draft, peer: PeerId): Progress | undefined {
  for (const progress of state.peers) if (progress.peer === peer) return progress;
  return undefined;
}
