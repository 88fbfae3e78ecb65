/** Runs one seed and prints its settings, log, operations, checks and verdict. */
import type { Host } from "../batch/host.ts";
import { DEFAULT_OPTIONS } from "../../build.ts";
import type { CheckName } from "../../checkers/verdict.ts";
import { laidDown } from "../../base/decisions/laid-down.ts";
import { encodeSchedule } from "../../runs/schedule-file.ts";
import { type PlannedOperation, type Schedule, wholeRun } from "../../base/decisions/schedule.ts";
import { createDecisionLog, type DecisionLog } from "../../base/decisions/decision-log.ts";
import { encodeTimeline } from "../../runs/timeline/codec.ts";
import { develop } from "../../runs/timeline/assemble.ts";
import { recorderOf } from "../../runs/timeline/recorder.ts";
import type { World } from "../../kernel/world.ts";
import { type RunResult, runSeed } from "../../run.ts";
import { byName, type Scenario } from "../../runs/scenario.ts";
import { RANDOM } from "../../checkers/search/strategy.ts";
import { type Failure, signatureOf } from "../shrink/signature.ts";
import { divergenceText } from "../batch/determinism.ts";
import { clearLine, passingLine } from "../batch/progress.ts";
import { commandsOf } from "../batch/summary.ts";
import { formatNumber, formatTable } from "../batch/table.ts";
import { wordsOfOperation } from "../../base/decisions/words.ts";
import { lastUndetermined, withShortSeries } from "../simulation/story.ts";
import { formatLine, type Line } from "../../base/trace/trace.ts";
import { skipsText, undecidedText } from "../batch/coverage.ts";
import { counted, displayName, operationName } from "../../base/labels.ts";
import { featuresLine } from "../batch/features.ts";

/** What is run beside the scenario and seed, and what to type where it fails. */
export interface Source {
  readonly schedule: Schedule;
  readonly next: Next;
  /** How the schedule failed when it was made, where it comes from a file. */
  readonly recorded?: Failure;
  readonly ignoredChecks?: readonly CheckName[];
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
  const next = commandsOf({ ...one, strategy: RANDOM }, "");
  const source = { schedule: wholeRun(one.byReference), next };
  return tellRun(one, byName(scenarios, one.scenario), source, host);
}

/** The same for what is run by a schedule. */
export async function tellRun(
  one: OutputOptions,
  scenario: Scenario,
  { schedule, next, recorded, ignoredChecks = [] }: Source,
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
    save(one, laidDown(decisionLog, result.virtualUs, schedule), result, host);
  if (recorded !== undefined && decisionLog !== undefined) {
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
  const problem = host.writeFile(path, encodeSchedule({ scenario, seed, check, text, schedule }));
  if (problem === undefined) host.write(`\nschedule: ${path}\n`);
  else host.writeError(`sim: cannot write ${path}: ${problem}\n`);
  return problem === undefined;
}

/** Commands that lead on from a run, by what they do. */
export type Next = Readonly<Record<string, string>>;

/** Log lines that are printed unless all are asked for. */
const MOST_LINES = 200;
const MOST_OPERATIONS = 50;

export function tellStory(scenario: Scenario, result: RunResult, verbose: boolean): string {
  const { knobs, progress } = result;
  const parts = [
    `${scenario.name}: ${scenario.summary}\n`,
    `${counted(knobs.stores, "store")}${knobs.hosts === 0 ? "" : ` on ${counted(knobs.hosts, "host")}`}, ` +
      `${counted(knobs.members, "placement member")}, ` +
      `${counted(knobs.replicas, "replica")}; ` +
      `faults of this seed: ${[...new Set(result.faults.map(displayName))].join(", ") || "none"}\n`,
    featuresLine(result.features),
    "\n",
    tellEvents(result, verbose),
    "\n",
    tellOperations(result),
    progress.stalled
      ? `stalled: ${counted(progress.succeeded, "operation")} on data succeeded before the faults ended\n`
      : "",
    "\n",
    tellChecks(result, verbose),
  ];
  return parts.join("");
}

/** With each operation among what happened, where they are few enough not to hide the rest. */
function withOperations(result: RunResult, operations: readonly PlannedOperation[]): RunResult {
  if (operations.length > MOST_OPERATIONS) return result;
  const begun = operations.filter(({ atUs }) => atUs <= result.virtualUs);
  const told = begun.map((one): Line => {
    return { timeUs: one.atUs, topic: "client", text: wordsOfOperation(one, result.scenario) };
  });
  return { ...result, lines: [...result.lines, ...told].sort((a, b) => a.timeUs - b.timeUs) };
}

function tellEvents(result: RunResult, verbose: boolean): string {
  const { lines, raftLines } = result;
  const shown = verbose
    ? [...lines, ...raftLines].sort((a, b) => a.timeUs - b.timeUs)
    : shortened(withShortSeries(lines.map(formatLine)));
  return shown.map((line) => `${typeof line === "string" ? line : formatLine(line)}\n`).join("");
}

/** The beginning and the end of a long story, and undetermined commits between them. */
export function shortened(lines: readonly string[]): readonly string[] {
  if (lines.length <= MOST_LINES) return lines;
  const half = MOST_LINES / 2;
  const undetermined = lastUndetermined(lines.slice(half, -half));
  const left = lines.length - 2 * half - undetermined.length;
  return [
    ...lines.slice(0, half),
    ...undetermined,
    `            … ${left} more lines (--verbose shows them)`,
    ...lines.slice(-half),
  ];
}

function tellOperations(result: RunResult): string {
  const rows = [...result.operations].map(
    ([kind, count]) =>
      [operationName(kind, result.scenario), count.ok, count.refused, count.unknown] as const,
  );
  return formatTable(["operations", "answered", "refused", "unknown"], rows);
}

function tellChecks(result: RunResult, verbose: boolean): string {
  const rows = [...result.checks].map(([check, count]) => [displayName(check), count] as const);
  const checks = verbose
    ? formatTable(["checks", "times"], rows) + skipsText(result.skips)
    : `${counted(rows.length, "check")} ran (--verbose lists them)\n`;
  return checks + undecidedText(result.undecided);
}

/** What could not converge, and the proof that it could not. */
const describeExemptions = ({ exemptions }: RunResult): string =>
  exemptions.map((exemption) => `\nexpected unavailability: ${exemption}\n`).join("");

/** What went wrong and what to type next, or nothing. */
export function tellViolation({ violation }: Pick<RunResult, "violation">, next: Next): string {
  if (violation === undefined) return "";
  const detail = violation.detail === undefined ? "" : `\n${violation.detail}\n`;
  const commands = Object.entries(next).map(
    ([name, command]) => `${`${name}:`.padEnd(8)}${command}\n`,
  );
  return (
    `\n${displayName(violation.check)} is violated at ${(violation.timeUs / 1_000_000).toFixed(6)}s of virtual time:\n` +
    `${violation.text}\n${detail}\n${commands.join("")}`
  );
}

/** Whether a schedule from a file still does what it did, and how much of it has happened. */
function tellRepeated(
  recorded: Failure,
  { violation, virtualUs }: RunResult,
  { strikes: faultEvents, operations }: Schedule,
  decisionLog: DecisionLog,
): string {
  const told = (check: string | undefined): string =>
    `${displayName(check || "nothing")} is violated`;
  const again = violation !== undefined && signatureOf(violation) === signatureOf(recorded);
  const now = again ? "the same" : told(violation?.check);
  const struck = faultEvents.filter(({ name, atUs }) =>
    decisionLog.strikes.some((one) => one.name === name && one.atUs === atUs),
  );
  const done = operations.filter(({ client, number }) =>
    decisionLog.operations.some(
      (one) => one.client === client && one.number === number && one.atUs <= virtualUs,
    ),
  );
  const happened = `${struck.length + done.length} of ${faultEvents.length + operations.length}`;
  return (
    `\nrecorded: ${told(recorded.check)}; now: ${now}; ` +
    `${happened} faults and operations have happened\n`
  );
}

/** The last line of a run. */
function verdictLine(result: RunResult, wallSeconds: number): string {
  const verdict = result.violation === undefined ? "PASS" : "FAIL";
  const virtual = (result.virtualUs / 1_000_000).toFixed(1);
  const excused = result.exemptions.length > 0 ? ` excused=${result.exemptions.length}` : "";
  return (
    `${verdict}${excused} seed=${result.seed} trace=${result.trace} events=${result.events} ` +
    `virtual=${virtual}s wall=${wallSeconds.toFixed(2)}s\n`
  );
}
