/** Runs a program without faults, and then once for each fault at each of its requests. */
import { SEEDED_KINDS } from "../sim/base/decisions/explicit-schedule.ts";
import { type Schedule, WHOLE } from "../sim/base/decisions/schedule.ts";
import { everyFault, type Target } from "../sim/frontends/proptest/calls/choices.ts";
import { isWrite } from "../sim/frontends/proptest/calls/catalog.ts";
import {
  CALL_FAULT_NAMES,
  type CallFaultName,
  isCallFault,
} from "../sim/frontends/proptest/faults.ts";
import { createDecisionLog } from "../sim/base/decisions/decision-log.ts";
import { Coverage } from "./coverage.ts";
import { SimulationError, withRemark } from "./error.ts";
import { OUTLIVED, repeats as isRepeatable, rerun, type Run } from "./reruns.ts";
import { isSkip } from "./skips.ts";
import { asResult } from "./results.ts";
import { OPTION_NAMES, simulateOnce, type SimulationOptions } from "./simulate.ts";
import { refuseNullOptions, refuseUnknownOptions } from "./option-checks.ts";
import type { Simulation } from "../sim/frontends/proptest/first-process.ts";

/** As for `simulate`, but the defaults are one store, one member and the usual settings. */
export interface EachFaultOptions extends Omit<SimulationOptions, "faults" | "schedule"> {
  /** The kinds of fault to try. Default: `CALL_FAULT_NAMES`. */
  readonly faults?: readonly CallFaultName[] | undefined;
  /** The most runs with a fault. Default: 1,000. */
  readonly maxRuns?: number | undefined;
}

export interface EachFaultResult {
  /** The requests that the program's calls sent in the run without faults, before `heal`. */
  readonly requests: number;
  readonly runs: number;
  /**
   * The number of faults that `maxRuns` has left out, or whose request did not come again. 0 if
   * every fault was tried.
   */
  readonly untried: number;
  readonly coverage: Coverage;
}

const NO_FAULTS: Schedule = { ...WHOLE, drawn: [...SEEDED_KINDS, "knob"] };

/**
 * Runs `body` without faults, and then once for each single fault at each request of its calls.
 * Rejects with the `SimulationError` of the first run that fails. Warns if the default of `maxRuns`
 * leaves faults out.
 */
export async function simulateEachFault(
  body: (simulation: Simulation) => Promise<unknown>,
  options: EachFaultOptions = {},
): Promise<EachFaultResult> {
  refuseNullOptions("simulateEachFault()", options);
  refuseUnknownOptions("simulateEachFault()", options, [...OPTION_NAMES, "maxRuns"]);
  const { maxRuns: bound, ...given } = options;
  const maxRuns = bound ?? 1000;
  const { faults = CALL_FAULT_NAMES, coverage = new Coverage() } = given;
  if (!(maxRuns >= 0) || Math.floor(maxRuns) !== maxRuns)
    throw new TypeError(`maxRuns must be a whole number, not ${maxRuns}`);
  if (!Array.isArray(faults) || faults.length === 0 || !faults.every(isCallFault))
    throw new TypeError(`faults must list faults at calls, such as ${CALL_FAULT_NAMES.join(", ")}`);
  if (Reflect.get(given, "schedule") !== undefined)
    throw new TypeError("simulateEachFault() takes no schedule; pass it to simulate()");
  const { stores = 1, members = 1, settings = "usual" } = given;
  const common = { ...given, faults, coverage, stores, members, settings };
  const targets: Target[] = [];
  const log = createDecisionLog();
  const run: Run = (...again) => simulateOnce(body, ...again);
  const faultless = { ...common, schedule: NO_FAULTS };
  await run(faultless, { decisionLog: log, onTarget: (one) => targets.push(one) }).catch(
    (error: unknown) => rethrow(run, error),
  );
  const schedule = { ...WHOLE, drawn: SEEDED_KINDS, settings: log.settings };
  let [runs, untried, missed] = [0, 0, 0];
  for (const target of targets.sort((a, b) => orderOf(a) - orderOf(b))) {
    for (const fault of everyFault(target, faults)) {
      if (runs === maxRuns) {
        untried += 1;
        continue;
      }
      runs += 1;
      missed += 1;
      const onTarget = ({ client, site, number }: Target): void => {
        if (client === target.client && site === target.site && number === target.number)
          missed -= 1;
      };
      await run({ ...common, schedule: { ...schedule, strikes: [fault] } }, { onTarget }).catch(
        (error: unknown) => isSkip(error) || rethrow(run, error, faultless),
      );
    }
  }
  if (untried > 0 && bound === undefined)
    warn(`tried ${runs} of ${runs + untried} faults; set maxRuns`);
  if (missed > 0) warn(`did not reach the requests of ${missed} faults. ${OUTLIVED}`);
  return asResult({ requests: targets.length, runs, untried: untried + missed, coverage });
}

const warn = (text: string): void =>
  process.emitWarning(`simulateEachFault() ${text}`, { code: "RUTILE_UNTRIED_FAULTS" });

/** Adds a remark unless the failure repeats, and the run that has `passed` does so again. */
async function rethrow(run: Run, error: unknown, passed?: SimulationOptions): Promise<never> {
  if (!(error instanceof SimulationError)) throw error;
  const isValid = (await isRepeatable(run, error)) && !(passed && (await rerun(run, passed)));
  throw isValid ? error : withRemark(error, `This failure may not be real. ${OUTLIVED}`);
}

/** The first writes of each source come first, and repeated polls last. */
const orderOf = ({ request, rank, repeats }: Target): number =>
  rank * (1 + repeats) * (isWrite(request) ? 1 : 4);
