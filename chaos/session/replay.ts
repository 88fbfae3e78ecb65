/** Applies a saved schedule several times, and tells how often it fails. */
import { describeProtections, type Protection } from "../cluster/protections.ts";
import { RunFailure } from "../failure.ts";
import { headline } from "../report.ts";
import type { Result } from "../run.ts";
import type { Schedule } from "../schedule.ts";
import { NO_FAULT_ADVICE, noRequestAdvice } from "./advice.ts";
import { beside, keepOutput } from "./files.ts";
import { FAILED, PASSED } from "./options.ts";
import * as reruns from "./reruns.ts";
import type { Runner } from "./runner.ts";

/** Returns the command's status. */
export async function replay(runner: Runner, schedule: Schedule, path: string): Promise<number> {
  const { options, terminal } = runner;
  const { repeats = reruns.DEFAULT_REPEATS, shrink, out, verbose } = options;
  let firstFailed: Result | undefined;
  let failures = 0;
  let withFaults = 0;
  const protections = new Set<Protection>();
  for (let i = 1; i <= repeats; i++) {
    const result = await reruns.replayOnce(runner, `replay ${i}`, schedule);
    const isFirstFailure = result.failure !== undefined && firstFailed === undefined;
    const details = isFirstFailure || result.wasUnused || verbose ? runner.explain(result) : "";
    terminal.say(headline(`replay ${i}`, result) + details + (details && "\n"));
    // The output of the run that saved the schedule stays, as that failure may be rare.
    if (isFirstFailure) keepOutput(runner, beside(out ?? path, ".replay.log"), result);
    if (result.wasUnused) throw new RunFailure(noRequestAdvice(options, result));
    for (const protection of result.protections) protections.add(protection);
    if (result.faults.length > 0) withFaults += 1;
    if (result.failure === undefined) continue;
    runner.hasFailed = true;
    firstFailed ??= result;
    failures += 1;
  }
  if (failures === 0 && withFaults === 0) throw new RunFailure(NO_FAULT_ADVICE);
  for (const line of describeProtections(protections)) terminal.say(line);
  terminal.say(reruns.describeRepeats(failures, repeats));
  if (firstFailed === undefined) return PASSED;
  const finding = { result: firstFailed, schedule, path: out ?? path };
  if (firstFailed.faults.length === 0)
    terminal.say(`The ${firstFailed.failure!.step} fails without faults.`);
  else if (shrink && (await reruns.passesWithoutFaults(runner, finding)))
    await reruns.shrink(runner, finding, out ?? beside(path, ".shrunk.json"));
  return FAILED;
}
