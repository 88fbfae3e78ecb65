/** What the runs have met between them, as a section of the page. */
import { formatNumber } from "../batch/table.ts";
import { type CoveragePoint, COVERAGE_POINTS } from "../../cluster/coverage-points.ts";
import {
  barOf,
  type Column,
  escaped,
  number,
  percent,
  sectionOf,
  tableOf,
  words,
} from "./markup.ts";
import type { Coverage } from "./report.ts";
import { displayName, operationName } from "../../base/labels.ts";
import { runsText } from "./duration.ts";

/** `runs` is how many there were. */
export function coverageSection(coverage: Coverage, runs: number, scenario: string): string {
  const sections = [marks(coverage), faults(coverage, runs), operations(coverage, scenario)];
  return sectionOf(
    "coverage",
    "Coverage",
    [...sections, checks(coverage) + preconditions(coverage)].join("\n"),
  );
}

function marks({ marks: { reached, never } }: Coverage): string {
  const met = Object.entries(reached);
  const meaning = (name: string): string => escaped(COVERAGE_POINTS[name as CoveragePoint] ?? "");
  const all = met.length + never.length;
  const missing = never.map(
    (name) => `<li><strong>${escaped(displayName(name))}</strong>: ${meaning(name)}</li>`,
  );
  const list =
    missing.length === 0 ? "" : `<p>Never reached:</p><ul class="never">${missing.join("\n")}</ul>`;
  const rows = met
    .sort(([, a], [, b]) => a - b)
    .map(([name, times]) => [escaped(displayName(name)), formatNumber(times), meaning(name)]);
  return (
    `<h3>${met.length} of ${all} coverage points ${barOf(all === 0 ? 0 : met.length / all)}</h3>${list}` +
    folded(
      "Coverage points reached, rarest first",
      [words("Coverage point"), number("Times"), words("When")],
      rows,
    )
  );
}

function faults({ faults: injected, withheld = {} }: Coverage, runs: number): string {
  const rows = Object.entries(injected).map(([name, times]) => [
    escaped(displayName(name)),
    formatNumber(times),
    withFigure(runs > 0 ? times / runs : 0),
  ]);
  const columns = [words("Fault"), number("Runs that had it"), words("Share of runs")];
  const reasons = Object.entries(withheld).map(([name, times]) => [
    escaped(name),
    formatNumber(times),
  ]);
  const kept =
    reasons.length === 0
      ? ""
      : folded("Faults that were withheld", [words("Fault and reason"), number("Times")], reasons);
  return `<h3>Faults</h3>${folded(`${rows.length} kinds`, columns, rows)}${kept}`;
}

function operations({ operations: counts }: Coverage, scenario: string): string {
  const rows = Object.entries(counts).map(([kind, outcomes]) => {
    const times = ["ok", "refused", "unknown"].map((outcome) => outcomes[outcome] ?? 0);
    const sum = times.reduce((a, b) => a + b, 0);
    return [
      escaped(operationName(kind, scenario)),
      ...times.map(formatNumber),
      withFigure((times[0] ?? 0) / Math.max(1, sum)),
    ];
  });
  const outcomes = ["Done", "Refused", "Unknown"].map(number);
  const columns = [words("Operation"), ...outcomes, words("Success rate")];
  return `<h3>Operations</h3>${folded(`${rows.length} kinds`, columns, rows)}`;
}

function checks({ checks: counts }: Coverage): string {
  const rows = Object.entries(counts).map(([name, looks]) => [
    escaped(displayName(name)),
    formatNumber(looks),
  ]);
  const columns = [words("Check"), number("Evaluations")];
  return `<h3>Checks</h3>${folded(`${rows.length} checks`, columns, rows)}`;
}

function preconditions({ missed }: Coverage): string {
  if (missed === undefined) return "";
  const rows = Object.entries(missed.preconditions).map(([name, runs]) => [
    escaped(name),
    formatNumber(runs),
  ]);
  const columns = [words("Workload and precondition"), number("Runs")];
  return folded(`${runsText(missed.runs)} missed a precondition`, columns, rows);
}

const folded = (
  title: string,
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
): string =>
  `<details><summary>${escaped(title)}</summary>${tableOf(title, columns, rows)}</details>`;

const withFigure = (share: number): string => `${barOf(share)} ${percent(share)}`;
