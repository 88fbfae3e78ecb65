/**
 * Hunts mutants or written bugs all at once, and gives each its class
 * (test/tools/mutation/README.md).
 */
import type { Hunter } from "./command.ts";
import { type Search, search } from "./search.ts";
import type { Failure, Measurement, Run, Task } from "./worker.ts";

export const CLASSES = ["caught", "unnoticed", "never decided"] as const;

export interface Result {
  readonly class: (typeof CLASSES)[number];
  /** The run that has caught it, or the first that it has changed. */
  readonly run?: Run;
  /** How much of the budget was spent by then. */
  readonly seconds?: number;
  readonly failure?: Failure;
}

export type Measure = (task: Task, limitSeconds: number) => Promise<Measurement>;

/** The longest runs need half a minute. */
const RUN_SECONDS = 120;
/** A run hangs if it takes this many times as long as without mutants, and these seconds. */
const HANG_FACTOR = 10;
const HANG_SECONDS = 10;
/** A run that several mutants have changed is given up earlier, since that only divides them. */
const GROUP_FACTOR = 3;

export class Survey implements Hunter {
  /** The results, by index in the sample. */
  readonly results: Result[];
  /** The runs that fail without a mutant, and do not count. */
  readonly falseAlarms: (Run & Failure)[] = [];
  /** The CPU time of one run for each seed, as a user would make it. */
  spentSeconds = 0;
  /** With the runs that find which mutant has caused a failure. */
  totalSeconds = 0;
  seeds = 0;
  readonly #passed = new Set<number>();
  readonly #measure: Measure;
  readonly #onCatch: (mutant: number) => void;

  constructor(count: number, measure: Measure, onCatch: (mutant: number) => void) {
    this.results = Array.from({ length: count }, () => ({ class: "never decided" }));
    [this.#measure, this.#onCatch] = [measure, onCatch];
  }

  get isOver(): boolean {
    return this.results.every((result) => result.class === "caught");
  }

  async visit(run: Run): Promise<number> {
    const left = [...this.results.keys()].filter((i) => this.results[i]!.class !== "caught");
    const all = await this.#run({ ...run, on: left }, HANG_SECONDS);
    const usual =
      all.failure === undefined ? all : await this.#run({ ...run, on: [] }, RUN_SECONDS);
    this.spentSeconds += usual.cpuSeconds;
    this.seeds += 1;
    if (usual.failure !== undefined) this.falseAlarms.push({ ...run, ...usual.failure });
    else if (all.failure !== undefined) {
      // With any other mutant, the run would be the same.
      const acting = left.filter((i) => usual.hits[i]! > 0);
      const isConclusive = all.failure.check !== "timeout";
      await search(acting, this.#searchIn(run, usual), isConclusive ? all : undefined);
    }
    return usual.cpuSeconds;
  }

  #searchIn(run: Run, usual: Measurement): Search {
    const { results } = this;
    const limitSeconds = Math.max(HANG_SECONDS, HANG_FACTOR * usual.cpuSeconds);
    const groupSeconds = 1 + GROUP_FACTOR * usual.cpuSeconds;
    return {
      run: (on) => this.#run({ ...run, on, usual: usual.hits, groupSeconds }, limitSeconds),
      hasPassed: (mutant) => this.#passed.has(mutant),
      failed: (mutant, failure) => {
        if (results[mutant]!.class === "caught") return;
        const found = { run, failure, seconds: this.spentSeconds };
        results[mutant] = { class: failure.isOfSimulator ? "unnoticed" : "caught", ...found };
        if (!failure.isOfSimulator) this.#onCatch(mutant);
      },
    };
  }

  async #run(task: Task, limitSeconds: number): Promise<Measurement> {
    const measured = await this.#measure(task, limitSeconds);
    this.totalSeconds += measured.cpuSeconds;
    if (measured.failure !== undefined) return measured;
    for (const mutant of measured.changed) this.#passed.add(mutant);
    const run = { scenario: task.scenario, seed: task.seed };
    for (const mutant of measured.decided) {
      if (this.results[mutant]!.class === "never decided")
        this.results[mutant] = { class: "unnoticed", run, seconds: this.spentSeconds };
    }
    return measured;
  }
}
