/**
 * Shrinks a failure by running its program again. That is valid only if no state of an earlier run
 * decides the outcome, so a run that has failed must fail again, and one that has passed must pass.
 */
import type { DecisionLog } from "../sim/base/decisions/decision-log.ts";
import type { Schedule } from "../sim/base/decisions/schedule.ts";
import { type Attempt, smallest } from "../sim/frontends/proptest/shrinking.ts";
import {
  firstLineOf,
  hasSameEvents,
  isSameFailure,
  SimulationError,
  withoutIds,
  withRemark,
} from "./error.ts";
import type { Internals, SimulationOptions } from "./simulate.ts";
import { isSkip } from "./skips.ts";
import { type Source, sources } from "./unreached.ts";

/** Runs the program of a failure. */
export type Run = (options: SimulationOptions, internals: Internals) => Promise<unknown>;

const REMEDY =
  "Make mocks, caches and counters inside the simulated function, or reset them in setup. Start a service with load().";

export const OUTLIVED: string = `The same options gave a different run the second time, so state has outlived a run. ${REMEDY}`;
const DIFFERS = `The failure recurs, but the same options gave other events, so they may not reproduce it. ${REMEDY}`;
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

/** Mutable: a property's first failure, and a run that has passed, if possible before it. */
interface Controls {
  failed?: { readonly run: Run; readonly error: SimulationError };
  passed?: { readonly run: Run; readonly options: SimulationOptions };
}

const controls = new WeakMap<Source, Controls>();

export function noteOutcome(run: Run, options: SimulationOptions, error?: SimulationError): void {
  const source = Array.isArray(options.faults) ? sources.get(options.faults) : undefined;
  if (source === undefined) return;
  const own: Controls = controls.get(source) ?? {};
  controls.set(source, own);
  // Shrinking keeps the seed.
  if (own.failed?.error.options.seed !== options.seed) delete own.failed;
  if (error !== undefined) own.failed ??= { run, error };
  else if (own.failed === undefined || own.passed === undefined) own.passed = { run, options };
}

/** Returns the property's first failure in place of `last` if fast-check's shrinking is invalid. */
export async function trustedFailure(source: Source | undefined, last: unknown): Promise<unknown> {
  if (source === undefined) return last;
  const { failed, passed }: Controls = controls.get(source) ?? {};
  controls.delete(source);
  if (!(last instanceof SimulationError) || failed === undefined) return last;
  if (failed.error.options.seed !== last.options.seed) return last;
  if (passed === undefined) return failed.error.schedule.strikes.length > 0 ? failed.error : last;
  const isValid =
    (await repeats(failed.run, failed.error)) && !(await rerun(passed.run, passed.options));
  return isValid ? last : withRemark(failed.error, `${NOT_SHRUNK} ${OUTLIVED}`);
}

export async function shrunk(
  run: Run,
  error: SimulationError,
  runs: number,
): Promise<SimulationError> {
  const { coverage: _, ...options } = error.options;
  const kept = (remark: string): SimulationError => withRemark(error, `${NOT_SHRUNK} ${remark}`);
  const again = await rerun(run, error.options);
  if (again === undefined || !isSameFailure(error, again)) return kept(OUTLIVED);
  const hasNewIds = firstLineOf(again) !== firstLineOf(error);
  const problemOf = (failure: SimulationError): string =>
    hasNewIds ? withoutIds(firstLineOf(failure)) : firstLineOf(failure);
  let passing: Schedule | undefined;
  const attempt: Attempt = async (schedule, decisionLog) => {
    const failure = await rerun(run, { ...options, schedule }, decisionLog);
    if (failure === undefined) passing ??= schedule;
    return failure && problemOf(failure);
  };
  const schedule = await smallest(
    attempt,
    problemOf(error),
    error.schedule,
    runs,
    options.settings === "usual",
  );
  // A used mock can make every run fail, and the result would then pass with a new one.
  if (passing === undefined && schedule.strikes.length === 0 && error.schedule.strikes.length > 0)
    return kept(ALWAYS_FAILS);
  const hasChanged = passing && (await rerun(run, { ...options, schedule: passing }));
  if (hasChanged !== undefined || !(await repeats(run, error))) return kept(OUTLIVED);
  const least = await failureOf(run({ ...options, schedule }, {}));
  if (least === undefined) return kept(OUTLIVED);
  return hasSameEvents(error, again) ? least : withRemark(least, DIFFERS);
}
