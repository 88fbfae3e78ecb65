/**
 * The most grace that a server may add to an election timeout
 * (docs/design/requests.md#stalls-and-the-grace). It uses none of the engine's functions, and takes
 * overload from the ticks that it has seen.
 */
import type { Delays } from "../../../engine/raft/delays.ts";
import type { Step } from "../published-step.ts";

/** The unit is one election timeout. */
const LATE_TICK = 0.25;
const OVERLOAD = 10;
const MOST = 0.5;
const MOST_IF_OVERLOADED = 4;

/** Call for each step. */
export function recordTicks({ record, nowMs, inputs }: Step, electionMs: number): void {
  if (!inputs.some(({ type }) => type === "tick")) return;
  const { ticks } = record;
  const previousMs = ticks.lastMs ?? nowMs;
  ticks.lastMs = nowMs;
  if (nowMs - previousMs < LATE_TICK * electionMs) return;
  if (previousMs - ticks.lateMs <= OVERLOAD * electionMs)
    ticks.overloadedUntilMs = nowMs + OVERLOAD * electionMs;
  ticks.lateMs = nowMs;
}

/** `awaited`: the server of the leader, if one is known. */
export function graceBound(
  { record, nowMs }: Step,
  { peakMs, peakAt, unreachable }: Delays,
  electionMs: number,
  awaited: number | undefined,
): number {
  if (awaited !== undefined && unreachable.includes(awaited)) return 0;
  // A delay is forgotten in 20 times its length.
  if (nowMs - peakAt >= 20 * peakMs) return 0;
  const most = nowMs < record.ticks.overloadedUntilMs ? MOST_IF_OVERLOADED : MOST;
  return Math.min(2 * peakMs, most * electionMs);
}

export type Grace = typeof graceBound;

export const longestGrace: Grace = (_step, _delays, electionMs) => MOST_IF_OVERLOADED * electionMs;
