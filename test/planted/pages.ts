/** The table of bugs in this folder's README. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sizeOf } from "../../sim/frontends/shrink/shrink.ts";
import { BUGS } from "./bugs.ts";
import { keptOf } from "./kept.ts";

export const PAGE = "test/planted/README.md";
const TABLE = /^\| bug \| tier \|.*\n(?:\|.*\n)+/m;

/** The page with a row for each bug. */
export function pageOf(root: string): string {
  const rows = BUGS.map((bug) => {
    const kept = keptOf(root, bug);
    const decisions = kept === undefined ? "" : sizeOf(kept.schedule);
    const { id, tier, name, source, scenarios } = bug;
    return `| ${[id, tier, name, source, scenarios.join(", "), decisions].join(" | ")} |\n`;
  });
  const head =
    "| bug | tier | what is wrong | source | hunted by | decisions |\n| --- | ---: | --- | --- | --- | ---: |\n";
  const page = readFileSync(join(root, PAGE), "utf8");
  if (!TABLE.test(page)) throw new Error(`${PAGE} has no table of bugs`);
  return page.replace(TABLE, () => head + rows.join(""));
}

export const writePage = (root: string): void => writeFileSync(join(root, PAGE), pageOf(root));
