/** One run, told to people. */
import type { Host } from "../batch/host.ts";
import { DEFAULT_OPTIONS } from "../../build.ts";
import type { CheckName } from "../../checkers/verdict.ts";
import { explicitSchedule } from "../../base/decisions/explicit-schedule.ts";
import { scheduleText } from "../../runs/schedule-text/write.ts";
import { type Schedule, wholeRun } from "../../base/decisions/schedule.ts";
import { createDecisionLog, type DecisionLog } from "../../base/decisions/decision-log.ts";
import { encodeTimeline } from "../../runs/timeline/codec.ts";
import { develop } from "../../runs/timeline/assemble.ts";
import { recorderOf } from "../../runs/timeline/recorder.ts";
import type { World } from "../../kernel/world.ts";
import { type RunResult, runSeed } from "../../run.ts";
import { byName, type Scenario } from "../../runs/scenario.ts";
import type { Failure } from "../shrink/signature.ts";
import { divergenceText } from "../batch/determinism.ts";
import { clearLine, passingLine } from "../batch/progress.ts";
import {
  type Next,
  describeExemptions,
  tellRepeated,
  tellStory,
  tellViolation,
  verdictLine,
  withOperations,
} from "./story.ts";
import { commandsOf } from "../batch/summary.ts";
import { formatNumber } from "../batch/table.ts";
import { supportedOptions } from "../../runs/supported-options.ts";

/** What is run beside the scenario and seed, and what to type where it fails. */
export interface Source {
  readonly schedule: Schedule;
  readonly next: Next;
  /** How the schedule failed when it was made, where it comes from a file. */
  readonly recorded?: Failure;
  readonly ignoredChecks?: readonly CheckName[];
  /** Called after a replay, with the decisions that were made. */
  readonly onReplayed?: (log: DecisionLog, result: RunResult) => void;
}

/** How a run is told. */
export interface OutputOptions {
  readonly scenario: string;
  readonly seed: string;
  /** Runs the seed twice and compares the traces event by event. */
  readonly twice: boolean;
  /** The whole story is told. */
  readonly verbose: boolean;
  /** Where to write a picture of the run, as a page, and its schedule. */
  readonly html: string | undefined;
  readonly save: string | undefined;
}

export interface One extends OutputOptions {
  readonly byReference: boolean;
}

/** Runs a seed, tells of it and writes what is asked for; gives the exit status. */
export function runOne(one: One, scenarios: readonly Scenario[], host: Host): Promise<number> {
  const commands = Object.entries(commandsOf(one, ""));
  const canDebug = supportedOptions(byName(scenarios, one.scenario)).debugger;
  const next = Object.fromEntries(commands.filter(([name]) => canDebug || name !== "debug"));
  const source = { schedule: wholeRun(one.byReference), next };
  return tellRun(one, byName(scenarios, one.scenario), source, host);
}

/** The same for what is run by a schedule. */
export async function tellRun(
  one: OutputOptions,
  scenario: Scenario,
  { schedule, next, recorded, ignoredChecks = [], onReplayed }: Source,
  host: Host,
): Promise<number> {
  const { seed, twice, verbose } = one;
  const decisionLog =
    one.save === undefined && recorded === undefined ? undefined : createDecisionLog();
  const options = { ...DEFAULT_OPTIONS, schedule, recorded: twice, ignoredChecks };
  const startMs = host.elapsedMs();
  let picture: Uint8Array | undefined;
  const timeline = one.html === undefined ? undefined : recorderOf();
  const inspect = (world: World): void => {
    if (timeline !== undefined) picture = encodeTimeline(develop(world, timeline, scenario.name));
  };
  const how = { ...options, decisionLog, timeline, inspect, onLine: passingLine(host) };
  const result = await runSeed(scenario, seed, host.drain, how);
  clearLine(host);
  const wallSeconds = (host.elapsedMs() - startMs) / 1000;
  const told =
    recorded === undefined ? result : withOperations(result, decisionLog?.operations ?? []);
  host.write(tellStory(scenario, told, verbose));
  if (twice) {
    const again = await runSeed(scenario, seed, host.drain, options);
    const difference = divergenceText(result.recording, again.recording);
    if (difference !== undefined) {
      host.write(`\nthe run is not deterministic: ${difference}\n`);
      host.write(`FAIL seed=${seed} trace=${result.trace} second=${again.trace}\n`);
      return 1;
    }
    host.write("\na second run did the same, event by event\n");
  }
  host.write(describeExemptions(result));
  host.write(tellViolation(result, next));
  const drawn = picture === undefined || writePicture(one, picture, host);
  const saved =
    one.save === undefined ||
    decisionLog === undefined ||
    save(one, explicitSchedule(decisionLog, result.virtualUs, schedule), result, host);
  if (recorded !== undefined && decisionLog !== undefined) {
    onReplayed?.(decisionLog, result);
    host.write(tellRepeated(recorded, result, schedule, decisionLog));
  }
  host.write(verdictLine(result, wallSeconds));
  return result.violation === undefined && drawn && saved ? 0 : 1;
}

/** Writes the picture and says so; false where that failed. */
function writePicture(
  { html = "", scenario, seed }: OutputOptions,
  timeline: Uint8Array,
  host: Host,
): boolean {
  const written = host.writePicture(html, `${scenario}, seed ${seed}`, timeline);
  if (written.ok) host.write(`\npicture: ${html}, ${formatNumber(written.bytes)} bytes\n`);
  else host.writeError(`sim: cannot write ${html}: ${written.problem}\n`);
  return written.ok;
}

/** Writes the schedule of the run and says so; false where that failed. */
function save(
  { save: path = "" }: OutputOptions,
  schedule: Schedule,
  run: RunResult,
  host: Host,
): boolean {
  const { scenario, seed, violation } = run;
  const { check = "", text = "" } = violation ?? {};
  const problem = host.writeFile(path, scheduleText({ scenario, seed, check, text, schedule }));
  if (problem === undefined) host.write(`\nschedule: ${path}\n`);
  else host.writeError(`sim: cannot write ${path}: ${problem}\n`);
  return problem === undefined;
}
