/**
 * One run told to people: what was drawn, what happened, what clients did, what was checked, the
 * verdict.
 */
import type { PlannedOperation, Schedule } from "../../base/decisions/schedule.ts";
import type { DecisionLog } from "../../base/decisions/decision-log.ts";
import { wordsOfOperation } from "../../base/decisions/words.ts";
import type { RunResult } from "../../run.ts";
import type { Scenario } from "../../runs/scenario.ts";
import { type Failure, signatureOf } from "../shrink/signature.ts";
import { lastUndetermined, withShortSeries } from "../proptest/story.ts";
import { formatLine, type Line, sinceOrigin } from "../../base/trace/trace.ts";
import { skipsText, undecidedText, withheldText } from "../batch/coverage.ts";
import { formatTable } from "../batch/table.ts";
import { counted, displayName, operationName } from "../../base/labels.ts";
import { featuresLine } from "../batch/features.ts";
import { kindNote } from "../../checkers/check-kinds.ts";
import { faultCountsText } from "../batch/fault-counts.ts";
import { downtimeText, layoutText } from "../batch/downtime.ts";

/** Commands that lead on from a run, by what they do. */
export type Next = Readonly<Record<string, string>>;

/** Log lines that are printed unless all are asked for. */
const MOST_LINES = 200;
const MOST_OPERATIONS = 50;

export function tellStory(scenario: Scenario, result: RunResult, verbose: boolean): string {
  const { knobs, progress } = result;
  const phrases = [
    `${scenario.name}: ${scenario.summary}\n`,
    `${counted(knobs.stores, "store")}${knobs.hosts === 0 ? "" : ` on ${counted(knobs.hosts, "host")}`}, ` +
      `${counted(knobs.members, "placement member")}, ` +
      `${counted(knobs.replicas, "replica")}; ` +
      `faults of this seed: ${[...new Set(result.faults.map(displayName))].join(", ") || "none"}\n`,
    scenario.deployment === undefined ? "" : layoutText(scenario.deployment),
    featuresLine(result.features),
    "\n",
    tellEvents(result, verbose),
    "\n",
    tellOperations(result),
    progress.stalled
      ? `stalled: ${scenario.driver === undefined ? `${counted(progress.succeeded, "operation")} on data succeeded` : "next to none of your operations got an answer"} before the faults ended\n`
      : "",
    "\n",
    tellChecks(result, verbose),
    faultCountsText([progress]),
    downtimeText(result.downtime, verbose),
  ];
  return phrases.join("");
}

/** With each operation among what happened, where they are few enough not to hide the rest. */
export function withOperations(
  result: RunResult,
  operations: readonly PlannedOperation[],
): RunResult {
  if (operations.length > MOST_OPERATIONS) return result;
  const begun = operations.filter(({ atUs }) => atUs <= result.virtualUs);
  const told = begun.map((one): Line => {
    return { timeUs: one.atUs, topic: "client", text: wordsOfOperation(one, result.scenario) };
  });
  return { ...result, lines: [...result.lines, ...told].sort((a, b) => a.timeUs - b.timeUs) };
}

function tellEvents(result: RunResult, verbose: boolean): string {
  const [all, raftLines] = [result.lines, result.raftLines].map((some) =>
    some.map((line) => sinceOrigin(line, result.originUs)),
  ) as [Line[], Line[]];
  // The elections of a deployment's setup are no news.
  const lines = all.filter(({ timeUs, topic }) => verbose || timeUs >= 0 || topic !== "leader");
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
    ? formatTable(["checks", "times"], rows) +
      skipsText(result.skips) +
      withheldText(result.withheld) +
      result.missed.map((name) => `missed precondition of ${name}\n`).join("")
    : `${counted(rows.length, "check")} ran (--verbose lists them)\n`;
  return checks + undecidedText(result.undecided);
}

/** What could not converge, and the proof that it could not. */
export const describeExemptions = ({ exemptions }: RunResult): string =>
  exemptions.map((exemption) => `\nexpected unavailability: ${exemption}\n`).join("");

/** What went wrong and what to type next, or nothing. */
export function tellViolation(
  { violation, originUs = 0 }: Pick<RunResult, "violation"> & { readonly originUs?: number },
  next: Next,
): string {
  if (violation === undefined) return "";
  const detail = violation.detail === undefined ? "" : `\n${violation.detail}\n`;
  const commands = Object.entries(next).map(
    ([name, command]) => `${`${name}:`.padEnd(8)}${command}\n`,
  );
  return (
    `\n${displayName(violation.check)} is violated at ${((violation.timeUs - originUs) / 1_000_000).toFixed(6)}s of virtual time:\n` +
    `${violation.text}${kindNote(violation.check)}\n${detail}\n${commands.join("")}`
  );
}

/** Whether a schedule from a file still does what it did, and how much of it has happened. */
export function tellRepeated(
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
export function verdictLine(result: RunResult, wallSeconds: number): string {
  const verdict = result.violation === undefined ? "PASS" : "FAIL";
  const virtual = ((result.virtualUs - result.originUs) / 1_000_000).toFixed(1);
  const excused = result.exemptions.length > 0 ? ` excused=${result.exemptions.length}` : "";
  return (
    `${verdict}${excused} seed=${result.seed} trace=${result.trace} events=${result.events} ` +
    `virtual=${virtual}s wall=${wallSeconds.toFixed(2)}s\n`
  );
}
