/**
 * The lengths of runs. Most bugs need one or two faults at the right moment, and each seed has
 * another cluster, other settings and other faults, so short runs with frequent faults try more
 * combinations. Some runs stay long, because they reach more states of a grown cluster.
 */
import { type Decisions, seededDraws, settle } from "../base/decisions/decisions.ts";
import { pickWeighted, type Span } from "../base/random.ts";
import type { Scenario, RunLength } from "./scenario.ts";
import type { Fault } from "../faults/fault-event.ts";

/** What the scenario's duration, the intervals of its faults and their durations are divided by. */
const DIVISORS = {
  short: { run: 6, every: 3, lasts: 2 },
  medium: { run: 3, every: 1.5, lasts: 1 },
} as const;

/** The scenario with the length of the setting `length`; as written in a schedule without it. */
export function withDrawnLength(decisions: Decisions, scenario: Scenario): Scenario {
  const { lengths, bursts, safetyMs, faults } = scenario;
  if (lengths === undefined || bursts === undefined) return scenario;
  if (scenario.hasFixedDuration === true) return scenario;
  const drawn = pickWeighted(seededDraws(decisions, "knob/length"), lengths);
  const length = settle<RunLength>(decisions, "length", drawn, "long");
  if (length !== "short" && length !== "medium") return scenario;
  const { run, every, lasts } = DIVISORS[length];
  return {
    ...scenario,
    length,
    safetyMs: Math.round(safetyMs / run),
    bursts: { ...bursts, maxEvents: Math.round(bursts.maxEvents / run) },
    faults: faults.map((fault): Fault => ({
      ...fault,
      every: divided(fault.every, every),
      lasts: divided(fault.lasts, lasts),
    })),
  };
}

export const divided = ([low, high]: Span, by: number): Span => [
  Math.ceil(low / by),
  Math.ceil(high / by),
];
