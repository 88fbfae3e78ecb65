/**
 * What a campaign has done, counted: the lines of its journal, or of several, added up. Runs
 * themselves are forgotten, but for their names, their traces and the shortest failures.
 */
import { repeatsOne } from "../batch/determinism.ts";
import { NOT_DETERMINISTIC } from "../batch/summary.ts";
import { addFailure, type FailedRun, type FailureGroup } from "./failures.ts";
import type { Again, Line, Run } from "./journal.ts";
import { STALLED } from "../batch/tally.ts";

export interface ScenarioTotals {
  runs: number;
  failed: number;
  excused: number;
  stalled: number;
  events: number;
  operations: number;
  virtualSeconds: number;
  wallSeconds: number;
  /** By seed, the trace of its run. */
  readonly done: Map<number, string>;
}

/** Mutable. */
export class Ledger {
  readonly scenarios: ReadonlyMap<string, ScenarioTotals>;
  readonly failures: Map<string, FailureGroup> = new Map();
  /** What all runs have met. */
  readonly sum: Map<string, number> = new Map();
  /** Runs to be repeated yet, by their names. */
  readonly toRepeat: Map<string, Run> = new Map();
  readonly #repeatedNames: Set<string> = new Set();
  repeated = 0;
  differing = 0;
  /** When the last line was written: the time that the campaign has had. */
  spentSeconds = 0;
  readonly #names: string[] = [];
  /** The number of each name that the journal has. */
  readonly numbers: Map<string, number> = new Map();

  constructor(scenarios: readonly string[]) {
    this.scenarios = new Map(scenarios.map((name) => [name, emptyTotals()]));
  }

  /**
   * Names of another journal begin from 0 again. Its time is its own; of several, which went side
   * by side, the longest counts.
   */
  beginJournal(): void {
    this.#names.length = 0;
    this.numbers.clear();
  }

  /** Counts a line; says what is wrong with it where it cannot follow those before it. */
  add(line: Line): string | undefined {
    switch (line.type) {
      case "name":
        this.numbers.set(line.name, this.#names.length);
        this.#names.push(line.name);
        return undefined;
      case "run":
        return this.#addRun(line);
      case "again":
        return this.#addAgain(line);
      default:
        return "a duplicate header";
    }
  }

  #addRun(run: Run): string | undefined {
    const totals = this.scenarios.get(run.scenario);
    if (totals === undefined) return `scenario "${run.scenario}" is not of this campaign`;
    const { counts } = run;
    for (let i = 0; i < counts.length; i += 2) {
      if (counts[i + 1] === undefined || this.#names[counts[i] as number] === undefined) {
        return `it refers to the undefined name ${counts[i]}`;
      }
    }
    this.spentSeconds = Math.max(this.spentSeconds, run.at);
    const known = totals.done.get(run.seed);
    if (known !== undefined) {
      // Another campaign has had the same seed: it counts once, and must have been the same.
      if (known !== run.trace) {
        const traces = [known, run.trace].map((trace) => (trace === "" ? "none" : trace));
        this.#differ(run, `traces ${traces.join(" and ")} in two campaigns`);
      }
      return undefined;
    }
    totals.done.set(run.seed, run.trace);
    totals.runs += 1;
    totals.excused += run.excused ? 1 : 0;
    totals.events += run.events;
    totals.operations += run.operations;
    totals.virtualSeconds += run.virtualSeconds;
    totals.wallSeconds += run.wallSeconds;
    for (let i = 0; i < counts.length; i += 2) {
      const name = this.#names[counts[i] as number] as string;
      this.sum.set(name, (this.sum.get(name) ?? 0) + (counts[i + 1] as number));
      if (name === STALLED) totals.stalled += 1;
    }
    if (run.failure !== undefined) {
      totals.failed += 1;
      addFailure(this.failures, run, run.failure);
    }
    if (repeatsOne(run.scenario, String(run.seed)) && run.trace !== "") {
      this.toRepeat.set(nameOf(run), run);
    }
    return undefined;
  }

  #addAgain(again: Again): string | undefined {
    const { scenario, seed, at, difference } = again;
    const totals = this.scenarios.get(scenario);
    if (totals?.done.has(seed) !== true) return `${scenario}, seed ${seed}, was not run before`;
    this.spentSeconds = Math.max(this.spentSeconds, at);
    const run = this.toRepeat.get(nameOf(again));
    // Another campaign has repeated it, too.
    if (this.#repeatedNames.has(nameOf(again))) return undefined;
    this.#repeatedNames.add(nameOf(again));
    this.toRepeat.delete(nameOf(again));
    this.repeated += 1;
    // The journal of another release may have repeated a run that this one would not.
    if (difference !== "")
      this.#differ(run ?? { ...again, events: 0, virtualSeconds: 0 }, difference);
    return undefined;
  }

  #differ(run: FailedRun, text: string): void {
    this.differing += 1;
    addFailure(this.failures, run, { check: NOT_DETERMINISTIC, text });
  }

  get runs(): number {
    return this.total(({ runs }) => runs);
  }

  /** Runs with a violation, and runs that went otherwise when they were repeated. */
  get failed(): number {
    return this.total(({ failed }) => failed) + this.differing;
  }

  total(figure: (totals: ScenarioTotals) => number): number {
    let sum = 0;
    for (const totals of this.scenarios.values()) sum += figure(totals);
    return sum;
  }
}

export const nameOf = ({ scenario, seed }: Pick<Run, "scenario" | "seed">): string =>
  `${scenario}/${seed}`;

const emptyTotals = (): ScenarioTotals => ({
  runs: 0,
  failed: 0,
  excused: 0,
  stalled: 0,
  events: 0,
  operations: 0,
  virtualSeconds: 0,
  wallSeconds: 0,
  done: new Map(),
});
