/**
 * Whose turn it is. Each scenario has as many shares of the time as its weight.
 * Next is the one that will have had the least time for its shares after one more run. A
 * short campaign would never reach those with a low weight, so a fraction of the time is reserved
 * for first runs. The first seed decides with which scenario these begin. Another fraction goes to
 * the second and later runs of the scenarios that are to run several times early.
 */
import type { Ledger } from "./ledger.ts";
import { type Plan, seedAt } from "./plan.ts";

export interface Turn {
  readonly scenario: string;
  readonly seed: number;
}

/** By scenario, its shares of the time. */
export type Weights = Readonly<Record<string, number>>;

/** By scenario, how many runs it gets whatever its weight. The first precedes any second run. */
export type EarlyRuns = Readonly<Record<string, number>>;

/** The fraction of the time for early runs after the first. More would starve the short runs. */
const EARLY_FRACTION = 0.35;
/**
 * A worker stays with its scenario until that is ahead of the others by this factor. Each scenario
 * makes other code hot, so a run costs less after one of its own kind.
 */
const STAY_FACTOR = 1.25;
/** What a first run is taken to last. */
const FIRST_SECONDS = 2;

interface Line {
  readonly shares: number;
  readonly earlyRuns: number;
  underWay: number;
  /** Where to look for the next seed. */
  place: number;
}

function meanSecondsOf(ledger: Ledger, scenario: string): number {
  const { runs, wallSeconds } = ledger.scenarios.get(scenario)!;
  return runs === 0 ? FIRST_SECONDS : wallSeconds / runs;
}

/** Whether one run for each entry of `scenarios` takes less than a fraction of the time so far. */
const isBelow = (ledger: Ledger, scenarios: readonly string[], fraction: number): boolean =>
  scenarios.reduce((sum, name) => sum + meanSecondsOf(ledger, name), 0) <
  fraction * ledger.total(({ wallSeconds }) => wallSeconds);

/** Mutable. */
export class Turns {
  readonly #plan: Plan;
  readonly #lines = new Map<string, Line>();
  readonly #reserve: number;
  /** The scenarios whose first run was paid from the reserve. */
  readonly #reserved: string[] = [];
  /** A scenario for each run that was paid from `EARLY_FRACTION`. */
  readonly #repeated: string[] = [];

  constructor(plan: Plan, weights: Weights, early: EarlyRuns, reserve: number) {
    this.#reserve = reserve;
    this.#plan = plan;
    for (const name of plan.scenarios) {
      const shares = weights[name] ?? 1;
      this.#lines.set(name, { shares, earlyRuns: early[name] ?? 0, underWay: 0, place: 0 });
    }
  }

  /**
   * The next run that has not been done and is not under way; undefined where there is none. `last`
   * is the scenario of the worker's previous run.
   */
  next(ledger: Ledger, last?: string): Turn | undefined {
    let best: (Turn & { readonly line: Line; readonly due: number }) | undefined;
    const untried = this.#untried(ledger);
    const repeated = untried === undefined ? this.#nextRepeated(ledger) : undefined;
    for (const [scenario, line] of this.#lines) {
      const { wallSeconds, done } = ledger.scenarios.get(scenario)!;
      let seed = seedAt(this.#plan, line.place);
      while (seed !== undefined && done.has(seed)) seed = seedAt(this.#plan, (line.place += 1));
      const meanSeconds = meanSecondsOf(ledger, scenario);
      const isFirst = (line.earlyRuns > 0 && line.place === 0) || scenario === untried;
      const shares = line.shares * (scenario === last ? STAY_FACTOR : 1);
      const due =
        isFirst || scenario === repeated
          ? 0
          : (wallSeconds + (line.underWay + 1) * meanSeconds) / shares;
      if (seed !== undefined && due < (best?.due ?? Infinity)) best = { scenario, seed, line, due };
    }
    if (best === undefined) return undefined;
    if (best.scenario === untried) this.#reserved.push(best.scenario);
    if (best.scenario === repeated) this.#repeated.push(best.scenario);
    best.line.place += 1;
    best.line.underWay += 1;
    return { scenario: best.scenario, seed: best.seed };
  }

  /** The next scenario without a run, if the early ones have begun and the reserve has time. */
  #untried(ledger: Ledger): string | undefined {
    const { scenarios, first, shard } = this.#plan;
    const start = (first + shard.index) % scenarios.length;
    const left = [...scenarios.slice(start), ...scenarios.slice(0, start)].filter(
      (name) => ledger.scenarios.get(name)!.runs + this.#lines.get(name)!.underWay === 0,
    );
    if (left.some((name) => this.#lines.get(name)!.earlyRuns > 0)) return undefined;
    const hasTime = this.#reserve === 1 || isBelow(ledger, this.#reserved, this.#reserve);
    return hasTime ? left[0] : undefined;
  }

  /**
   * The scenario that lacks an early run, if all have begun and `EARLY_FRACTION` has time. Those
   * with the fewest runs come first, and of these the one with the least weight.
   */
  #nextRepeated(ledger: Ledger): string | undefined {
    const lacking = [...this.#lines]
      .map(([name, line]) => ({
        name,
        ...line,
        runs: ledger.scenarios.get(name)!.runs + line.underWay,
      }))
      .filter(({ runs, earlyRuns }) => runs < earlyRuns)
      .sort((a, b) => a.runs - b.runs || a.shares - b.shares);
    const [next] = lacking;
    if (next === undefined || next.runs === 0) return undefined;
    return isBelow(ledger, this.#repeated, EARLY_FRACTION) ? next.name : undefined;
  }

  /** A run that was given out has ended, and is in the ledger. */
  ended({ scenario }: Pick<Turn, "scenario">): void {
    this.#lines.get(scenario)!.underWay -= 1;
  }
}
