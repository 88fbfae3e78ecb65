/** Hunts all mutants of a sample at once, and gives each its class (test/mutation/README.md). */
import type { Hunter } from "./command.ts";
import { search } from "./search.ts";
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
export const RUN_SECONDS = 120;
/** A run hangs if it takes this many times as long as without mutants, and these seconds. */
const HANG_FACTOR = 10;
const HANG_SECONDS = 10;

export class Survey implements Hunter {
  /** By index in the sample. */
  readonly results: Result[];
  /** The runs that fail without a mutant, and do not count. */
  readonly falseAlarms: (Run & Failure)[] = [];
  spentSeconds = 0;
  seeds = 0;
  readonly #budgetSeconds: number;
  readonly #measure: Measure;
  readonly #onCatch: (mutant: number) => void;

  constructor(count: number, seconds: number, measure: Measure, onCatch: (mutant: number) => void) {
    this.results = Array.from({ length: count }, () => ({ class: "never decided" }));
    [this.#budgetSeconds, this.#measure, this.#onCatch] = [seconds, measure, onCatch];
  }

  get isOver(): boolean {
    return this.results.every((result) => result.class === "caught");
  }

  async visit(run: Run): Promise<number> {
    const { results } = this;
    const usual = await this.#measure({ ...run, on: [] }, RUN_SECONDS);
    this.spentSeconds += usual.cpuSeconds;
    this.seeds += 1;
    if (usual.failure !== undefined) {
      this.falseAlarms.push({ ...run, ...usual.failure });
      return usual.cpuSeconds;
    }
    const limitSeconds = Math.max(HANG_SECONDS, HANG_FACTOR * usual.cpuSeconds);
    // With any other mutant, the run would be the same.
    const mutants = [...results.keys()].filter(
      (i) => results[i]!.class !== "caught" && usual.hits[i]! > 0,
    );
    await search(mutants, {
      run: async (on) => {
        if (this.spentSeconds >= this.#budgetSeconds) return undefined;
        const measured = await this.#measure({ ...run, on, usual: usual.hits }, limitSeconds);
        this.spentSeconds += measured.cpuSeconds;
        for (const mutant of measured.decided) {
          if (results[mutant]!.class === "never decided")
            results[mutant] = { class: "unnoticed", run, seconds: this.spentSeconds };
        }
        return measured;
      },
      failed: (mutant, failure) => {
        if (results[mutant]!.class === "caught") return;
        const found = { run, failure, seconds: this.spentSeconds };
        results[mutant] = { class: failure.isOfSimulator ? "unnoticed" : "caught", ...found };
        if (!failure.isOfSimulator) this.#onCatch(mutant);
      },
    });
    return usual.cpuSeconds;
  }
}
