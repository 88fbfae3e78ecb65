/** Schedules from files: shown in words, and played again. */
import { INTERNAL_CHECKS } from "../../checkers/internal-checks.ts";
import { decodeSchedule, type ScheduleFile } from "../../runs/schedule-file.ts";
import { describeKind } from "../../base/decisions/explicit-schedule.ts";
import { wholeRun } from "../../base/decisions/schedule.ts";
import { wordsOfDelivery, wordsOfOperation, wordsOfSetting } from "../../base/decisions/words.ts";
import { byName, type Scenario } from "../../runs/scenario.ts";
import { sizeOf } from "../shrink/shrink.ts";
import { seconds } from "../../base/trace/trace.ts";
import { shellWord } from "./shell.ts";
import type { Host } from "../batch/host.ts";
import { type OutputOptions, type Source, tellRun } from "./one.ts";
import { counted, displayName } from "../../base/labels.ts";
import { describeFault } from "../../faults/fault-event.ts";
import type { LineNumbers } from "../../runs/schedule-text/read.ts";
import { unusedLines } from "../../runs/schedule-text/unused-lines.ts";
import { conflictIn, untestedSettings } from "./schedule-settings.ts";

const MOST_WARNINGS = 10;

/** The run that a command is about: a schedule's, where there is a file, or else a seed's. */
export interface Subject {
  readonly file: string | undefined;
  readonly scenario: string;
  readonly seed: string;
  readonly byReference: boolean;
}

export interface Replay extends Pick<OutputOptions, "verbose" | "html"> {
  readonly file: string;
  /** An internal check often fails before the recorded one, and hides what clients would see. */
  readonly skipInternalChecks?: boolean;
}

/**
 * Reads a schedule; says what is wrong with the file where it is none, and adds `missing` where
 * there is no file.
 */
export function readSchedule(
  path: string,
  scenarios: readonly Scenario[] | "any",
  host: Host,
  missing = "",
): (ScheduleFile & { readonly lines: LineNumbers }) | undefined {
  const refuse = (problem: string, line?: number): undefined => {
    host.writeError(`sim: ${path}${line === undefined ? "" : `:${line}`}: ${problem}\n`);
    return undefined;
  };
  const read = host.readFile(path);
  if (!read.ok) return refuse(`${read.problem}${missing}`);
  const decoded = decodeSchedule(read.bytes);
  if (!decoded.ok) return refuse(decoded.reason, decoded.line);
  const { file, lines } = decoded;
  if (scenarios === "any") return { ...file, lines };
  const scenario = scenarios.find(({ name }) => name === file.scenario);
  if (scenario !== undefined) {
    const conflict = conflictIn(file, lines, scenario);
    return conflict === undefined ? { ...file, lines } : refuse(conflict[1], conflict[0]);
  }
  return refuse(
    `there is no scenario "${file.scenario}"; "npm run sim -- list --all" shows them`,
    lines.get("scenario"),
  );
}

/** What is to be run; undefined where its file is none, which is then told. */
export function runOf(
  { file, scenario, seed, byReference }: Subject,
  scenarios: readonly Scenario[],
  host: Host,
): Pick<ScheduleFile, "scenario" | "seed" | "schedule"> | undefined {
  if (file !== undefined) return readSchedule(file, scenarios, host, ", and no scenario either");
  return { scenario, seed, schedule: wholeRun(byReference) };
}

/** Does not need the scenario, so it never runs a scenario file. */
export function showSchedule(path: string, host: Host): number {
  const file = readSchedule(path, "any", host);
  if (file === undefined) return 2;
  host.write(tellSchedule(file));
  return 0;
}

export async function replay(
  { file: path, verbose, html, skipInternalChecks = false }: Replay,
  scenarios: readonly Scenario[],
  host: Host,
): Promise<number> {
  const file = readSchedule(path, scenarios, host);
  if (file === undefined) return 2;
  const { scenario, seed, schedule, check, text, lines } = file;
  const flag = skipInternalChecks ? " --skip-internal-checks" : "";
  const again = `npm run sim -- replay ${shellWord(path)}${flag}`;
  const next = {
    replay: again,
    shrink: `npm run sim -- shrink ${shellWord(path)}`,
    html: `${again} --html run.html`,
  };
  const one = { scenario, seed, twice: false, verbose, html, save: undefined };
  const ignoredChecks = skipInternalChecks ? INTERNAL_CHECKS.filter((name) => name !== check) : [];
  const onReplayed: Source["onReplayed"] = (log, result) => {
    const unused = unusedLines(schedule, lines, log, result);
    const shown = verbose ? unused : unused.slice(0, MOST_WARNINGS);
    const isNewFailure = result.violation !== undefined && result.violation.check !== check;
    const untested = isNewFailure ? untestedSettings(file, lines, byName(scenarios, scenario)) : [];
    for (const [line, problem] of [...untested, ...shown])
      host.writeError(`sim: ${path}:${line}: warning: ${problem}\n`);
    const left = unused.length - shown.length;
    if (left > 0)
      host.writeError(`sim: ${path}: --verbose shows ${counted(left, "more warning")}\n`);
  };
  const source = { schedule, next, recorded: { check, text }, ignoredChecks, onReplayed };
  return tellRun(one, byName(scenarios, scenario), source, host);
}

/** What a schedule says, in the order of time. */
export function tellSchedule({ scenario, seed, check, text, schedule }: ScheduleFile): string {
  const { drawn, settings = {}, strikes, operations, fates, safetyUs, byReference } = schedule;
  const timed = [
    ...strikes.map(({ atUs, lastsUs, strike }) => [atUs, describeFault(strike, lastsUs)] as const),
    ...operations.map((one) => [one.atUs, wordsOfOperation(one, scenario)] as const),
  ].sort(([a], [b]) => a - b);
  const lines = [
    `${scenario}, seed ${seed}${check === "" ? "" : `: ${displayName(check)} is violated`}`,
    ...(text === "" ? [] : [`  ${text.split("\n").join("\n  ")}`]),
    "",
    `${counted(sizeOf(schedule), "decision")}:`,
    ...Object.entries(settings).map(([name, one]) => `            ${wordsOfSetting(name, one)}`),
    ...timed.map(([atUs, what]) => `${seconds(atUs).padStart(10)}  ${what}`),
    ...fates.map((delivery) => `            ${wordsOfDelivery(delivery)}`),
    ...drawn.map((name) => {
      const words = describeKind(name);
      return `            drawn by the seed: ${name}${words === undefined ? "" : ` (${words})`}`;
    }),
    ...(safetyUs === undefined ? [] : [`${seconds(safetyUs).padStart(10)}  faults end`]),
    ...(byReference === true ? ["            messages are passed by reference"] : []),
    "            all other delays are median; no other faults",
  ];
  return `${lines.join("\n")}\n`;
}
