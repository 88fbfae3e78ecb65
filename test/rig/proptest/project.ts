/** Temporary projects for the tests of `load`. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";

const root = realpathSync(mkdtempSync(join(tmpdir(), "rutile modules-")));
process.on("exit", () => rmSync(root, { recursive: true }));

/** Writes the files to a new folder, and returns the URL of the first. */
export function project(files: Readonly<Record<string, string>>): URL {
  const folder = mkdtempSync(join(root, "project-"));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return pathToFileURL(join(folder, Object.keys(files)[0]!));
}
