/** Many runs on worker processes: progress, a summary table, and a file for machines. */
import { wholeRun } from "../../base/decisions/schedule.ts";
import { type Host, refuse } from "../batch/host.ts";
import { type Job, replayCommand, type Summary } from "../batch/summary.ts";
import {
  coverageJson,
  coverageText,
  skipsText,
  coverageCountsOf,
  missedText,
  noveltyText,
  stalledText,
  undecidedText,
  withheldText,
} from "../batch/coverage.ts";
import { repeat, run } from "../batch/determinism.ts";
import { clearLine, progressOf } from "../batch/progress.ts";
import { formatTable } from "../batch/table.ts";
import { featuresText } from "../batch/features.ts";
import { featureTally } from "../batch/tally.ts";
import type { Seeds } from "../campaign/plan.ts";
import { kindOfCheck } from "../../checkers/check-kinds.ts";
import { batchDowntimeText } from "../batch/batch-downtime.ts";
import { faultCountsText } from "../batch/fault-counts.ts";

/** Every scenario on every seed. */
export interface Batch extends Seeds {
  readonly scenarios: readonly string[];
  readonly jobs: number;
  /** Where all results go. */
  readonly json: string | undefined;
  readonly byReference: boolean;
  /** Abstract states are counted. */
  readonly novelty: boolean;
  /** The scenarios test a user's code, so the engine's coverage points are not printed. */
  readonly areFiles?: boolean;
  /** The scenarios whose runs are not done again to prove that they are deterministic. */
  readonly unrepeated?: readonly string[];
}

/** Seed by seed over all scenarios, so that an interrupted batch has run some of each. */
function jobsOf({ first, last, scenarios, byReference, novelty }: Batch): readonly Job[] {
  const schedule = wholeRun(byReference);
  const jobs: Job[] = [];
  for (let seed = first; seed <= last; seed++) {
    for (const scenario of scenarios)
      jobs.push({ scenario, seed: String(seed), schedule, novelty });
  }
  return jobs;
}

/** `--verbose` lists all reasons of a run, and `--json` those of a batch. */
const SHOWN_REASONS = 8;

/**
 * Runs a batch; gives the exit status: 0 where every run passed, else 1. `report` may print more
 * before the verdict, and returns false if it failed.
 */
export async function runBatch(
  command: Batch,
  host: Host,
  report?: (summaries: readonly Summary[]) => boolean,
): Promise<number> {
  const jobs = jobsOf(command);
  const progress = progressOf(host, jobs.length);
  const startMs = host.elapsedMs();
  const workers = host.startWorkers(command.jobs);
  const summaries = await Promise.all(
    jobs.map(async (job) => {
      const summary = await run(workers, job);
      progress(summary);
      return summary;
    }),
  );
  workers.end();
  clearLine(host);
  const wallSeconds = (host.elapsedMs() - startMs) / 1000;
  const placeOf = ({ scenario }: Summary): number => command.scenarios.indexOf(scenario);
  const ordered = summaries.sort((a, b) => placeOf(a) - placeOf(b));
  host.write(`\n${summaryTable(ordered, command.scenarios)}\n`);
  const skips = ordered.flatMap((one) => one.skips ?? []);
  if (command.areFiles !== true) host.write(skipsText(skips, SHOWN_REASONS));
  const withheld = ordered.flatMap((one) => one.withheld ?? []);
  host.write(withheldText(withheld, SHOWN_REASONS));
  const missed = ordered.flatMap((one) => one.missed ?? []).map((name) => [name, 1] as const);
  host.write(missedText(missed, ordered.filter(hasMissed).length));
  host.write(featuresText(ordered.flatMap(({ features }) => featureTally(features))));
  host.write(stalledRuns(ordered));
  const undecided = ordered.reduce((sum, one) => sum + one.undecided, 0);
  if (command.areFiles !== true) host.write(coverageText(coverageCountsOf(ordered)));
  host.write(undecidedText(undecided) + noveltyText(ordered));
  const doubted = jobs.filter(({ scenario }) => command.unrepeated?.includes(scenario) !== true);
  const { repeated, differing } = await repeat(doubted, ordered, command.jobs, host);
  if (repeated > 0 && differing === 0) {
    host.write(`${repeatedText(repeated)} the same, event by event\n`);
  }
  for (const [name, runs] of Map.groupBy(ordered, ({ scenario }) => scenario))
    host.write(faultCountsText(runs, command.scenarios.length > 1 ? `${name}: ` : ""));
  host.write(batchDowntimeText(ordered));
  let status = ordered.every(({ passed }) => passed) && differing === 0 ? 0 : 1;
  if (command.json !== undefined) {
    const problem = host.writeFile(command.json, jsonText(command, ordered, wallSeconds));
    if (problem !== undefined) status = refuse(host, `cannot write ${command.json}: ${problem}`, 1);
  }
  if (report?.(ordered) === false) status = 1;
  host.write(lastLine(ordered, differing, wallSeconds));
  return status;
}

/** Stalled runs that are named. */
const MAX_NAMED = 10;

function stalledRuns(summaries: readonly Summary[]): string {
  const stalled = summaries.filter((one) => one.stalled);
  const extended = summaries.filter((one) => one.extended);
  const named = stalled.slice(0, MAX_NAMED).map((one) => `     ${replayCommand(one)}\n`);
  return stalledText(summaries.length, stalled.length, extended.length) + named.join("");
}

const repeatedText = (repeated: number): string =>
  repeated === 1
    ? "one run was done twice more in another process:"
    : `${repeated} runs were done twice more in other processes and another order:`;

function summaryTable(summaries: readonly Summary[], scenarios: readonly string[]): string {
  const rows = scenarios.map((scenario) => row(scenario, summaries));
  const all = scenarios.length > 1 ? [row("all", summaries)] : [];
  const headings = [
    "scenario",
    "runs",
    "failed",
    "unrecoverable",
    "operations",
    "events",
    "events/s",
    "virtual s",
  ];
  return formatTable(headings, [...rows, ...all]);
}

function row(scenario: string, summaries: readonly Summary[]): (string | number)[] {
  const own = summaries.filter((one) => scenario === "all" || one.scenario === scenario);
  const sum = (figure: (summary: Summary) => number): number =>
    own.reduce((total, one) => total + figure(one), 0);
  const events = sum((one) => one.events);
  const wall = sum((one) => one.wallSeconds);
  return [
    scenario,
    own.length,
    own.filter(({ passed }) => !passed).length,
    own.filter(hasExemption).length,
    sum((one) => one.operations),
    events,
    wall > 0 ? Math.round(events / wall) : 0,
    Math.round(sum((one) => one.virtualSeconds)),
  ];
}

const hasExemption = ({ excused }: Summary): boolean => excused.length > 0;

const hasMissed = ({ missed = [] }: Summary): boolean => missed.length > 0;

function jsonText(command: Batch, summaries: readonly Summary[], wallSeconds: number): string {
  const runs = summaries.map((one) => ({
    ...one,
    novelty: one.novelty?.length,
    before: undefined,
    windows: undefined,
    checkKind: one.passed ? undefined : kindOfCheck(one.check),
    replay: replayCommand(one),
  }));
  const failed = summaries.filter(({ passed }) => !passed).length;
  const excused = summaries.filter(hasExemption).length;
  const { first, last, jobs } = command;
  const stalled = summaries.filter((one) => one.stalled).length;
  const head = { first, last, jobs, runs: summaries.length, failed, excused, stalled, wallSeconds };
  const missed = summaries.filter(hasMissed).length;
  const marks = coverageJson(coverageCountsOf(summaries));
  return `${JSON.stringify({ ...head, missed, marks, results: runs }, undefined, 1)}\n`;
}

function lastLine(summaries: readonly Summary[], differing: number, wallSeconds: number): string {
  const failed = summaries.filter(({ passed }) => !passed).length + differing;
  const wall = `wall=${wallSeconds.toFixed(1)}s`;
  const excused = summaries.filter(hasExemption).length;
  const told = excused > 0 ? ` excused=${excused}` : "";
  const counts = `runs=${summaries.length} failed=${failed}${told}`;
  return `${failed === 0 ? "PASS" : "FAIL"} ${counts} ${wall}\n`;
}
