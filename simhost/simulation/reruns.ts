/**
 * Shrinks a failure by running its program again. That is valid only if no state outlives a run, so
 * one run that has failed and one that has passed must both repeat.
 */
import type { DecisionLog } from "../../sim/base/decisions/decision-log.ts";
import type { Schedule } from "../../sim/base/decisions/schedule.ts";
import { type Attempt, smallest } from "../../sim/frontends/simulation/shrinking.ts";
import { isSameFailure, SimulationError, withRemark } from "./error.ts";
import type { Internals, SimulationOptions } from "./simulate.ts";
import { isSkip } from "./skips.ts";

/** Runs the program of a failure. */
export type Run = (options: SimulationOptions, internals: Internals) => Promise<unknown>;

const REMEDY =
  "Make mocks, caches and counters inside the simulated function, or reset them in setup.";

export const OUTLIVED: string = `The same options gave a different run the second time, so state has outlived a run. ${REMEDY}`;
const NOT_SHRUNK = "This is the original report, which is not shrunk.";
const ALWAYS_FAILS = `Every rerun has failed, whatever its faults. Either the bug needs none (try faults: []), or state has outlived the run. ${REMEDY}`;

async function failureOf(running: Promise<unknown>): Promise<SimulationError | undefined> {
  try {
    await running;
  } catch (error) {
    if (error instanceof SimulationError) return error;
    if (!isSkip(error)) throw error;
  }
  return undefined;
}

/** Writes no report and no timeline, and counts no coverage. */
export const rerun = (
  run: Run,
  options: SimulationOptions,
  decisionLog?: DecisionLog,
): Promise<SimulationError | undefined> =>
  failureOf(
    run({ ...options, html: undefined, coverage: undefined }, { decisionLog, needsReport: false }),
  );

export const repeats = async (run: Run, error: SimulationError): Promise<boolean> =>
  isSameFailure(error, await rerun(run, error.options));

export async function shrunk(
  run: Run,
  error: SimulationError,
  runs: number,
): Promise<SimulationError> {
  const { coverage: _, ...options } = error.options;
  const kept = (remark: string): SimulationError => withRemark(error, `${NOT_SHRUNK} ${remark}`);
  if (!(await repeats(run, error))) return kept(OUTLIVED);
  let passing: Schedule | undefined;
  const attempt: Attempt = async (schedule, decisionLog) => {
    const failure = await rerun(run, { ...options, schedule }, decisionLog);
    if (failure === undefined) passing ??= schedule;
    return failure?.message;
  };
  const schedule = await smallest(
    attempt,
    error.message,
    error.schedule,
    runs,
    options.settings === "usual",
  );
  // A used mock can make every run fail, and the result would then pass with a new one.
  if (passing === undefined && schedule.strikes.length === 0)
    return error.schedule.strikes.length === 0 ? error : kept(ALWAYS_FAILS);
  const hasChanged = passing && (await rerun(run, { ...options, schedule: passing }));
  if (hasChanged !== undefined || !(await repeats(run, error))) return kept(OUTLIVED);
  return (await failureOf(run({ ...options, schedule }, {}))) ?? error;
}
