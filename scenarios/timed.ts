/** What a batch with a time limit runs beyond the default batch, and how it divides its time. */
import { YIELDS } from "./yields.ts";

/** Scenarios that are too long for a batch of many seeds, but have checks that no other one has. */
export const TIMED_ONLY: readonly string[] = ["cost"];

/** Each scenario of the default batch gets so many runs early, whatever its yield. */
export const EARLY_RUNS = 3;

/**
 * A bug counts only for the scenario of its kept schedule, so the yield understates a scenario that
 * is younger than most schedules, such as `rare-states`. In the
 * short runs of `swarm`, new mechanisms meet all faults. Only `scheduler` has the rules and losses
 * that most branches of the repairs need, and each of its seeds has few of them.
 */
const LEAST_YIELDS: Readonly<Record<string, number>> = {
  "rare-states": 130,
  scheduler: 50,
  swarm: 26,
};

/**
 * The scenarios of the newest mechanisms have had no time to catch anything, and their code is the
 * least proven. Each has at least this yield, which gives it several runs in the first minutes.
 */
export const NEW_SCENARIOS: Readonly<Record<string, number>> = {
  "arrival-order": 30,
  overload: 26,
  collections: 24,
  "extreme-arguments": 20,
  "lost-timestamps": 20,
  "load-splits": 34,
  "latent-damage": 18,
  admission: 18,
  "store-load": 16,
  "direct-calls": 16,
  "damaged-exports": 12,
  "crashed-workers": 10,
  "range-calls": 10,
  "defective-clients": 10,
  "raw-writes": 10,
  connections: 10,
  "failing-devices": 8,
};

export const yieldOf = (name: string): number =>
  Math.max(YIELDS[name] ?? 0, LEAST_YIELDS[name] ?? 0, NEW_SCENARIOS[name] ?? 0);
