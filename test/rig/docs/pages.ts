/** Reads the Markdown pages of the repository. Paths are relative to its root. */
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { withSlashes } from "../../../runtime/system.ts";

export const ROOT: string = fileURLToPath(new URL("../../../../", import.meta.url));
/** Under `npm run docs`, tests first rewrite what a page shows. */
export const UPDATING: boolean = process.env["UPDATE"] === "1";

export function read(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

export function write(path: string, text: string): void {
  writeFileSync(join(ROOT, path), text);
}

export function filesIn(folder: string, extension: string): readonly string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(extension))
    .map((name) => `${folder}/${withSlashes(name)}`);
}

/** Pages that lie beside the code that they describe. */
const BESIDE_CODE = [
  "bench/README.md",
  "test/rig/tikv-clients/README.md",
  "test/rig/tidb/README.md",
  "test/tools/planted/README.md",
  "test/tools/mutation/README.md",
  "scenarios/README.md",
  "scenarios/regressions/README.md",
  "sim/checkers/README.md",
];

export function allPages(): readonly string[] {
  const top = readdirSync(ROOT).filter((name) => name.endsWith(".md"));
  return [...top, ...BESIDE_CODE, ...filesIn("docs", ".md")];
}
