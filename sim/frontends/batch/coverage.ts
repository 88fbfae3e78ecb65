/** Reports the coverage of a batch. */
import {
  addCoverage,
  coveragePointNames,
  type CoveragePoint,
  type CoverageCounts,
  neverReached,
} from "../../cluster/coverage-points.ts";
import type { Summary } from "./summary.ts";
import { formatNumber, formatTable } from "./table.ts";
import { displayName } from "../../base/labels.ts";

export function coverageCountsOf(summaries: readonly Summary[]): CoverageCounts {
  const sum: CoverageCounts = new Map();
  for (const { marks } of summaries) addCoverage(sum, new Map(marks));
  return sum;
}

/** Says how many marks were reached, and names those that were not. */
export function coverageText(marks: ReadonlyMap<CoveragePoint, number>): string {
  const all = coveragePointNames().length;
  const missing = neverReached(marks);
  const head = `${all - missing.length} of ${all} coverage points reached`;
  return missing.length === 0
    ? `${head}\n`
    : `${head}; never: ${missing.map(displayName).join(", ")}\n`;
}

/** The same, machine-readable. */
export const coverageJson = (
  marks: ReadonlyMap<CoveragePoint, number>,
): {
  readonly reached: Readonly<Record<string, number>>;
  readonly never: readonly CoveragePoint[];
} => ({
  reached: Object.fromEntries(marks),
  never: neverReached(marks),
});

/** Reports the number of undecided key histories, if there are any. */
export const undecidedText = (histories: number): string =>
  histories === 0
    ? ""
    : `${formatNumber(histories)} key histories exceeded the linearizability search budget\n`;

type Reasons = Iterable<readonly [reason: string, times: number]>;

/** How often checks returned without judging: the `most` frequent reasons, and the total. */
export const skipsText = (skips: Reasons, most: number = Infinity): string =>
  reasonsTable("checks that were excused or could not judge", skips, most);

/** The same for faults that were due and were not injected. */
export const withheldText = (faults: Reasons, most: number = Infinity): string =>
  reasonsTable("faults that were withheld", faults, most);

/** How many runs have missed each precondition, and how many `runs` have missed any. */
export const missedText = (preconditions: Reasons, runs: number): string =>
  runs === 0
    ? ""
    : formatTable(
        ["preconditions that were missed", "runs"],
        [...mostFrequentFirst(preconditions), ["any of them", runs]],
      );

function reasonsTable(heading: string, reasons: Reasons, most: number): string {
  const rows = mostFrequentFirst(reasons);
  if (rows.length === 0) return "";
  const total = rows.reduce((all, [, times]) => all + times, 0);
  return formatTable([heading, "times"], [...rows.slice(0, most), ["for any reason", total]]);
}

function mostFrequentFirst(reasons: Reasons): readonly (readonly [string, number])[] {
  const sum = new Map<string, number>();
  for (const [reason, times] of reasons) sum.set(reason, (sum.get(reason) ?? 0) + times);
  return [...sum].sort(([, a], [, b]) => b - a);
}

/** Says how many runs were stalled or extended (`safety-phase.ts`), if any were. */
export const stalledText = (runs: number, stalled: number, extended: number): string =>
  stalled + extended === 0
    ? ""
    : `${formatNumber(stalled)} of ${formatNumber(runs)} runs stalled (almost no operation succeeded); ` +
      `${formatNumber(extended)} were extended to avoid that\n`;

/** How many abstract states there were, where they were counted. */
export function noveltyText(summaries: readonly Summary[]): string {
  const states = new Set<string>();
  for (const { scenario, novelty = [] } of summaries) {
    for (const [state] of novelty) states.add(`${scenario}/${state}`);
  }
  return states.size === 0 ? "" : `${formatNumber(states.size)} abstract states reached\n`;
}
