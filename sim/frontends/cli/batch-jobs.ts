/** The runs of a batch. */
import type { Seeds } from "../campaign/plan.ts";
import { wholeRun } from "../../base/decisions/schedule.ts";
import type { Job } from "../batch/summary.ts";

/** Every scenario on every seed. */
export interface Batch extends Seeds {
  readonly scenarios: readonly string[];
  readonly jobs: number;
  /** Where all results go. */
  readonly json: string | undefined;
  readonly byReference: boolean;
  /** Abstract states are counted. */
  readonly novelty: boolean;
}

/** Seed by seed over all scenarios, so that an interrupted batch has run some of each. */
export function jobsOf({ first, last, scenarios, byReference, novelty }: Batch): readonly Job[] {
  const schedule = wholeRun(byReference);
  const jobs: Job[] = [];
  for (let seed = first; seed <= last; seed++) {
    for (const scenario of scenarios)
      jobs.push({ scenario, seed: String(seed), schedule, novelty });
  }
  return jobs;
}
