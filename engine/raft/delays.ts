/**
 * How much longer than an election timeout a node waits for its peers, from the delays that it has
 * observed (docs/design/requests.md#stalls-and-the-grace). The grace only postpones a campaign, a
 * step-down or a hand-over. Promises, leases and the abort of a transfer keep their configured
 * times.
 */
import { NEVER_MS } from "./progress.ts";

/** Times are monotonic. */
export interface Delays {
  /** The largest recent delay, of this node or of a peer, and when it was observed. */
  readonly peakMs: number;
  readonly peakAt: number;
  /** When this node last stalled, and until when repeated stalls show that it is overloaded. */
  readonly stalledAt: number;
  readonly overloadedUntil: number;
  /** Nodes whose connection has broken since their last message. They get no grace. */
  readonly unreachable: readonly number[];
}

export const NO_DELAYS: Delays = {
  peakMs: 0,
  peakAt: 0,
  stalledAt: NEVER_MS,
  overloadedUntil: NEVER_MS,
  unreachable: [],
};

/** In election timeouts: the least delay that counts, and how long a stall is remembered. */
const MIN_DELAY = 0.25;
export const OVERLOAD_TIMEOUTS = 10;
/** In election timeouts: the most grace of a node that runs on time, and of an overloaded one. */
const MAX_GRACE = 0.5;
const MAX_OVERLOAD_GRACE = 4;
const GRACE_PER_DELAY = 2;
/** A delay is forgotten in this many times its length. */
const DECAY = 20;

const peakOf = ({ peakMs, peakAt }: Delays, nowMs: number): number =>
  Math.max(0, peakMs - (nowMs - peakAt) / DECAY);

/** Records the round-trip time of a message to a peer. */
export function withDelay(
  delays: Delays,
  nowMs: number,
  delayMs: number,
  electionMs: number,
): Delays {
  if (delayMs < MIN_DELAY * electionMs) return delays;
  const peakMs = Math.min(delayMs, (MAX_OVERLOAD_GRACE * electionMs) / GRACE_PER_DELAY);
  return peakMs > peakOf(delays, nowMs) ? { ...delays, peakMs, peakAt: nowMs } : delays;
}

/** Records that a tick of this node is late by `lateMs`. A single pause is no overload. */
export function withLateTick(
  delays: Delays,
  nowMs: number,
  lateMs: number,
  electionMs: number,
): Delays {
  if (lateMs < MIN_DELAY * electionMs) return delays;
  const windowMs = OVERLOAD_TIMEOUTS * electionMs;
  const isRepeated = nowMs - lateMs - delays.stalledAt < windowMs;
  return {
    ...withDelay(delays, nowMs, lateMs, electionMs),
    stalledAt: nowMs,
    overloadedUntil: isRepeated ? nowMs + windowMs : NEVER_MS,
  };
}

export function withReachability(delays: Delays, node: number, isReachable: boolean): Delays {
  const { unreachable } = delays;
  if (unreachable.includes(node) !== isReachable) return delays;
  return {
    ...delays,
    unreachable: isReachable ? unreachable.filter((one) => one !== node) : [...unreachable, node],
  };
}

export const isOverloaded = (delays: Delays, nowMs: number): boolean =>
  nowMs < delays.overloadedUntil;

/** The grace for the node `awaited`, or for several nodes if that is undefined. */
export function graceMs(
  delays: Delays,
  nowMs: number,
  electionMs: number,
  awaited: number | undefined,
): number {
  if (awaited !== undefined && delays.unreachable.includes(awaited)) return 0;
  const limit = isOverloaded(delays, nowMs) ? MAX_OVERLOAD_GRACE : MAX_GRACE;
  return Math.min(limit * electionMs, GRACE_PER_DELAY * peakOf(delays, nowMs));
}
