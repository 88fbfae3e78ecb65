/**
 * Estimates the time that timestamps should show. Values expire by timestamps, so a wrong estimate
 * makes them expire early or late. It cannot repeat or reorder a timestamp (`allocator.ts`).
 *
 * The time is the members' wall clock plus `offsetMs`. The offset keeps it running when the clock
 * is behind earlier grants, and keeps it from jumping when a slow clock is outvoted
 * (`docs/design/placement.md`).
 */
import type { Now } from "../../base/time.ts";

/** How far a grant may be ahead of the oracle's time. It stands still until that has caught up. */
export const MAX_LEAD_MS = 1000;

/**
 * A clock that shows more than this (the year 3084) is not believed further: half of the 46 bits
 * stay in reserve.
 */
const LAST_BELIEVED_MS = 2 ** 45;
/** The longest window of any release: the highest `tso-save-interval`, on a slow disk. */
const LONGEST_WINDOW_MS = 90_000;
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

export interface TimeEstimate {
  /** The estimated time at `followed`, in Unix milliseconds. */
  readonly timeMs: number;
  /** Added to the wall clock. It has fractions while it shrinks. A negative one stays. */
  readonly offsetMs: number;
  /** By how much the followed clock may be slow, while the members are evenly divided. */
  readonly doubtMs: number;
  /** The clocks as last followed. */
  readonly followed: AgreedNow;
  /** Nothing is granted until the oracle has followed the monotonic clock to this time. */
  readonly heldUntilMs: number;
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

/** The estimate of a new leader. It waits rather than skip more than `MAX_LEAD_MS` of a window. */
export function firstEstimate(stored: StoredWindow, now: AgreedNow): TimeEstimate {
  const timeMs = firstTimeMs(stored, now);
  const skippedMs = stored.windowEnd - timeMs;
  return {
    timeMs,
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
export const heldMs = ({ heldUntilMs, followed }: TimeEstimate): number =>
  Math.max(0, heldUntilMs - followed.monotonicMs);

/** The estimate at `now`. `physical` is the millisecond that timestamps have reached. */
export function follow(old: TimeEstimate, physical: number, now: AgreedNow): TimeEstimate {
  const { followed } = old;
  const wallMs = believed(now.wallMs);
  const movedMs = wallMs - believed(followed.wallMs);
  const elapsedMs = Math.max(0, now.monotonicMs - followed.monotonicMs);
  const stepMs = movedMs - elapsedMs;
  let doubtMs = doubtAt(old, now, stepMs);
  let { offsetMs } = old;
  if (stepMs > MAX_LEAD_MS) {
    // As far as the followed clock may have been slow, no time has passed.
    const caughtUpMs = Math.min(stepMs, old.doubtMs);
    offsetMs -= caughtUpMs;
    doubtMs = Math.min(doubtMs, old.doubtMs - caughtUpMs);
    const behindMs = physical - heldMs(old) + elapsedMs - wallMs;
    if (offsetMs > 0 && isCorrection(movedMs, behindMs)) offsetMs = 0;
  } else if (movedMs > 0 && offsetMs > doubtMs)
    offsetMs = Math.max(doubtMs, offsetMs - Math.min(movedMs, elapsedMs) * SLEW);
  if (physical - wallMs - offsetMs > MAX_LEAD_MS && now.monotonicMs >= old.heldUntilMs)
    offsetMs = physical - wallMs + (movedMs < 0 ? Math.floor(elapsedMs) : 0);
  // So little is the error of comparing clocks.
  if (offsetMs < 0 && offsetMs > -MAX_LEAD_MS / 2) offsetMs = 0;
  return at(old, now, offsetMs, doubtMs);
}

/** The doubt follows the spread of the clocks, except that a step of the later one raises none. */
function doubtAt({ doubtMs, followed }: TimeEstimate, now: AgreedNow, stepMs: number): number {
  const { spreadMs = 0 } = now;
  const widenedMs = spreadMs - (followed.spreadMs ?? 0);
  const hasLaterStepped = Math.abs(stepMs + widenedMs) > MAX_LEAD_MS;
  return Math.min(spreadMs, Math.max(0, doubtMs + (hasLaterStepped ? 0 : widenedMs)));
}

/** As `follow`, for a clock that a test may set: time passes exactly when it moves forwards. */
export function followExactly(old: TimeEstimate, now: Now): TimeEstimate {
  const backMs = believed(old.followed.wallMs) - believed(now.wallMs);
  return at(old, now, old.offsetMs + Math.max(0, backMs), 0);
}

function at(old: TimeEstimate, now: AgreedNow, offsetMs: number, doubtMs: number): TimeEstimate {
  const timeMs = believed(now.wallMs + Math.ceil(offsetMs));
  return { timeMs, offsetMs, doubtMs, followed: now, heldUntilMs: old.heldUntilMs };
}

export const holdUntil = (old: TimeEstimate, untilMs: number): TimeEstimate =>
  untilMs <= old.heldUntilMs ? old : { ...old, heldUntilMs: untilMs };

/** Gives up a negative offset, which shortens the life of every value by as much. */
export const withoutLag = (old: TimeEstimate): TimeEstimate =>
  at(old, old.followed, Math.max(0, old.offsetMs), old.doubtMs);

/** The reading of a wall clock as far as it can be one. */
export function believed(wallMs: number): number {
  return wallMs > 0 ? Math.min(Math.floor(wallMs), LAST_BELIEVED_MS) : 0;
}
