/** The releases of Rutile, and builds of releases and commits for upgrade tests and comparisons. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

/** Each release has fixtures. The checks run only `LAST_RELEASE` and `OLDEST_PEER`. */
export const RELEASES = {
  "0.1.0": { commit: "5bd8bf9", level: 1 },
  "0.2.0": { commit: "08666da6", level: 2 },
  "0.3.0": { commit: "145bb275", level: 3 },
  "0.4.0": { commit: "97ea8b1e", level: 4 },
  "0.5.0": { commit: "398b4445", level: 5 },
  "0.6.0": { commit: "5c99a400", level: 6 },
  "0.7.0": { commit: "3dd1d455", level: 7 },
  "0.8.0": { commit: "114a27f8", level: 8 },
  "0.9.0": { commit: "8a0e4458", level: 9 },
  "0.10.0": { commit: "e796c999", level: 10 },
  "0.11.0": { commit: "31af3f67", level: 11 },
  "0.12.0": { commit: "57da2267", level: 11 },
  "0.13.0": { commit: "02bc74e6", level: 11 },
  "0.14.0": { commit: "28016906", level: 12 },
  "0.15.0": { commit: "392005b0", level: 13 },
} as const;

export type Release = keyof typeof RELEASES;

export const LAST_RELEASE: Release = Object.keys(RELEASES).at(-1) as Release;

/** The oldest release whose nodes may run beside those of this build. */
export const OLDEST_PEER: Release = "0.11.0";

export const ROOT: string = fileURLToPath(new URL("../../", import.meta.url));

/** The command of a built checkout. */
export function cliIn(checkout: string): string {
  const { bin } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as {
    readonly bin: { readonly rutile: string };
  };
  return resolve(checkout, bin.rutile);
}

/** From the command's file: each module in this layout, and in that of release 0.14.0. */
const MODULES = {
  client: ["../client/index.js", "client/index.js"],
  embedded: ["../embedded/index.js", "embedded/index.js"],
  ctl: ["ctl/commands/all.js", "../admin/cli/ctl.js"],
  backup: ["backup/command.js", "../admin/cli/backup.js"],
  backupPorts: ["../backup/core/ports.js", "../engine/client/backup/ports.js"],
} as const;

export type ModuleName = keyof typeof MODULES;

/** A compiled module of the build whose command is `cli`. */
export const moduleOf = (cli: string, name: ModuleName): URL =>
  new URL(MODULES[name][cli.endsWith("main.js") ? 0 : 1], pathToFileURL(cli));

/** The paths in a built checkout that its command needs. */
export const commandFilesIn = (checkout: string): readonly string[] =>
  cliIn(checkout).endsWith("main.js")
    ? ["dist/cli/main.js", "dist/bundle"]
    : ["dist/runtime/cli.js", "dist/runtime/bundle"];

export const CURRENT_CLI: string = cliIn(ROOT);

/** The environment variable that may name a built checkout of the release. */
export const variableOf = (release: Release): string =>
  `RUTILE_RELEASED_${release.replaceAll(".", "_")}`;

/** The abbreviated hash of a commit, branch or tag; undefined if the history lacks it. */
export function resolveCommit(name: string): string | undefined {
  const args = ["rev-parse", "--verify", "--short=8", "--end-of-options", `${name}^{commit}`];
  const { status, stdout } = spawnSync("git", args, { cwd: ROOT, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

/** The command of a release or a commit, as `packagedCheckout` finds it. */
export function builtCli(name: string): string | undefined {
  const checkout = packagedCheckout(name);
  return checkout && cliIn(checkout);
}

export const releasedCli: (release: Release) => string | undefined = builtCli;

/**
 * A built checkout of a release or a commit: the one that the release's variable names, or one that
 * its own `npm ci` has built in `.released/`. Undefined if the history lacks the commit, as a
 * shallow clone does.
 */
export function packagedCheckout(name: string): string | undefined {
  const release = Object.hasOwn(RELEASES, name) ? (name as Release) : undefined;
  const given = release && process.env[variableOf(release)];
  if (given !== undefined) {
    if (!existsSync(cliIn(given)))
      throw new Error(`${given}, the checkout of ${name}, is not built`);
    return resolve(given);
  }
  const commit = resolveCommit(release === undefined ? name : RELEASES[release].commit);
  if (commit === undefined) return undefined;
  const checkout = join(ROOT, ".released", `${commit}-packaged`);
  if (!existsSync(checkout)) build(name, commit, checkout);
  return checkout;
}

/** Builds in a folder of its own, so that `checkout` is either missing or complete. */
function build(name: string, commit: string, checkout: string): void {
  console.error(`building ${name}`);
  mkdirSync(join(checkout, ".."), { recursive: true });
  const cwd = mkdtempSync(`${checkout}-`);
  try {
    const input = execFileSync("git", ["archive", commit], { cwd: ROOT, maxBuffer: 1 << 28 });
    execFileSync("tar", ["-xf", "-"], { cwd, input });
    const flags = ["--prefer-offline", "--no-audit", "--no-fund"];
    execFileSync("npm", ["ci", ...flags], { cwd, stdio: ["ignore", 2, 2] });
    // Another process may have built the same commit meanwhile.
    if (!existsSync(checkout)) renameSync(cwd, checkout);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
