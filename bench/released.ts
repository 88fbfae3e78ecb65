/** Releases and other commits of Rutile, built, for upgrade tests and comparisons. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

/** The environment `variable` may name a built checkout. */
export const RELEASES = {
  "0.1.0": { commit: "5bd8bf9", level: 1, variable: "RUTILE_RELEASED" },
  "0.2.0": { commit: "08666da6", level: 2, variable: "RUTILE_RELEASED_0_2_0" },
  "0.3.0": { commit: "145bb275", level: 3, variable: "RUTILE_RELEASED_0_3_0" },
  "0.4.0": { commit: "97ea8b1e", level: 4, variable: "RUTILE_RELEASED_0_4_0" },
  "0.5.0": { commit: "398b4445", level: 5, variable: "RUTILE_RELEASED_0_5_0" },
} as const;

export type Release = keyof typeof RELEASES;

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const CLI = "dist/runtime/cli.js";

export const CURRENT_CLI: string = join(ROOT, CLI);

/**
 * The release's `cli.js`: in the built checkout that its variable names, or built once from
 * this repository's history. Undefined if the history lacks the commit, as a shallow clone does.
 */
export function releasedCli(release: Release): string | undefined {
  const { commit, variable } = RELEASES[release];
  const given = process.env[variable];
  if (given !== undefined) {
    if (!existsSync(join(given, CLI))) throw new Error(`${variable}: ${given} has no ${CLI}`);
    return resolve(given, CLI);
  }
  return builtCli(commit);
}

/** The abbreviated hash of a commit, branch or tag; undefined if the history lacks it. */
export function resolveCommit(name: string): string | undefined {
  const args = ["rev-parse", "--verify", "--short=8", "--end-of-options", `${name}^{commit}`];
  const { status, stdout } = spawnSync("git", args, { cwd: ROOT, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

/** The `cli.js` of the commit with this hash, built once. Undefined if the history lacks it. */
export function builtCli(commit: string): string | undefined {
  // Below the root, so that it finds the installed dependencies.
  const cache = join(ROOT, ".released");
  const built = join(cache, commit);
  if (existsSync(built)) return join(built, CLI);
  const archive = spawnSync("git", ["archive", commit], { cwd: ROOT, maxBuffer: 1 << 28 });
  if (archive.status !== 0) return undefined;
  mkdirSync(cache, { recursive: true });
  const cwd = mkdtempSync(join(cache, "build-"));
  try {
    execFileSync("tar", ["-xf", "-"], { cwd, input: archive.stdout });
    const tsc = join(ROOT, "node_modules/.bin/tsc");
    // Before 0.2.0 the binary was part of `runtime`.
    const project = existsSync(join(cwd, "cli")) ? "cli" : "runtime";
    execFileSync(tsc, ["-b", project, "--noCheck"], { cwd, stdio: "inherit" });
    mkdirSync(join(cwd, "package"));
    for (const kept of ["dist", "package.json"])
      renameSync(join(cwd, kept), join(cwd, "package", kept));
    if (!existsSync(built)) renameSync(join(cwd, "package"), built);
  } finally {
    rmSync(cwd, { recursive: true });
  }
  return join(built, CLI);
}
