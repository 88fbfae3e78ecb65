/**
 * The timestamp oracle of one leadership. A timestamp is (physical milliseconds, logical count).
 *
 * The rule it upholds: every timestamp is greater than every one granted before, by any member.
 * Three things together make it hold. A grant lies below `limit`, which a majority has stored
 * before; a new leader begins at the stored limit; and the value lives inside the leadership, so
 * that losing it drops the value whole. (That a grant is made only while no other leader can exist
 * is the caller's duty: it asks the lease first.)
 */
import { assert } from "../base/assert.ts";
import type { Now } from "../base/time.ts";

/** Logical counts of one millisecond are below this. */
export const LOGICAL_END: number = 1 << 18;

/**
 * A clock that shows more than this (the year 3084) is not believed further: half of the 46 bits
 * stay in reserve.
 */
const LAST_BELIEVED_MS = 2 ** 45;

/** An oracle that is ahead of the wall clock by less waits for it. */
const AHEAD_MS = 1000;

/** A wall clock that is further ahead has been stepped, or the oracle has been held up. */
const BEHIND_MS = 1000;
/** A step is followed when it has lasted for this part of its size, and at least `BEHIND_MS`. */
const STEP_WAIT_RATIO = 100;
/** The shortest window. It is less than a start of the process takes. */
const MIN_WINDOW_MS = 10;

export interface Oracle {
  /** Milliseconds of the last grant, or from where the first one may begin. */
  readonly physical: number;
  /** The largest count granted in `physical`. */
  readonly logical: number;
  /**
   * Grants stay below these milliseconds. 0 until the first window of this leadership is stored.
   */
  readonly limit: number;
  /** The highest limit that is stored or on its way. */
  readonly wanted: number;
  /** The monotonic clock when `physical` last followed the wall clock. */
  readonly followedMs: number;
  /** The monotonic clock since when the oracle is more than `BEHIND_MS` behind the wall clock. */
  readonly behindSinceMs: number | undefined;
}

export interface Granted {
  readonly physical: number;
  /** The largest of the counts granted. */
  readonly logical: number;
}

/** All oracles are made here, so that they have one shape (`docs/design/001-base-and-tree.md`). */
const oracleOf = (
  physical: number,
  logical: number,
  limit: number,
  wanted: number,
  followedMs: number,
  behindSinceMs: number | undefined,
): Oracle => ({ physical, logical, limit, wanted, followedMs, behindSinceMs });

const withTime = (
  { limit, wanted, behindSinceMs }: Oracle,
  physical: number,
  logical: number,
  followedMs: number,
): Oracle => oracleOf(physical, logical, limit, wanted, followedMs, behindSinceMs);

const withWindow = (
  { physical, logical, followedMs, behindSinceMs }: Oracle,
  limit: number,
  wanted: number,
): Oracle => oracleOf(physical, logical, limit, wanted, followedMs, behindSinceMs);

/** The oracle of a new leader, where every grant of its predecessors lies below `storedLimit`. */
export function begin(storedLimit: number, now: Now): Oracle {
  const physical = Math.max(storedLimit, believed(now.wallMs));
  return oracleOf(physical, 0, 0, 0, now.monotonicMs, undefined);
}

/**
 * The window to propose now: the first one, or the next where more than half of the last is used
 * up.
 */
export function nextWindow(
  oracle: Oracle,
  windowMs: number,
): { readonly oracle: Oracle; readonly limit: number } | undefined {
  assert(windowMs >= 2, "a window has room for a grant");
  const limit = oracle.physical + windowMs;
  if (oracle.wanted !== oracle.limit || limit - oracle.limit <= windowMs / 2) return undefined;
  return { oracle: withWindow(oracle, oracle.limit, limit), limit };
}

/**
 * The length of the next window. The next leader begins at its end. An oracle that is ahead of the
 * wall clock therefore reserves no more than half of the `ledMs` that it has led, so that repeated
 * starts do not add up. One that follows a step reserves the step as well.
 */
export function windowLength(oracle: Oracle, now: Now, windowMs: number, ledMs: number): number {
  const fromClock = windowMs - leadMs(oracle, now);
  if (isStepDue(oracle, now)) return fromClock;
  return Math.min(windowMs, Math.max(fromClock, Math.floor(ledMs / 2), MIN_WINDOW_MS));
}

/** How far the oracle is ahead of the wall clock; negative if it is behind. */
export const leadMs = (oracle: Oracle, now: Now): number => oracle.physical - believed(now.wallMs);

export const isBehind = (oracle: Oracle, now: Now): boolean => -leadMs(oracle, now) > BEHIND_MS;

/**
 * Jumps to a wall clock that has stayed far ahead, as far as the stored window allows. The oracle
 * cannot go back, so a larger step must last longer: a wrong clock may be put right meanwhile.
 */
export function followStep(oracle: Oracle, now: Now): Oracle {
  if (isStepDue(oracle, now))
    return advanceTo(oracle, Math.min(believed(now.wallMs), oracle.limit - 1));
  const lags = isBehind(oracle, now);
  if (lags === (oracle.behindSinceMs !== undefined)) return oracle;
  return { ...oracle, behindSinceMs: lags ? now.monotonicMs : undefined };
}

function isStepDue(oracle: Oracle, now: Now): boolean {
  const stepMs = -leadMs(oracle, now);
  if (oracle.behindSinceMs === undefined || stepMs <= BEHIND_MS) return false;
  return now.monotonicMs - oracle.behindSinceMs >= Math.max(BEHIND_MS, stepMs / STEP_WAIT_RATIO);
}

/** A window of this leadership is stored. */
export function withLimit(oracle: Oracle, limit: number): Oracle {
  assert(limit <= oracle.wanted, "a window was asked for before it is stored");
  return withWindow(oracle, Math.max(oracle.limit, limit), oracle.wanted);
}

/** The proposal of a window was dropped, so that it must be made again. */
export function withoutProposal(oracle: Oracle): Oracle {
  return withWindow(oracle, oracle.limit, oracle.limit);
}

/**
 * Follows the wall clock. It never goes back with it, and runs at most twice as fast as the
 * monotonic clock, so that a clock that leaps ahead and is put right again leaves little behind.
 * What is left it loses by running at half speed: it must not stand still for long, as the life of
 * locks is told by it.
 */
export function follow(oracle: Oracle, now: Now): Oracle {
  const wallMs = believed(now.wallMs);
  const room = oracle.limit - 1 - oracle.physical;
  const behind = Math.min(wallMs - oracle.physical, room);
  const elapsed = now.monotonicMs - oracle.followedMs;
  const isFarAhead = oracle.physical - wallMs > AHEAD_MS;
  const due = isFarAhead ? Math.min(elapsed / 2, room) : Math.min(behind, 2 * elapsed);
  const advance = Math.floor(due);
  if (advance <= 0) {
    if (behind > 0) return oracle;
    // A millisecond of credit: the two clocks do not turn over at the same instant.
    const followedMs = Math.max(oracle.followedMs, now.monotonicMs - 1);
    if (followedMs === oracle.followedMs) return oracle;
    return withTime(oracle, oracle.physical, oracle.logical, followedMs);
  }
  return withTime(oracle, oracle.physical + advance, 0, now.monotonicMs);
}

/** Moves forward to `physical`. Grants wait until a window beyond it is stored. */
export function advanceTo(oracle: Oracle, physical: number): Oracle {
  if (physical <= oracle.physical) return oracle;
  return withTime(oracle, physical, 0, oracle.followedMs);
}

/** Grants `count` timestamps, or undefined where the stored window has no room for them yet. */
export function grant(
  oracle: Oracle,
  count: number,
): { readonly oracle: Oracle; readonly granted: Granted } | undefined {
  assert(Number.isSafeInteger(count) && count > 0 && count < LOGICAL_END, "a grant fits one ms");
  const fits = oracle.logical + count < LOGICAL_END;
  const physical = fits ? oracle.physical : oracle.physical + 1;
  const logical = fits ? oracle.logical + count : count;
  if (physical >= oracle.limit) return undefined;
  const next = withTime(oracle, physical, logical, oracle.followedMs);
  return { oracle: next, granted: { physical, logical } };
}

/** The reading of a wall clock as far as it can be one. */
function believed(wallMs: number): number {
  return wallMs > 0 ? Math.min(Math.floor(wallMs), LAST_BELIEVED_MS) : 0;
}
