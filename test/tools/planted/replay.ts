/** Runs in the engine that has the bug: plays a schedule, or shrinks the failure of one. */
import { setImmediate as drain } from "node:timers/promises";
import { NAMED_SCENARIOS } from "../../../scenarios/index.ts";
import { lostJob, summaryOf } from "../../../sim/frontends/batch/summary.ts";
import type { Workers } from "../../../sim/frontends/batch/workers.ts";
import { DEFAULT_OPTIONS, type Options } from "../../../sim/build.ts";
import { INTERNAL_CHECKS } from "../../../sim/checkers/internal-checks.ts";
import { createDecisionLog, type DecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { explicitSchedule } from "../../../sim/base/decisions/explicit-schedule.ts";
import type { Schedule } from "../../../sim/base/decisions/schedule.ts";
import { type RunResult, runSeed } from "../../../sim/run.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import type { ScheduleFile } from "../../../sim/runs/schedule-file.ts";
import { shrink } from "../../../sim/frontends/shrink/shrink.ts";
import { signatureOf } from "../../../sim/frontends/shrink/signature.ts";
import { Trials } from "../../../sim/frontends/shrink/trials.ts";
import { PATIENCE_US, untilUsOf } from "../../rig/sim/playing.ts";
import { answer } from "./child.ts";

export interface Replay {
  /** The bug to switch on. */
  readonly id: string;
  /** If it names a check, the other internal checks are off: they often fail earlier. */
  readonly file: ScheduleFile;
  /** The most runs for shrinking the failure of a whole run. */
  readonly shrinkRuns?: number;
}

export interface Replayed {
  /** With the check that it violates; that is empty if it passes. */
  readonly file: ScheduleFile;
  readonly cpuSeconds: number;
}

function run(file: ScheduleFile, options: Partial<Options> = {}): Promise<RunResult> {
  const { scenario, seed, schedule, check } = file;
  const ignoredChecks = check === "" ? [] : INTERNAL_CHECKS.filter((one) => one !== check);
  const all = { ...DEFAULT_OPTIONS, schedule, ignoredChecks, ...options };
  return runSeed(byName(NAMED_SCENARIOS, scenario), seed, drain, all);
}

async function shrunk(file: ScheduleFile, budget: number): Promise<Schedule> {
  const decisionLog = createDecisionLog();
  const { violation } = await run(file, { decisionLog });
  if (violation === undefined) return file.schedule;
  const workers: Workers = {
    count: 1,
    run(job, done) {
      void run({ ...file, schedule: job.schedule! }, { untilUs: job.untilUs }).then(
        (result) => done(summaryOf(job, result, 0)),
        (error: unknown) => done(lostJob(job, String(error))),
      );
    },
    end: () => undefined,
    stop: () => undefined,
  };
  const subject = { ...file, signature: signatureOf(violation), budget };
  const trials = new Trials(workers, subject, () => undefined);
  if (violation.timeUs < byName(NAMED_SCENARIOS, file.scenario).safetyMs * 1000)
    trials.untilUs = violation.timeUs + PATIENCE_US;
  const explicit = explicitSchedule(decisionLog, violation.timeUs, file.schedule);
  if ((await trials.firstFailing([explicit])) !== 0) return file.schedule;
  const take = async (
    schedule: Schedule,
    wanted: (lane: string) => boolean,
  ): Promise<DecisionLog> => {
    const log = createDecisionLog(wanted);
    await run({ ...file, schedule }, { decisionLog: log });
    return log;
  };
  return shrink({ trials, take, onStep: () => undefined }, explicit);
}

async function outcomeOf({ file, shrinkRuns }: Replay): Promise<ScheduleFile> {
  const schedule = shrinkRuns === undefined ? file.schedule : await shrunk(file, shrinkRuns);
  const { violation } = await run({ ...file, schedule }, { untilUs: untilUsOf(file) });
  const { check = "", text = "" } = violation ?? {};
  // A replay is not type-checked: an edit that uses a renamed identifier must not count as caught.
  if (/\S+ is not (defined|a function)/.test(text)) throw new Error(`outdated edit: ${text}`);
  return {
    ...file,
    schedule,
    check,
    text,
    ...(violation && { failedUs: Math.ceil(violation.timeUs) }),
  };
}

answer(async (task: Replay): Promise<Replayed> => {
  const before = process.cpuUsage();
  // An error of the simulator catches no bug.
  const file = await outcomeOf(task).catch((error: unknown) => ({
    ...task.file,
    check: "",
    text: String(error),
  }));
  const { user, system } = process.cpuUsage(before);
  return { file, cpuSeconds: (user + system) / 1e6 };
});
