/** `sim shrink`: a failing run is cut down to few decisions, on several workers. */
import { DEFAULT_OPTIONS } from "../../build.ts";
import { scheduleText } from "../../runs/schedule-text/write.ts";
import type { ScheduleFile } from "../../runs/schedule-file.ts";
import {
  SEEDED_KINDS,
  explicitSchedule,
  withLoggedChoices,
  describeKind,
} from "../../base/decisions/explicit-schedule.ts";
import type { Schedule } from "../../base/decisions/schedule.ts";
import { type DecisionLog, createDecisionLog } from "../../base/decisions/decision-log.ts";
import { type RunResult, runSeed } from "../../run.ts";
import { byName, type Scenario } from "../../runs/scenario.ts";
import { shrink, sizeOf } from "../shrink/shrink.ts";
import { type Failure, signatureOf } from "../shrink/signature.ts";
import { Trials } from "../shrink/trials.ts";
import { shellWord } from "./shell.ts";
import { type Host, refuse } from "../batch/host.ts";
import { clearLine, drawBar, isLineDue } from "../batch/progress.ts";
import { runOf, type Subject, tellSchedule } from "./schedules.ts";
import { formatNumber } from "../batch/table.ts";
import { runsText } from "../campaign/duration.ts";
import { counted, displayName } from "../../base/labels.ts";
import type { Violation } from "../../kernel/violation.ts";
import { kindNote } from "../../checkers/check-kinds.ts";

/** How much longer than the failure took a candidate may run, where the failure came early. */
const PATIENCE_US = 3_000_000;

export interface Shrinking extends Subject {
  readonly jobs: number;
  /** Most runs that it may take. */
  readonly runs: number;
  /** Where the schedule goes. */
  readonly out: string;
}

/** A run that fails: what is to be shrunk. */
interface Failed {
  readonly scenario: Scenario;
  readonly seed: string;
  readonly violation: Violation;
  /** The schedule as it was given, and with its decisions made explicit. */
  readonly whole: Schedule;
  readonly explicit: Schedule;
}

export function runShrink(
  command: Shrinking,
  scenarios: readonly Scenario[],
  host: Host,
): Promise<number> {
  const stop = host.showActivity?.("shrinking");
  return shrinkAndReport(command, scenarios, host).finally(stop);
}

async function shrinkAndReport(
  command: Shrinking,
  scenarios: readonly Scenario[],
  host: Host,
): Promise<number> {
  const failed = await runFirst(command, scenarios, host);
  if (failed === undefined) return 2;
  const { out } = command;
  const { violation, whole, explicit } = failed;
  const write = (schedule: Schedule, failure: Failure): string | undefined =>
    host.writeFile(out, scheduleText(fileOf(failed, schedule, failure)));
  const problem = write(whole, violation);
  if (problem !== undefined) return refuse(host, `cannot write ${out}: ${problem}`, 1);
  host.write(`${out} keeps the smallest schedule so far; Ctrl-C ends the search\n`);
  const startMs = host.elapsedMs();
  const { best, trials } = await search(failed, command, host, (schedule) => {
    write(schedule, violation);
  });
  const decisionLog = createDecisionLog();
  const { violation: last = violation } = await run(failed, host, best, decisionLog);
  const schedule = withLoggedChoices(best, decisionLog);
  write(schedule, last);
  host.write(`\n${tellSchedule(fileOf(failed, schedule, last))}\n`);
  const wall = ((host.elapsedMs() - startMs) / 1000).toFixed(1);
  host.write(
    `from ${formatNumber(explicit.strikes.length + explicit.operations.length)} faults and operations, ` +
      `and all messages, to ${counted(sizeOf(schedule), "decision")} in ${runsText(trials.runs)}, ${wall}s\n`,
  );
  const kinds = schedule.drawn.filter((name) => describeKind(name) !== undefined);
  if (kinds.length > 0) host.write(`still drawn from the seed: ${kinds.join(", ")}\n`);
  if (trials.isSpent) host.write("stopped early: a smaller schedule may exist\n");
  host.write(`schedule: ${out}\nreplay: npm run sim -- replay ${shellWord(out)}\n`);
  if (trials.isSpent) host.write(`resume: npm run sim -- shrink ${shellWord(out)}\n`);
  return 0;
}

/** Runs what was asked for; undefined where there is nothing to shrink, which is then told. */
async function runFirst(
  command: Shrinking,
  scenarios: readonly Scenario[],
  host: Host,
): Promise<Failed | undefined> {
  const given = runOf(command, scenarios, host);
  if (given === undefined) return undefined;
  const { seed, schedule: whole } = given;
  const scenario = byName(scenarios, given.scenario);
  const decisionLog = createDecisionLog();
  const { violation } = await run({ scenario, seed }, host, whole, decisionLog);
  const name = `${scenario.name}, seed ${seed}`;
  if (violation === undefined) {
    host.writeError(`sim: ${name}, does not fail: there is nothing to shrink\n`);
    return undefined;
  }
  const problem = `${violation.text.split("\n")[0]}${kindNote(violation.check)}`;
  host.write(`${name}: ${displayName(violation.check)}: ${problem}\n`);
  const explicit =
    command.file === undefined
      ? explicitSchedule(decisionLog, violation.timeUs, whole)
      : withLoggedChoices(whole, decisionLog);
  return { scenario, seed, violation, whole, explicit };
}

const run = (
  { scenario, seed }: Pick<Failed, "scenario" | "seed">,
  { drain }: Host,
  schedule: Schedule,
  decisionLog: DecisionLog,
): Promise<RunResult> =>
  runSeed(scenario, seed, drain, { ...DEFAULT_OPTIONS, schedule, decisionLog });

const fileOf = (
  { scenario, seed }: Failed,
  schedule: Schedule,
  { check, text }: Failure,
): ScheduleFile => ({ scenario: scenario.name, seed, check, text, schedule });

/** Gives the smallest schedule that it finds; `keep` is told of each that is no larger than all. */
async function search(
  failed: Failed,
  { jobs, runs: budget }: Shrinking,
  host: Host,
  keep: (schedule: Schedule) => void,
): Promise<{ readonly best: Schedule; readonly trials: Trials }> {
  const { scenario, seed, violation } = failed;
  const workers = host.startWorkers(jobs);
  const bar = barOf(host, budget);
  let least = Infinity;
  const subject = { scenario: scenario.name, seed, signature: signatureOf(violation), budget };
  const trials = new Trials(workers, subject, (runs, failing) => {
    bar.runs(runs);
    if (failing === undefined || sizeOf(failing) > least) return;
    least = sizeOf(failing);
    keep(failing);
  });
  host.campaigns.onInterrupt(() => trials.stop());
  const isEarly = violation.timeUs < scenario.safetyMs * 1000;
  if (isEarly) trials.untilUs = violation.timeUs + PATIENCE_US;
  const take = async (
    schedule: Schedule,
    wanted: (lane: string) => boolean,
  ): Promise<DecisionLog> => {
    const decisionLog = createDecisionLog(wanted);
    await run(failed, host, schedule, decisionLog);
    return decisionLog;
  };
  const start = await startingPoint(trials, failed);
  const best = await shrink({ trials, take, onStep: bar.step }, start);
  workers.stop();
  clearLine(host);
  return { best, trials };
}

/**
 * The most explicit schedule that fails in the same way. Simultaneous events may change order.
 */
async function startingPoint(trials: Trials, { explicit, whole }: Failed): Promise<Schedule> {
  const candidates = [
    explicit,
    { ...explicit, strikes: [], drawn: [...SEEDED_KINDS, "fault"] },
    { ...explicit, operations: [], drawn: [...SEEDED_KINDS, "operation"] },
  ];
  return candidates[await trials.firstFailing(candidates)] ?? whole;
}

interface Bar {
  readonly step: (name: string, schedule: Schedule) => void;
  readonly runs: (runs: number) => void;
}

/** Shows how many of the runs that it may take are made, and what they are for. */
function barOf(host: Host, total: number): Bar {
  let size = 0;
  let trying = "the recorded schedule";
  let made = 0;
  const draw = (isDue: boolean): void => {
    const left = size === 0 ? "" : `${counted(size, "decision")}; `;
    const text = `${formatNumber(made)}/${formatNumber(total)} runs, ${left}trying ${trying}`;
    if (host.isTerminal) drawBar(host, made, total, text);
    else if (isDue) host.write(`${text}\n`);
  };
  return {
    step(name, schedule) {
      const isSmaller = sizeOf(schedule) !== size;
      size = sizeOf(schedule);
      trying = name;
      draw(isSmaller);
    },
    runs(runs) {
      made = runs;
      draw(isLineDue(made, total));
    },
  };
}
