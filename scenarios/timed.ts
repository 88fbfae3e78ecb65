/** What a batch with a time limit runs beyond the default batch, and how it divides its time. */
import { YIELDS } from "./yields.ts";

/** These are too long for a batch of many seeds, but their checks are in no other scenario. */
export const TIMED_ONLY: readonly string[] = ["cost"];

/**
 * A bug counts only for the scenario of its kept schedule, so the yield understates a scenario that
 * is younger than most schedules. Design note 043 has the measurements for this one.
 */
const LEAST_YIELDS: Readonly<Record<string, number>> = { "rare-states": 100 };

export const yieldOf = (name: string): number =>
  Math.max(YIELDS[name] ?? 0, LEAST_YIELDS[name] ?? 0);
