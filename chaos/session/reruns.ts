/** The runs that follow a failure: without faults, with the same faults, and with fewer. */
import { needed } from "../../sim/frontends/shrink/ddmin.ts";
import type { Size } from "../cluster/cluster.ts";
import { replaying } from "../faults/draws.ts";
import { counted, headline } from "../report.ts";
import type { Result } from "../run.ts";
import type { Schedule } from "../schedule.ts";
import { beside, keepOutput, keepSchedule, replayAdvice } from "./files.ts";
import type { Runner } from "./runner.ts";

/** A failed run, with its schedule and the path of that schedule. */
export interface Finding {
  readonly result: Result;
  readonly schedule: Schedule;
  readonly path: string;
}

export const DEFAULT_REPEATS = 3;
/** Timing is real, so shrinking gives a smaller schedule so many runs to fail. */
const SHRINK_RUNS = 2;

export const replayOnce = (runner: Runner, name: string, schedule: Schedule): Promise<Result> =>
  runner.run(name, sizeOf(schedule), () => replaying(schedule.faults));

export const describeRepeats = (failures: number, count: number): string =>
  `The schedule failed in ${failures} of ${counted(count, "replay")}.`;

/** Runs the program on the finding's cluster without a fault. Returns whether it passes. */
export async function passesWithoutFaults(runner: Runner, finding: Finding): Promise<boolean> {
  const { terminal } = runner;
  const result = await replayOnce(runner, "without faults", { ...finding.schedule, faults: [] });
  const { failure } = result;
  if (result.wasUnused) terminal.say(headline("without faults", result) + runner.explain(result));
  else if (failure === undefined) terminal.say("A run without faults passed.");
  else {
    const isSame =
      failsAlike(result, finding.result) &&
      testsOf(finding.result).every((name) => testsOf(result).includes(name));
    const how = isSame ? "" : ", but in another way";
    const verdict = `The ${failure.step} also fails without faults${how}: it ${failure.problem}.`;
    terminal.say(verdict + runner.explain(result));
    keepOutput(runner, beside(finding.path, ".no-faults.log"), result);
  }
  return failure === undefined && !result.wasUnused;
}

/** Tells how often a schedule fails. */
export async function repeat(runner: Runner, schedule: Schedule, count: number): Promise<void> {
  let failures = 0;
  for (let i = 1; i <= count; i++) {
    const { failure, wasUnused } = await replayOnce(runner, `replay ${i}`, schedule);
    if (failure !== undefined && !wasUnused) failures += 1;
  }
  runner.terminal.say(describeRepeats(failures, count));
}

/** Looks for fewer faults with which the same step fails in the same way, and saves them. */
export async function shrink(runner: Runner, finding: Finding, path: string): Promise<void> {
  const { terminal, options } = runner;
  const { schedule } = finding;
  let smallest = finding.result;
  const faults = await needed(schedule.faults, async (candidates) => {
    for (const [index, fewer] of candidates.entries()) {
      for (let i = 0; i < SHRINK_RUNS && fewer.length > 0; i++) {
        const result = await replayOnce(runner, "shrinking", { ...schedule, faults: fewer });
        if (result.wasUnused || !failsAlike(result, finding.result)) continue;
        smallest = result;
        terminal.say(`It still fails with ${counted(fewer.length, "fault")}.`);
        return index;
      }
    }
    return -1;
  });
  const name = `shrunk to ${faults.length} of ${counted(schedule.faults.length, "fault")}`;
  const shrunk = { ...schedule, faults };
  terminal.say(`${headline(name, smallest)}${runner.explain(smallest)}\n`);
  keepOutput(runner, beside(path, ".output.log"), smallest);
  if (keepSchedule(runner, path, shrunk)) terminal.say(replayAdvice(options, path));
  await repeat(runner, shrunk, options.repeats ?? DEFAULT_REPEATS);
}

const sizeOf = ({ stores, members }: Size): Size => ({ stores, members });
const symptomOf = ({ failure }: Result): string => `${failure?.step} ${failure?.problem}`;
const testsOf = ({ failure }: Result): readonly string[] =>
  failure?.tests.map(({ name }) => name) ?? [];

/** Whether the same step has the same problem, with one of the tests that failed at `first`. */
function failsAlike(result: Result, first: Result): boolean {
  const [tests, wanted] = [testsOf(result), testsOf(first)];
  const hasTest = wanted.length === 0 || wanted.some((name) => tests.includes(name));
  return symptomOf(result) === symptomOf(first) && hasTest;
}
