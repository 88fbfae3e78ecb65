/** The tables of the documentation that are made of the record. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { displayName } from "../../sim/base/labels.ts";
import { sizeOf } from "../../sim/frontends/shrink/shrink.ts";
import { BUDGETS, type PlantedBug } from "./bug.ts";
import { BUGS } from "./bugs.ts";
import { keptOf } from "./kept.ts";
import { type Entry, HUNTS, isOver, readHunts } from "./record.ts";
import { missesOf, numberText, rowOf } from "./report.ts";

/** A page with its tables as they should be. */
export interface Page {
  /** From the root of the repository. */
  readonly path: string;
  readonly text: string;
}

export function pagesOf(root: string): readonly Page[] {
  const decisionsOf = (bug: PlantedBug): number | undefined => {
    const kept = keptOf(root, bug);
    return kept === undefined ? undefined : sizeOf(kept.schedule);
  };
  const page = (path: string, source: string, made: string): Page => {
    const text = readFileSync(join(root, path), "utf8");
    return { path, text: withTables(text, source, made) };
  };
  return [page("test/planted/README.md", HUNTS, trackRecordOf(readHunts(root), decisionsOf))];
}

export function writePages(root: string): void {
  for (const { path, text } of pagesOf(root)) writeFileSync(join(root, path), text);
}

const END = "\n\n<!-- end -->";

/** `made` in the place that is marked for what is made of `source`. */
export function withTables(page: string, source: string, made: string): string {
  const mark = `<!-- made of ${source} -->\n\n`;
  const begin = page.indexOf(mark) + mark.length;
  const end = page.indexOf(END, begin);
  if (begin < mark.length || end < 0) throw new Error("no place is marked for the tables");
  return page.slice(0, begin) + made + page.slice(end);
}

/** A row for each bug, with what its hunts by random seeds have shown so far. */
export function trackRecordOf(
  entries: readonly Entry[],
  decisions: (bug: PlantedBug) => number | undefined,
): string {
  return [
    "| bug | tier | what is wrong | source | hunted by | caught by | hunts | seeds, median | 90 % | decisions |",
    "| --- | ---: | --- | --- | --- | --- | ---: | ---: | ---: | ---: |",
    ...BUGS.map((bug) => {
      const { id, tier, name, source, scenarios } = bug;
      const known = [id, tier, name, source, scenarios.join(", ")];
      const hunts = entries.filter((one) => one.bug === id && isOver(bug, one));
      const cells = [...known, ...seedsOf(bug, hunts), decisions(bug)];
      return `| ${cells.map((cell) => cell ?? "").join(" | ")} |`;
    }),
  ].join("\n");
}

/** What caught the bug, in how many hunts, and after how many seeds. */
function seedsOf(bug: PlantedBug, hunts: readonly Entry[]): readonly (string | number)[] {
  if (hunts.length === 0) return ["", "", "", ""];
  const row = rowOf(hunts, BUDGETS[bug.tier]);
  const by = [...missesOf(row), ...row.checks.map(displayName)].join(", ");
  return [by, row.hunts, numberText(row.median), numberText(row.ninetieth)];
}
