/** Spends one mutant's CPU budget, and decides what its outcome is (test/mutation/README.md). */

export interface Run {
  readonly scenario: string;
  readonly seed: string;
}

export interface Measurement {
  readonly cpuSeconds: number;
  readonly failure: { readonly check: string; readonly text: string } | undefined;
  readonly trace: string;
  /** By site: evaluations of the condition, and those whose result its mutant changes. */
  readonly reached: ArrayLike<number>;
  readonly differed: ArrayLike<number>;
}

/** In descending order of evidence that the mutant changes behaviour. */
export const OUTCOMES = [
  "caught",
  "other trace",
  "same trace",
  "never differs",
  "never reached",
] as const;
export type Outcome = (typeof OUTCOMES)[number];

export interface Result {
  readonly outcome: Outcome;
  readonly cpuSeconds: number;
  readonly runs: number;
  /** The first run with this outcome. */
  readonly run: Run | undefined;
  readonly failure: Measurement["failure"];
}

export interface Engines {
  unchanged(run: Run): Promise<Measurement>;
  mutated(run: Run, limitSeconds: number): Promise<Measurement>;
}

export const TIMEOUT = "timeout";
/** A run hangs if it takes this many times as long as without the mutant, and these seconds. */
const HANG_FACTOR = 10;
const HANG_SECONDS = 10;

export async function tryMutant(
  site: number,
  order: Iterable<Run>,
  budgetSeconds: number,
  engines: Engines,
): Promise<Result> {
  let best: Pick<Result, "outcome" | "run"> = { outcome: "never reached", run: undefined };
  let [cpuSeconds, runs] = [0, 0];
  const observe = (outcome: Outcome, run: Run): void => {
    if (OUTCOMES.indexOf(outcome) < OUTCOMES.indexOf(best.outcome)) best = { outcome, run };
  };
  for (const run of order) {
    if (cpuSeconds >= budgetSeconds) break;
    runs += 1;
    const base = await engines.unchanged(run);
    if (base.failure !== undefined || base.differed[site] === 0) {
      // The mutant's run could not count, or would be identical. It is charged all the same.
      cpuSeconds += base.cpuSeconds;
      if (base.failure === undefined && base.reached[site] !== 0) observe("never differs", run);
      continue;
    }
    const limitSeconds = Math.max(HANG_SECONDS, HANG_FACTOR * base.cpuSeconds);
    const { failure, trace, cpuSeconds: used } = await engines.mutated(run, limitSeconds);
    cpuSeconds += used;
    if (failure !== undefined && cpuSeconds <= budgetSeconds) {
      return { outcome: "caught", cpuSeconds, runs, run, failure };
    }
    observe(failure === undefined && trace === base.trace ? "same trace" : "other trace", run);
  }
  return { ...best, cpuSeconds, runs, failure: undefined };
}
