/** A pool of workers that run seeds in parallel. */
import type { Job, Summary } from "./summary.ts";

export interface Workers {
  /** How many jobs may be under way at once; others wait. */
  readonly count: number;
  /** `done` is called once, also where the worker has died, which fails the job. */
  run(job: Job, done: (summary: Summary) => void): void;
  /** No more jobs come. */
  end(): void;
  /** Kills the workers. Running jobs get no callback. */
  stop(): void;
}
