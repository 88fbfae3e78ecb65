/**
 * The timestamp oracle of one leadership. It joins the allocator, which alone makes timestamps
 * unique and increasing, with an estimate of the time. The estimate can only move the allocator
 * forward, choose the end of the next window, and delay grants.
 */
import { assert } from "../../base/assert.ts";
import type { Now } from "../../base/time.ts";
import {
  advance,
  allocate,
  type Allocator,
  confirmLimit,
  dropProposal,
  proposeLimit,
  startAt,
} from "./allocator.ts";
import { believed, heldMs, MAX_LEAD_MS, type TimeEstimate } from "./time-estimate.ts";

/** The shortest window. It is less than a start of the process takes. */
const MIN_WINDOW_MS = 10;
const MAX_EXTRA_MS = 30_000;

export interface Oracle {
  readonly allocator: Allocator;
  readonly estimate: TimeEstimate;
  /** Added to windows while they are used up before they are stored. */
  readonly extraMs: number;
}

export interface Granted {
  readonly physical: number;
  /** The largest of the counts granted. */
  readonly logical: number;
}

/** The oracle of a new leader. `windowEnd` is the highest limit that any leader has stored. */
export const begin = (windowEnd: number, estimate: TimeEstimate): Oracle => ({
  allocator: advance(startAt(windowEnd), estimate.timeMs),
  estimate,
  extraMs: 0,
});

/** Moves to the estimated time, also beyond the stored window, so that no grant is older. */
export const withEstimate = ({ allocator, extraMs }: Oracle, estimate: TimeEstimate): Oracle => ({
  allocator: advance(allocator, estimate.timeMs),
  estimate,
  extraMs,
});

const withAllocator = ({ estimate, extraMs }: Oracle, allocator: Allocator): Oracle => ({
  allocator,
  estimate,
  extraMs,
});

/** How far the oracle is ahead of a wall clock, by default the one that it follows. */
export const leadMs = (oracle: Oracle, now: Now = oracle.estimate.followed): number =>
  oracle.allocator.physical - believed(now.wallMs);

/**
 * The window to propose now: the first one, or the next where more than half of the last is used
 * up. It ends `windowMs` after the oracle's time, so that repeated starts do not add up.
 */
export function nextWindow(
  oracle: Oracle,
  windowMs: number,
): { readonly oracle: Oracle; readonly limit: number; readonly lengthMs: number } | undefined {
  assert(windowMs >= 2, "a window has room for a grant");
  const aheadMs = leadMs(oracle) - Math.ceil(oracle.estimate.offsetMs);
  const lengthMs = Math.min(windowMs, Math.max(windowMs - aheadMs, MIN_WINDOW_MS)) + oracle.extraMs;
  const limit = oracle.allocator.physical + lengthMs;
  if (limit - oracle.allocator.limit <= lengthMs / 2) return undefined;
  const allocator = proposeLimit(oracle.allocator, limit);
  if (allocator === undefined) return undefined;
  // A lead beyond the hold is about to become the offset, so that no successor waits for it.
  const waitedMs = Math.ceil(Math.max(0, Math.min(aheadMs, heldMs(oracle.estimate) + MAX_LEAD_MS)));
  return { oracle: withAllocator(oracle, allocator), limit, lengthMs: waitedMs + lengthMs };
}

/** A window of this leadership is stored. Windows grow until they outlast a slow disk. */
export function withLimit(oracle: Oracle, limit: number, now: Now, windowMs: number): Oracle {
  const leftMs =
    limit - oracle.allocator.physical - (now.monotonicMs - oracle.estimate.followed.monotonicMs);
  let { extraMs } = oracle;
  if (leftMs <= 0) extraMs = Math.min(2 * extraMs + windowMs, MAX_EXTRA_MS);
  else if (leftMs > extraMs + windowMs / 2) extraMs = 0;
  return { allocator: confirmLimit(oracle.allocator, limit), estimate: oracle.estimate, extraMs };
}

/** The proposal of a window was dropped, so that it must be made again. */
export const withoutProposal = (oracle: Oracle): Oracle =>
  withAllocator(oracle, dropProposal(oracle.allocator));

/** Moves forward to `physical`. Grants wait until a window beyond it is stored. */
export const advanceTo = (oracle: Oracle, physical: number): Oracle =>
  withAllocator(oracle, advance(oracle.allocator, physical));

/**
 * Grants `count` timestamps, or undefined while the oracle is held or the stored window has no room
 * for them. The oracle must have followed the clock.
 */
export function grant(
  oracle: Oracle,
  count: number,
): { readonly oracle: Oracle; readonly granted: Granted } | undefined {
  const next = heldMs(oracle.estimate) > 0 ? undefined : allocate(oracle.allocator, count);
  if (next === undefined) return undefined;
  const { physical, logical } = next;
  return { oracle: withAllocator(oracle, next), granted: { physical, logical } };
}
