/**
 * The timestamp oracle of one leadership. A timestamp is (physical milliseconds, logical count).
 *
 * Every timestamp is greater than every one granted before, by any member. A grant lies below
 * `limit`, which a majority has stored before; a new leader begins at the stored limit; and the
 * value lives inside the leadership, so that losing it drops the value whole. (That a grant is made
 * only while no other leader can exist is the caller's duty: it asks the lease first.)
 *
 * Values expire by timestamps, so a grant is never below the oracle's time: the wall clock plus
 * `offsetMs`. The offset keeps that time running when the clock is behind earlier grants.
 */
import { assert } from "../base/assert.ts";
import type { Now } from "../base/time.ts";

/** Logical counts of one millisecond are below this. */
export const LOGICAL_END: number = 1 << 18;

/** How far a grant may be ahead of the oracle's time. It stands still until that has caught up. */
export const MAX_LEAD_MS = 1000;

/**
 * A clock that shows more than this (the year 3084) is not believed further: half of the 46 bits
 * stay in reserve.
 */
const LAST_BELIEVED_MS = 2 ** 45;
/** A new leader waits for the end of a window up to this long. Release 0.4.0 stores 3 s. */
const MAX_WAIT_MS = 4000;
/** The shortest window. It is less than a start of the process takes. */
const MIN_WINDOW_MS = 10;
const MAX_EXTRA_MS = 30_000;
/** An offset shrinks by 0.05 % of the time that passes, the rate at which NTP slews a clock. */
const SLEW = 1 / 2000;
const LONG_STEP_MS = 30 * 86_400_000;

export interface Oracle {
  /** Milliseconds of the last grant, or from where the next one may begin. */
  readonly physical: number;
  /** The largest count granted in `physical`. */
  readonly logical: number;
  /**
   * Grants stay below these milliseconds. 0 until the first window of this leadership is stored.
   */
  readonly limit: number;
  /** The highest limit that is stored or on its way. */
  readonly wanted: number;
  /** Added to windows while they are used up before they are stored. */
  readonly extraMs: number;
  /** Not negative. It has fractions while it shrinks. */
  readonly offsetMs: number;
  /** The clocks as last followed. */
  readonly followed: Now;
  /** Nothing is granted until the oracle has followed the monotonic clock to this time. */
  readonly heldUntilMs: number;
}

export interface Granted {
  readonly physical: number;
  /** The largest of the counts granted. */
  readonly logical: number;
}

/** What a leader leaves to its successor. */
export interface StoredWindow {
  /** Every grant lies below it. */
  readonly windowEnd: number;
  readonly clockOffsetMs: number;
}

/** For frequent changes, which a spread would slow down (`docs/design/001-base-and-tree.md`). */
const withTime = (
  { limit, wanted, extraMs, heldUntilMs }: Oracle,
  physical: number,
  logical: number,
  offsetMs: number,
  followed: Now,
): Oracle => ({ physical, logical, limit, wanted, extraMs, offsetMs, followed, heldUntilMs });

/** The oracle of a new leader. It waits rather than skip more than `MAX_LEAD_MS` of a window. */
export function begin(stored: StoredWindow, now: Now, windowMs: number): Oracle {
  const { windowEnd, clockOffsetMs } = stored;
  const wallMs = believed(now.wallMs);
  const behindMs = windowEnd - wallMs;
  const offsetMs = isCorrection(clockOffsetMs - behindMs, behindMs) ? 0 : clockOffsetMs;
  const skippedMs = behindMs - offsetMs;
  const waits = skippedMs > MAX_LEAD_MS && skippedMs <= Math.max(MAX_WAIT_MS, windowMs);
  return {
    physical: Math.max(windowEnd, wallMs + offsetMs),
    logical: 0,
    limit: 0,
    wanted: 0,
    extraMs: 0,
    offsetMs,
    followed: now,
    heldUntilMs: waits ? now.monotonicMs + skippedMs - 0.9 * MAX_LEAD_MS : -Infinity,
  };
}

/**
 * Whether a clock that was behind has been put right by a step forwards, which leaves it
 * `behindMs` behind. Any other step is time that has passed while the process was stopped or its
 * machine was suspended.
 */
const isCorrection = (stepMs: number, behindMs: number): boolean =>
  behindMs <= 2 * MAX_LEAD_MS || (stepMs > LONG_STEP_MS && behindMs < stepMs / 10);

/** Moves to the oracle's time, also beyond the stored window. */
export function follow(oracle: Oracle, now: Now): Oracle {
  const { physical, followed } = oracle;
  const wallMs = believed(now.wallMs);
  const movedMs = wallMs - believed(followed.wallMs);
  const elapsedMs = Math.max(0, now.monotonicMs - followed.monotonicMs);
  let { offsetMs } = oracle;
  if (movedMs - elapsedMs > MAX_LEAD_MS) {
    if (isCorrection(movedMs, physical + elapsedMs - wallMs)) offsetMs = 0;
  } else if (movedMs > 0) offsetMs = Math.max(0, offsetMs - Math.min(movedMs, elapsedMs) * SLEW);
  if (physical - wallMs - offsetMs > MAX_LEAD_MS && now.monotonicMs >= oracle.heldUntilMs)
    offsetMs = physical - wallMs + (movedMs < 0 ? Math.floor(elapsedMs) : 0);
  return at(oracle, now, offsetMs);
}

/** As `follow`, for a clock that a test may set: time passes exactly when it moves forwards. */
export function followExactly(oracle: Oracle, now: Now): Oracle {
  const backMs = believed(oracle.followed.wallMs) - believed(now.wallMs);
  return at(oracle, now, oracle.offsetMs + Math.max(0, backMs));
}

function at(oracle: Oracle, now: Now, offsetMs: number): Oracle {
  const physical = Math.max(oracle.physical, believed(now.wallMs + Math.ceil(offsetMs)));
  const logical = physical === oracle.physical ? oracle.logical : 0;
  return withTime(oracle, physical, logical, offsetMs, now);
}

export const holdUntil = (oracle: Oracle, untilMs: number): Oracle =>
  untilMs <= oracle.heldUntilMs ? oracle : { ...oracle, heldUntilMs: untilMs };

/** How far the oracle is ahead of a wall clock, by default the one that it follows. */
export const leadMs = (oracle: Oracle, now: Now = oracle.followed): number =>
  oracle.physical - believed(now.wallMs);

/**
 * The window to propose now: the first one, or the next where more than half of the last is used
 * up. It ends `windowMs` after the oracle's time, so that repeated starts do not add up.
 */
export function nextWindow(
  oracle: Oracle,
  windowMs: number,
): { readonly oracle: Oracle; readonly limit: number } | undefined {
  assert(windowMs >= 2, "a window has room for a grant");
  const aheadMs = leadMs(oracle) - Math.ceil(oracle.offsetMs);
  const lengthMs = Math.min(windowMs, Math.max(windowMs - aheadMs, MIN_WINDOW_MS)) + oracle.extraMs;
  const limit = oracle.physical + lengthMs;
  if (oracle.wanted !== oracle.limit || limit - oracle.limit <= lengthMs / 2) return undefined;
  return { oracle: { ...oracle, wanted: limit }, limit };
}

/** A window of this leadership is stored. Windows grow until they outlast a slow disk. */
export function withLimit(oracle: Oracle, limit: number, now: Now, windowMs: number): Oracle {
  assert(limit <= oracle.wanted, "a window was asked for before it is stored");
  const leftMs = limit - oracle.physical - (now.monotonicMs - oracle.followed.monotonicMs);
  let { extraMs } = oracle;
  if (leftMs <= 0) extraMs = Math.min(2 * extraMs + windowMs, MAX_EXTRA_MS);
  else if (leftMs > extraMs + windowMs / 2) extraMs = 0;
  return { ...oracle, limit: Math.max(oracle.limit, limit), extraMs };
}

/** The proposal of a window was dropped, so that it must be made again. */
export const withoutProposal = (oracle: Oracle): Oracle => ({ ...oracle, wanted: oracle.limit });

/** Moves forward to `physical`. Grants wait until a window beyond it is stored. */
export function advanceTo(oracle: Oracle, physical: number): Oracle {
  if (physical <= oracle.physical) return oracle;
  return withTime(oracle, physical, 0, oracle.offsetMs, oracle.followed);
}

/**
 * Grants `count` timestamps, or undefined while the oracle is held or the stored window has no room
 * for them. The oracle must have followed the clock.
 */
export function grant(
  oracle: Oracle,
  count: number,
): { readonly oracle: Oracle; readonly granted: Granted } | undefined {
  assert(Number.isSafeInteger(count) && count > 0 && count < LOGICAL_END, "a grant fits one ms");
  if (oracle.followed.monotonicMs < oracle.heldUntilMs) return undefined;
  const fits = oracle.logical + count < LOGICAL_END;
  const physical = fits ? oracle.physical : oracle.physical + 1;
  const logical = fits ? oracle.logical + count : count;
  if (physical >= oracle.limit) return undefined;
  const next = withTime(oracle, physical, logical, oracle.offsetMs, oracle.followed);
  return { oracle: next, granted: { physical, logical } };
}

/** The reading of a wall clock as far as it can be one. */
export function believed(wallMs: number): number {
  return wallMs > 0 ? Math.min(Math.floor(wallMs), LAST_BELIEVED_MS) : 0;
}
