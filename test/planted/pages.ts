/** The table of bugs in this folder's README. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUGS } from "./bugs.ts";

export const PAGE = "test/planted/README.md";
const TABLE = /^\| bug \|.*\n(?:\|.*\n)+/m;

/** The page with a row for each bug. */
export function pageOf(root: string): string {
  const rows = BUGS.map(({ id, name, source }) => `| ${id} | ${name} | ${source} |\n`);
  const head = "| bug | what is wrong | source |\n| --- | --- | --- |\n";
  const page = readFileSync(join(root, PAGE), "utf8");
  if (!TABLE.test(page)) throw new Error(`${PAGE} has no table of bugs`);
  return page.replace(TABLE, () => head + rows.join(""));
}

export const writePage = (root: string): void => writeFileSync(join(root, PAGE), pageOf(root));
