/**
 * Whose turn it is. Each scenario has one share of the time, and one more for each bug in its
 * yield. Next is the one that will have had the least time for its shares after one more run, so a
 * short campaign leaves out those with a low yield.
 */
import type { Ledger } from "./ledger.ts";
import { type Plan, seedAt } from "./plan.ts";

export interface Turn {
  readonly scenario: string;
  readonly seed: number;
}

/** By scenario, the number of bugs that it is known to catch. */
export type Yields = Readonly<Record<string, number>>;

/** What a first run is taken to last. */
const FIRST_SECONDS = 2;

interface Line {
  readonly shares: number;
  /** Its first run comes before any second one. */
  readonly isEarly: boolean;
  underWay: number;
  /** Where to look for the next seed. */
  place: number;
}

/** Mutable. */
export class Turns {
  readonly #plan: Plan;
  readonly #lines = new Map<string, Line>();

  constructor(plan: Plan, yields: Yields, early: readonly string[]) {
    this.#plan = plan;
    for (const name of plan.scenarios) {
      const [shares, isEarly] = [1 + (yields[name] ?? 0), early.includes(name)];
      this.#lines.set(name, { shares, isEarly, underWay: 0, place: 0 });
    }
  }

  /** The next run that has not been done and is not under way; undefined where there is none. */
  next(ledger: Ledger): Turn | undefined {
    let best: (Turn & { readonly line: Line; readonly due: number }) | undefined;
    for (const [scenario, line] of this.#lines) {
      const { runs, wallSeconds, done } = ledger.scenarios.get(scenario)!;
      let seed = seedAt(this.#plan, line.place);
      while (seed !== undefined && done.has(seed)) seed = seedAt(this.#plan, (line.place += 1));
      const meanSeconds = runs === 0 ? FIRST_SECONDS : wallSeconds / runs;
      const isFirst = line.isEarly && line.place === 0;
      const due = isFirst ? 0 : (wallSeconds + (line.underWay + 1) * meanSeconds) / line.shares;
      if (seed !== undefined && due < (best?.due ?? Infinity)) best = { scenario, seed, line, due };
    }
    if (best === undefined) return undefined;
    best.line.place += 1;
    best.line.underWay += 1;
    return { scenario: best.scenario, seed: best.seed };
  }

  /** A run that was given out has ended, and is in the ledger. */
  ended({ scenario }: Pick<Turn, "scenario">): void {
    this.#lines.get(scenario)!.underWay -= 1;
  }
}
