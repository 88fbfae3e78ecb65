/**
 * The timestamp oracle of one leadership. A timestamp is (physical milliseconds, logical count).
 *
 * Every timestamp is greater than every one granted before, by any member. A grant lies below
 * `limit`, which a majority has stored before; a new leader begins at the stored limit; and the
 * value lives inside the leadership, so that losing it drops the value whole. (That a grant is made
 * only while no other leader can exist is the caller's duty: it asks the lease first.)
 *
 * Values expire by timestamps, so a grant is never below the oracle's time: the wall clock plus
 * `offsetMs`. The offset keeps that time running when the clock is behind earlier grants, and keeps
 * it from jumping when a slow clock is outvoted (`docs/design/006-placement-driver.md`).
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
/** The shortest window. It is less than a start of the process takes. */
const MIN_WINDOW_MS = 10;
const MAX_EXTRA_MS = 30_000;
/** Of any release: the highest `tso-save-interval`, on a slow disk. */
const LONGEST_WINDOW_MS = 60_000 + MAX_EXTRA_MS;
/** An offset shrinks by 0.05 % of the time that passes, the rate at which NTP slews a clock. */
const SLEW = 1 / 2000;
const LONG_STEP_MS = 30 * 86_400_000;

/** The clocks that the oracle follows. */
export interface AgreedNow extends Now {
  /** If the members are evenly divided: how far the later half is ahead of `wallMs`. */
  readonly spreadMs?: number;
  /** The earlier half is as far behind as when the last window was saved. */
  readonly isUnchanged?: boolean;
}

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
  /** It has fractions while it shrinks. A negative one stays. */
  readonly offsetMs: number;
  /** By how much the followed clock may be slow, while the members are evenly divided. */
  readonly doubtMs: number;
  /** The clocks as last followed. */
  readonly followed: AgreedNow;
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
  /** From the oracle's time when it was proposed to its end. 0 if unknown, as below level 6. */
  readonly windowLengthMs: number;
  /** What the oracle added to the clock; in doubt, to the later one. */
  readonly clockOffsetMs: number;
  /** How much more it added to the earlier one. */
  readonly clockDoubtMs: number;
}

/** For frequent changes, which a spread would slow down (`docs/design/001-base-and-tree.md`). */
const withTime = (
  { limit, wanted, extraMs, heldUntilMs }: Oracle,
  physical: number,
  logical: number,
  offsetMs: number,
  doubtMs: number,
  followed: AgreedNow,
): Oracle => ({
  physical,
  logical,
  limit,
  wanted,
  extraMs,
  offsetMs,
  doubtMs,
  followed,
  heldUntilMs,
});

/** The oracle of a new leader. It waits rather than skip more than `MAX_LEAD_MS` of a window. */
export function begin(stored: StoredWindow, now: AgreedNow): Oracle {
  const timeMs = firstTimeMs(stored, now);
  const skippedMs = stored.windowEnd - timeMs;
  return {
    physical: Math.max(stored.windowEnd, timeMs),
    logical: 0,
    limit: 0,
    wanted: 0,
    extraMs: 0,
    offsetMs: timeMs - believed(now.wallMs),
    doubtMs: now.spreadMs ?? 0,
    followed: now,
    heldUntilMs:
      skippedMs > MAX_LEAD_MS ? now.monotonicMs + skippedMs - 0.9 * MAX_LEAD_MS : -Infinity,
  };
}

/**
 * The earliest time that a clock shows and that the stored window does not rule out. If all clocks
 * were set back, time goes on from where the window was saved.
 */
function firstTimeMs(stored: StoredWindow, now: AgreedNow): number {
  const { wallMs, spreadMs = 0, isUnchanged = false } = now;
  const { windowEnd, windowLengthMs, clockOffsetMs, clockDoubtMs } = stored;
  const savedAtMs = windowEnd - windowLengthMs;
  const earliestMs = savedAtMs - (windowLengthMs === 0 ? LONGEST_WINDOW_MS : 0) - MAX_LEAD_MS;
  const resumedMs = Math.min(windowEnd, savedAtMs + MAX_LEAD_MS);
  const timeBy = (clockMs: number, offsetMs: number): number => {
    const behindMs = resumedMs - clockMs;
    return clockMs + (offsetMs > 0 && isCorrection(offsetMs - behindMs, behindMs) ? 0 : offsetMs);
  };
  const [earlierMs, laterMs] = [believed(wallMs), believed(wallMs + spreadMs)];
  const times = isUnchanged
    ? [timeBy(laterMs, clockOffsetMs)]
    : [earlierMs, laterMs].flatMap((clockMs) => [
        timeBy(clockMs, clockOffsetMs),
        timeBy(clockMs, clockOffsetMs + clockDoubtMs),
      ]);
  const possible = times.filter((ms) => ms >= earliestMs);
  return possible.length === 0 ? resumedMs : Math.min(...possible);
}

/**
 * Whether a clock that was behind has been put right by a step forwards, which leaves it
 * `behindMs` behind. Any other step is time that has passed while the process was stopped or its
 * machine was suspended.
 */
const isCorrection = (stepMs: number, behindMs: number): boolean =>
  behindMs <= 2 * MAX_LEAD_MS || (stepMs > LONG_STEP_MS && behindMs < stepMs / 10);

/** How much longer the oracle is held. */
export const heldMs = ({ heldUntilMs, followed }: Oracle): number =>
  Math.max(0, heldUntilMs - followed.monotonicMs);

/** Moves to the oracle's time, also beyond the stored window. */
export function follow(oracle: Oracle, now: AgreedNow): Oracle {
  const { physical, followed } = oracle;
  const wallMs = believed(now.wallMs);
  const movedMs = wallMs - believed(followed.wallMs);
  const elapsedMs = Math.max(0, now.monotonicMs - followed.monotonicMs);
  const stepMs = movedMs - elapsedMs;
  let doubtMs = doubtAt(oracle, now, stepMs);
  let { offsetMs } = oracle;
  if (stepMs > MAX_LEAD_MS) {
    // As far as the followed clock may have been slow, no time has passed.
    const caughtUpMs = Math.min(stepMs, oracle.doubtMs);
    offsetMs -= caughtUpMs;
    doubtMs = Math.min(doubtMs, oracle.doubtMs - caughtUpMs);
    const behindMs = physical - heldMs(oracle) + elapsedMs - wallMs;
    if (offsetMs > 0 && isCorrection(movedMs, behindMs)) offsetMs = 0;
  } else if (movedMs > 0 && offsetMs > doubtMs)
    offsetMs = Math.max(doubtMs, offsetMs - Math.min(movedMs, elapsedMs) * SLEW);
  if (physical - wallMs - offsetMs > MAX_LEAD_MS && now.monotonicMs >= oracle.heldUntilMs)
    offsetMs = physical - wallMs + (movedMs < 0 ? Math.floor(elapsedMs) : 0);
  // So little is the error of comparing clocks.
  if (offsetMs < 0 && offsetMs > -MAX_LEAD_MS / 2) offsetMs = 0;
  return at(oracle, now, offsetMs, doubtMs);
}

/** The doubt follows the spread of the clocks, except that a step of the later one raises none. */
function doubtAt({ doubtMs, followed }: Oracle, now: AgreedNow, stepMs: number): number {
  const { spreadMs = 0 } = now;
  const widenedMs = spreadMs - (followed.spreadMs ?? 0);
  const hasLaterStepped = Math.abs(stepMs + widenedMs) > MAX_LEAD_MS;
  return Math.min(spreadMs, Math.max(0, doubtMs + (hasLaterStepped ? 0 : widenedMs)));
}

/** As `follow`, for a clock that a test may set: time passes exactly when it moves forwards. */
export function followExactly(oracle: Oracle, now: Now): Oracle {
  const backMs = believed(oracle.followed.wallMs) - believed(now.wallMs);
  return at(oracle, now, oracle.offsetMs + Math.max(0, backMs), 0);
}

function at(oracle: Oracle, now: AgreedNow, offsetMs: number, doubtMs: number): Oracle {
  const physical = Math.max(oracle.physical, believed(now.wallMs + Math.ceil(offsetMs)));
  const logical = physical === oracle.physical ? oracle.logical : 0;
  return withTime(oracle, physical, logical, offsetMs, doubtMs, now);
}

export const holdUntil = (oracle: Oracle, untilMs: number): Oracle =>
  untilMs <= oracle.heldUntilMs ? oracle : { ...oracle, heldUntilMs: untilMs };

/** Gives up a negative offset, which shortens the life of every value by as much. */
export const withoutLag = (oracle: Oracle): Oracle =>
  at(oracle, oracle.followed, Math.max(0, oracle.offsetMs), oracle.doubtMs);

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
): { readonly oracle: Oracle; readonly limit: number; readonly lengthMs: number } | undefined {
  assert(windowMs >= 2, "a window has room for a grant");
  const aheadMs = leadMs(oracle) - Math.ceil(oracle.offsetMs);
  const lengthMs = Math.min(windowMs, Math.max(windowMs - aheadMs, MIN_WINDOW_MS)) + oracle.extraMs;
  const limit = oracle.physical + lengthMs;
  if (oracle.wanted !== oracle.limit || limit - oracle.limit <= lengthMs / 2) return undefined;
  // A lead beyond the hold is about to become the offset, so that no successor waits for it.
  const waitedMs = Math.ceil(Math.max(0, Math.min(aheadMs, heldMs(oracle) + MAX_LEAD_MS)));
  return { oracle: { ...oracle, wanted: limit }, limit, lengthMs: waitedMs + lengthMs };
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
  return withTime(oracle, physical, 0, oracle.offsetMs, oracle.doubtMs, oracle.followed);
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
  const next = withTime(
    oracle,
    physical,
    logical,
    oracle.offsetMs,
    oracle.doubtMs,
    oracle.followed,
  );
  return { oracle: next, granted: { physical, logical } };
}

/** The reading of a wall clock as far as it can be one. */
export function believed(wallMs: number): number {
  return wallMs > 0 ? Math.min(Math.floor(wallMs), LAST_BELIEVED_MS) : 0;
}
