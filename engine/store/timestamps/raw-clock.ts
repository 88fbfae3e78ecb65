/**
 * The time by which raw values expire. It follows the oracle, so that all stores agree, and never
 * goes back, so that an expired value does not return. Between two TSO responses, and while PD is
 * down, it advances with the monotonic clock.
 */
import type { RawClock } from "./state.ts";
import type { TimestampsTurn } from "./turn.ts";

type Clocked = Pick<TimestampsTurn, "timestamps" | "now">;

/** A new leader's time may lag its predecessor's by the delay of a TSO response, and by drift. */
export const HAND_OVER_MS = 100;
/** After this long without a response, a new leader takes PD to be down, and keeps its own time. */
const MAX_WAIT_MS = 1000;

const timeOf = ({ offsetMs, floorMs }: RawClock, monotonicMs: number): number =>
  Math.max(floorMs, monotonicMs + offsetMs);

/** 0 until the oracle has answered. Where no value can expire, the store's own time. */
export function rawTimeMs(turn: Clocked & Pick<TimestampsTurn, "regionConfig">): number {
  if (!turn.regionConfig.raw.ttlEnabled) return turn.now.wallMs;
  const { rawClock } = turn.timestamps;
  return rawClock === undefined ? 0 : timeOf(rawClock, turn.now.monotonicMs);
}

export const rawSeconds = (turn: Parameters<typeof rawTimeMs>[0]): number =>
  Math.floor(rawTimeMs(turn) / 1000);

/**
 * The oracle had the time `oracleMs` at some moment since `askedAt`. The clock changes as little as
 * that allows, so a slow response does not move it.
 */
export function setRawClock({ timestamps, now }: Clocked, oracleMs: number, askedAt: number): void {
  const { rawClock: before } = timestamps;
  const [least, most] = [oracleMs - now.monotonicMs, oracleMs - askedAt];
  timestamps.rawClock = {
    offsetMs: Math.min(most, Math.max(least, before?.offsetMs ?? least)),
    floorMs: before === undefined ? 0 : timeOf(before, now.monotonicMs),
    electedAt: undefined,
  };
}

/** Call when the store has become the leader of a region. */
export function passEarlierLeaders({ timestamps, now }: Clocked): void {
  const { rawClock } = timestamps;
  if (rawClock === undefined) return;
  const floorMs = Math.max(rawClock.floorMs, now.monotonicMs + rawClock.offsetMs + HAND_OVER_MS);
  timestamps.rawClock = { ...rawClock, floorMs, electedAt: rawClock.electedAt ?? now.monotonicMs };
}

/**
 * Whether a new leader should wait for a TSO response before it serves raw calls. Its predecessor
 * may have seen the oracle jump ahead, as it does when PD's leader changes.
 */
export function awaitsOracle({ timestamps: { rawClock }, now }: Clocked): boolean {
  if (rawClock === undefined) return true;
  return rawClock.electedAt !== undefined && now.monotonicMs - rawClock.electedAt < MAX_WAIT_MS;
}
