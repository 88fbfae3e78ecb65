/** The last release of Rutile, built, for tests and benchmarks of upgrades. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

export const RELEASED_COMMIT = "5bd8bf9";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const CLI = "dist/runtime/cli.js";

export const CURRENT_CLI: string = join(ROOT, CLI);

/**
 * The release's `cli.js`: in the built checkout that `RUTILE_RELEASED` names, or built once from
 * this repository's history. Undefined if the history lacks the commit, as a shallow clone does.
 */
export function releasedCli(): string | undefined {
  const given = process.env["RUTILE_RELEASED"];
  if (given !== undefined) {
    if (!existsSync(join(given, CLI))) throw new Error(`RUTILE_RELEASED: ${given} has no ${CLI}`);
    return resolve(given, CLI);
  }
  // Below the root, so that it finds the installed dependencies.
  const cache = join(ROOT, ".released");
  const built = join(cache, RELEASED_COMMIT);
  if (existsSync(built)) return join(built, CLI);
  const archive = spawnSync("git", ["archive", RELEASED_COMMIT], { cwd: ROOT, maxBuffer: 1 << 28 });
  if (archive.status !== 0) return undefined;
  mkdirSync(cache, { recursive: true });
  const cwd = mkdtempSync(join(cache, "build-"));
  try {
    execFileSync("tar", ["-xf", "-"], { cwd, input: archive.stdout });
    const tsc = join(ROOT, "node_modules/.bin/tsc");
    execFileSync(tsc, ["-b", "runtime", "--noCheck"], { cwd, stdio: "inherit" });
    mkdirSync(join(cwd, "package"));
    for (const kept of ["dist", "package.json"])
      renameSync(join(cwd, kept), join(cwd, "package", kept));
    if (!existsSync(built)) renameSync(join(cwd, "package"), built);
  } finally {
    rmSync(cwd, { recursive: true });
  }
  return join(built, CLI);
}
