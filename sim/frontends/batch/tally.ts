/**
 * What runs have met, by names that say what it is: `mark/election won`, `operation/RawPut/ok`,
 * `check/leases` (how often it looked), `fault/partitions` (runs that had it),
 * `undecided/histories` (the search for an order was given up).
 */
import type { RunResult } from "../../run.ts";
import type { FeatureUses } from "../../runs/swarm-features.ts";

/** By name, how often. Only what has happened is in it. */
export type Tally = readonly (readonly [name: string, times: number])[];

/** Key histories whose linearizability is undecided. */
export const UNDECIDED = "undecided/histories";

/** See `safety-phase.ts`. */
export const STALLED = "runs/stalled";
export const EXTENDED = "runs/extended";

/** Runs that have missed any precondition. */
export const MISSED = "runs/missed";

export function tallyOf(result: RunResult): Tally {
  const { marks, operations, checks, faults, undecided, progress, features } = result;
  const all: (readonly [string, number])[] = [];
  for (const [name, times] of marks) all.push([`mark/${name}`, times]);
  for (const [kind, { ok, refused, unknown }] of operations) {
    all.push([`operation/${kind}/ok`, ok]);
    all.push([`operation/${kind}/refused`, refused]);
    all.push([`operation/${kind}/unknown`, unknown]);
  }
  for (const [name, times] of checks) all.push([`check/${name}`, times]);
  for (const name of new Set(faults)) all.push([`fault/${name}`, 1]);
  for (const [name, times] of result.withheld) all.push([`withheld/${name}`, times]);
  for (const name of result.missed) all.push([`missed/${name}`, 1]);
  all.push([MISSED, Number(result.missed.length > 0)]);
  all.push([UNDECIDED, undecided]);
  all.push([STALLED, Number(progress.stalled)], [EXTENDED, Number(progress.extended)]);
  all.push(...featureTally(features));
  return all.filter(([, times]) => times > 0);
}

/** The subset of a sum whose names begin so, without that beginning; in the order of names. */
export function subsetOf(sum: ReadonlyMap<string, number>, kind: string): [string, number][] {
  const begin = `${kind}/`;
  return [...sum]
    .filter(([name]) => name.startsWith(begin))
    .map(([name, times]): [string, number] => [name.slice(begin.length), times])
    .sort(([a], [b]) => (a < b ? -1 : 1));
}

/** One run's counts: `feature/GC/happened`, `feature/GC + merges/happened`. */
export const featureTally = (uses: FeatureUses): Tally =>
  [
    ...Object.entries(uses).map(([name, use]) => `feature/${name}/${use}`),
    ...pairsOf(Object.keys(uses).filter((name) => uses[name] === "happened")).map(
      (pair) => `feature/${pair}/happened`,
    ),
  ].map((name) => [name, 1]);

export const pairsOf = (names: readonly string[]): readonly string[] =>
  names.flatMap((first, i) => names.slice(i + 1).map((second) => `${first} + ${second}`));
