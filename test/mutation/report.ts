/** What `npm run mutate` prints. */
import { displayName } from "../../sim/base/labels.ts";
import { AREAS, type Site } from "./sites.ts";
import { type Outcome, OUTCOMES, type Result } from "./trial.ts";

export const siteLine = ({ id, condition }: Site): string => `${id}  ${condition}`;

export function resultLines(
  site: Site,
  { outcome, cpuSeconds, runs, run, failure }: Result,
): string {
  const where = run === undefined ? "" : `; ${run.scenario} --seed ${run.seed}`;
  const why =
    failure === undefined
      ? ""
      : `; ${displayName(failure.check)}: ${failure.text.split("\n")[0]!.slice(0, 160)}`;
  return `${outcome.padEnd(14)}${siteLine(site)}\n${" ".repeat(14)}${cpuSeconds.toFixed(1)} s, run ${runs}${where}${why}`;
}

export function summaryOf(results: ReadonlyMap<Site, Result>): string {
  const count = (outcome: Outcome, group = "all"): number =>
    [...results].filter(
      ([{ area, kind }, result]) =>
        result.outcome === outcome && [area, kind, "all"].includes(group),
    ).length;
  const caught = count("caught");
  const share = (total: number): string =>
    `${caught} of ${total}${total === 0 ? "" : ` (${Math.floor((100 * caught) / total)} %)`}`;
  return [
    `| mutants | ${OUTCOMES.join(" | ")} |`,
    `| --- |${" ---: |".repeat(OUTCOMES.length)}`,
    ...[...Object.keys(AREAS), "guard", "comparison", "all"].map(
      (group) => `| ${group} | ${OUTCOMES.map((outcome) => count(outcome, group)).join(" | ")} |`,
    ),
    "",
    `Caught ${share(results.size)} of all mutants, and ${share(caught + count("other trace"))} of those that changed a trace.`,
  ].join("\n");
}
