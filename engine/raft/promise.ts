/**
 * The length of a follower's promise not to vote, so that nodes may have different election
 * timeouts (docs/design/raft.md).
 *
 * 1. A response states the length of its promise, or promises `DEFAULT_PROMISE_MS`. The leader
 *    counts on `LEASE_PERCENT` of that at most.
 * 2. A node states more than the default only after it has stored that length. After a start it
 *    votes for nobody for the stored length, whatever its election timeout is now.
 */
import { draftOf, type RaftState } from "./state.ts";
import type { RaftConfig, RaftMessage } from "./types.ts";

/** Part of the protocol, and the default election timeout of all releases. DO NOT CHANGE. */
export const DEFAULT_PROMISE_MS = 1000;
/**
 * The part of a promise that a lease may last. It is safe between two clocks of which one runs up
 * to a quarter faster than the other.
 */
export const LEASE_PERCENT = 80;

/** What a node promises in all its groups. Times are monotonic. */
export interface Promises {
  /** The length that its responses state; undefined for the default. */
  readonly statedMs: number | undefined;
  /** How much longer than its election timeout it refuses votes, for earlier promises. */
  readonly extraMs: number;
  /** The longest promise that a start must keep. At least the default. */
  readonly storedMs: number;
  /** When the promises of an earlier start have expired. Infinity until the first tick. */
  readonly earlierUntil: number;
}

export const promisesAtStart = (
  electionMs: number,
  storedMs: number = DEFAULT_PROMISE_MS,
): Promises => ({
  statedMs: undefined,
  extraMs: Math.max(0, storedMs - electionMs),
  storedMs,
  earlierUntil: Infinity,
});

/** Call at each tick, and with a new `storedMs` once it is durable. */
export function updatePromises(
  old: Promises,
  electionMs: number,
  nowMs: number,
  storedMs: number = old.storedMs,
): Promises {
  const earlierUntil = Math.min(old.earlierUntil, nowMs + old.storedMs);
  const extraMs = nowMs < earlierUntil ? old.extraMs : 0;
  if (earlierUntil === old.earlierUntil && extraMs === old.extraMs && storedMs === old.storedMs)
    return old;
  const lengthMs = Math.min(electionMs, storedMs);
  const statedMs = lengthMs === DEFAULT_PROMISE_MS ? undefined : lengthMs;
  return { statedMs, extraMs, storedMs, earlierUntil };
}

/** Call before each step of a group. */
export function keepingPromises(state: RaftState, { extraMs }: Promises): RaftState {
  if (state.extraPromiseMs === extraMs) return state;
  const draft = draftOf(state);
  draft.extraPromiseMs = extraMs;
  return draft;
}

/** Call for each message that a group sends. */
export function withPromiseLength(m: RaftMessage, { statedMs: promiseMs }: Promises): RaftMessage {
  if (promiseMs === undefined) return m;
  if (m.type === "heartbeat_response")
    return { type: m.type, term: m.term, sentAt: m.sentAt, round: m.round, promiseMs };
  if (m.type !== "append_response") return m;
  const { type, term, index, rejected, hintIndex, hintTerm, sentAt } = m;
  return { type, term, index, rejected, hintIndex, hintTerm, sentAt, promiseMs };
}

/** The end of the lease that a response gives to a request of `sentAt`. */
export const leaseEnd = (
  { leaseMs }: Pick<RaftConfig, "leaseMs">,
  sentAt: number,
  promiseMs: number = DEFAULT_PROMISE_MS,
): number => sentAt + Math.min(leaseMs, Math.floor((promiseMs * LEASE_PERCENT) / 100));
