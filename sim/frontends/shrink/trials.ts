/** Runs candidates on several workers, and says which is the first that still fails. */
import type { Workers } from "../batch/workers.ts";
import type { Schedule } from "../../base/decisions/schedule.ts";
import { signatureOf } from "./signature.ts";

/** What is being shrunk. */
export interface Subject {
  readonly scenario: string;
  readonly seed: string;
  readonly signature: string;
  /** Runs that may still be made. */
  readonly budget: number;
}

/** Told how many runs were made, and the schedule of the last one where that has failed. */
export type OnRun = (runs: number, failing: Schedule | undefined) => void;

/** Mutable: counts runs, and knows what it has tried. */
export class Trials {
  readonly #workers: Workers;
  readonly #subject: Subject;
  readonly #onRun: OnRun;
  readonly #known = new Map<string, boolean>();
  /** Where the run of a candidate is broken off: it does not fail in that way any more. */
  untilUs: number | undefined;
  runs = 0;
  #isStopped = false;
  #end: () => void = () => undefined;
  readonly #ended: Promise<undefined>;

  constructor(workers: Workers, subject: Subject, onRun: OnRun) {
    this.#workers = workers;
    this.#subject = subject;
    this.#onRun = onRun;
    this.#ended = new Promise((resolve) => (this.#end = () => resolve(undefined)));
  }

  get isSpent(): boolean {
    return this.#isStopped || this.runs >= this.#subject.budget;
  }

  /** From now on nothing fails, as if the runs were used up: what is under way does not count. */
  stop(): void {
    this.#isStopped = true;
    this.#end();
  }

  /**
   * The first candidate that fails, by its place; -1 where none does, or the budget is spent. The
   * answer does not depend on the number of workers, nor on how fast they are.
   */
  async firstFailing(candidates: readonly Schedule[]): Promise<number> {
    const verdicts: (Promise<boolean> | undefined)[] = [];
    let begun = 0;
    for (let at = 0; at < candidates.length; at++) {
      if (this.isSpent) return -1;
      for (; begun < Math.min(candidates.length, at + this.#workers.count); begun++) {
        verdicts[begun] = this.#fails(candidates[begun] as Schedule);
      }
      const candidate = candidates[at] as Schedule;
      const known = this.#known.has(keyOf(candidate));
      const fails = await Promise.race([verdicts[at], this.#ended]);
      if (fails === undefined) return -1;
      this.#known.set(keyOf(candidate), fails);
      if (!known) {
        this.runs += 1;
        this.#onRun(this.runs, fails ? candidate : undefined);
      }
      if (fails) return at;
    }
    return -1;
  }

  #fails(schedule: Schedule): Promise<boolean> {
    const known = this.#known.get(keyOf(schedule));
    if (known !== undefined) return Promise.resolve(known);
    const { scenario, seed, signature } = this.#subject;
    const job = { scenario, seed, schedule, untilUs: this.untilUs };
    return new Promise((resolve) =>
      this.#workers.run(job, (summary) =>
        resolve(!summary.passed && signatureOf(summary) === signature),
      ),
    );
  }
}

const keyOf = (schedule: Schedule): string => JSON.stringify(schedule);
