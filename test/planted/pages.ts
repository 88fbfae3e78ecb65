/** The table of bugs in this folder's README. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUGS } from "./bugs.ts";

export const PAGE = "test/planted/README.md";
const TABLE = /^\| bug \|.*\n(?:\|.*\n)+/m;
/** A source that is only a release or a rule of Rutile. The page names those from elsewhere. */
const OWN_SOURCE = /^(design note|docs\/|release |Rutile|the (guarantee|bound)|a guard )[^;]*$/;

/** The page with a row for each bug. */
export function pageOf(root: string): string {
  const rows = BUGS.map(
    ({ id, name, source }) =>
      `| ${id} | ${name}${OWN_SOURCE.test(source) ? "" : ` (${source})`} |\n`,
  );
  const head = "| bug | what is wrong |\n| --- | --- |\n";
  const page = readFileSync(join(root, PAGE), "utf8");
  if (!TABLE.test(page)) throw new Error(`${PAGE} has no table of bugs`);
  return page.replace(TABLE, () => head + rows.join(""));
}

export const writePage = (root: string): void => writeFileSync(join(root, PAGE), pageOf(root));
