/** What `npm run check -- mutation` prints. */
import { displayName } from "../../../sim/base/labels.ts";
import type { Site } from "./sites.ts";
import { CLASSES, type Result } from "./survey.ts";

export function resultLines({ name, place }: Site, result: Result): string {
  const { run, seconds = 0, failure } = result;
  const where = run && `; ${seconds.toFixed(0)} s, ${run.scenario} --seed ${run.seed}`;
  const why =
    failure && `; ${displayName(failure.check)}: ${failure.text.split("\n")[0]!.slice(0, 160)}`;
  return `${result.class.padEnd(14)}${name}\n${" ".repeat(14)}${place}${where ?? ""}${why ?? ""}`;
}

const folderOf = ({ file }: Site): string => file.split("/")[1]!;

export function summaryOf(sample: readonly Site[], results: readonly Result[]): string {
  const count = (which: Result["class"], group: string): number =>
    sample.filter(
      (site, i) =>
        results[i]!.class === which && [folderOf(site), site.kind, "all"].includes(group),
    ).length;
  const groups = [...[...new Set(sample.map(folderOf))].sort(), "guard", "term", "all"];
  const caught = count("caught", "all");
  const share = Math.floor((100 * caught) / sample.length);
  // Many guards and terms narrow a type, so that the compiler would refuse their mutants.
  const thrown = results.filter(
    (result) =>
      result.class === "caught" &&
      /TypeError|Cannot (read|destructure) propert/.test(result.failure!.text),
  ).length;
  return [
    `| mutants | ${CLASSES.join(" | ")} |`,
    `| --- |${" ---: |".repeat(CLASSES.length)}`,
    ...groups.map((group) => `| ${group} | ${CLASSES.map((c) => count(c, group)).join(" | ")} |`),
    "",
    `Caught ${caught} of ${sample.length} (${share} %), ${thrown} of them by a TypeError.`,
  ].join("\n");
}
