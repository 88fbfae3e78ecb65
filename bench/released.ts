/** Releases and other commits of Rutile, built, for upgrade tests and comparisons. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { buildSync } from "esbuild";

/** The environment `variable` may name a built checkout. */
export const RELEASES = {
  "0.1.0": { commit: "5bd8bf9", level: 1, variable: "RUTILE_RELEASED" },
  "0.2.0": { commit: "08666da6", level: 2, variable: "RUTILE_RELEASED_0_2_0" },
  "0.3.0": { commit: "145bb275", level: 3, variable: "RUTILE_RELEASED_0_3_0" },
  "0.4.0": { commit: "97ea8b1e", level: 4, variable: "RUTILE_RELEASED_0_4_0" },
  "0.5.0": { commit: "398b4445", level: 5, variable: "RUTILE_RELEASED_0_5_0" },
  "0.6.0": { commit: "5c99a400", level: 6, variable: "RUTILE_RELEASED_0_6_0" },
  "0.7.0": { commit: "3dd1d455", level: 7, variable: "RUTILE_RELEASED_0_7_0" },
  "0.8.0": { commit: "114a27f8", level: 8, variable: "RUTILE_RELEASED_0_8_0" },
  "0.9.0": { commit: "8a0e4458", level: 9, variable: "RUTILE_RELEASED_0_9_0" },
  "0.10.0": { commit: "e796c999", level: 10, variable: "RUTILE_RELEASED_0_10_0" },
  "0.11.0": { commit: "31af3f67", level: 11, variable: "RUTILE_RELEASED_0_11_0" },
  "0.12.0": { commit: "57da2267", level: 11, variable: "RUTILE_RELEASED_0_12_0" },
  "0.13.0": { commit: "02bc74e6", level: 11, variable: "RUTILE_RELEASED_0_13_0" },
  "0.14.0": { commit: "28016906", level: 12, variable: "RUTILE_RELEASED_0_14_0" },
} as const;

export type Release = keyof typeof RELEASES;

export const LAST_RELEASE: Release = Object.keys(RELEASES).at(-1) as Release;

export const ROOT: string = fileURLToPath(new URL("../../", import.meta.url));
const CLI = "dist/runtime/cli.js";
/** What the binary may load. */
const FOLDERS = ["engine", "runtime", "admin", "cli", "sim", "scenarios", "simhost", "chaos"];
/** The first module of each process and thread of a node, below `runtime/`. */
export const NODE_ENTRIES: readonly string[] = [
  "cli.js",
  "cli/store-thread.js",
  "cli/supervised-store.js",
  "files/reader-child.js",
  "jobs/store-worker.js",
];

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
} as const;

export type ModuleName = keyof typeof MODULES;

/** A compiled module of the build whose command is `cli`. */
export const moduleOf = (cli: string, name: ModuleName): URL =>
  new URL(MODULES[name][cli.endsWith("main.js") ? 0 : 1], pathToFileURL(cli));

export const CURRENT_CLI: string = cliIn(ROOT);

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
  const built = builtOnce(commit, commit, (checkout) => {
    const target = join(checkout, "package");
    transpile(checkout, target);
    bundleNodes(join(target, "dist"));
    return target;
  });
  return built && join(built, CLI);
}

/**
 * A checkout of a release or a commit after its own `npm ci`, which builds it. That takes longer
 * than `builtCli`, but gives the libraries and the start of processes that users have.
 */
export function packagedCheckout(name: string): string | undefined {
  const release = Object.hasOwn(RELEASES, name) ? RELEASES[name as Release] : undefined;
  const given = release && process.env[release.variable];
  if (given !== undefined) return resolve(given);
  const commit = resolveCommit(release?.commit ?? name);
  if (commit === undefined) return undefined;
  return builtOnce(commit, `${commit}-packaged`, (cwd) => {
    console.error(`building ${name}`);
    execFileSync("npm", ["ci", "--no-audit", "--no-fund"], { cwd, stdio: ["ignore", 2, 2] });
    return cwd;
  });
}

/** `build` gets a checkout of the commit, and returns the folder that is kept under `name`. */
function builtOnce(
  commit: string,
  name: string,
  build: (checkout: string) => string,
): string | undefined {
  // Below the root, so that it finds the installed dependencies.
  const cache = join(ROOT, ".released");
  const built = join(cache, name);
  if (existsSync(built)) return built;
  const archive = spawnSync("git", ["archive", commit], { cwd: ROOT, maxBuffer: 1 << 28 });
  if (archive.status !== 0) return undefined;
  mkdirSync(cache, { recursive: true });
  const cwd = mkdtempSync(join(cache, "build-"));
  try {
    execFileSync("tar", ["-xf", "-"], { cwd, input: archive.stdout });
    const result = build(cwd);
    if (!existsSync(built)) renameSync(result, built);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
  return built;
}

/** Writes the modules that `tsc -b` would, without checking types or writing declarations. */
function transpile(checkout: string, target: string): void {
  if (!existsSync(join(checkout, "engine/protocol/gen")))
    execFileSync(process.execPath, ["tools/protoc/main.mjs"], { cwd: checkout, stdio: "inherit" });
  for (const folder of FOLDERS.filter((name) => existsSync(join(checkout, name)))) {
    const outbase = join(checkout, folder);
    const { outputFiles } = buildSync({
      entryPoints: readdirSync(outbase, { recursive: true, encoding: "utf8" })
        .filter((name) => name.endsWith(".ts") && !name.endsWith(".d.ts"))
        .map((name) => join(outbase, name)),
      outbase,
      outdir: join(target, "dist", folder === "cli" ? "runtime" : folder),
      target: "es2023",
      write: false,
    });
    for (const { path, text } of outputFiles) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text.replaceAll(/((?:from |import[ (]\s*)"\.[^"]*)\.ts"/g, '$1.js"'));
    }
  }
  renameSync(join(checkout, "package.json"), join(target, "package.json"));
}

/**
 * Makes nodes start from a bundle, in less than half the time. The libraries and the simulator
 * still run from their modules.
 */
function bundleNodes(dist: string): void {
  const outdir = join(dist, "runtime/bundle");
  const entryPoints = NODE_ENTRIES.map((name) => join(dist, "runtime", name)).filter(existsSync);
  // esbuild has no synchronous plugins, so the modules are edited while it reads them.
  const originals = new Map<string, string>();
  for (const name of readdirSync(dist, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".js")) continue;
    const path = join(dist, name);
    const text = readFileSync(path, "utf8");
    const located = text
      .replace(/import\(("\S+\/sim\.js")\)/, "import(new URL($1, import.meta.url))")
      .replaceAll("import.meta.url", () => `new URL("../../${name}", import.meta.url).href`);
    if (located === text) continue;
    originals.set(path, text);
    writeFileSync(path, located);
  }
  buildSync({
    entryPoints,
    entryNames: "[name]",
    outdir,
    bundle: true,
    splitting: true,
    packages: "external",
    format: "esm",
    platform: "node",
  });
  for (const [path, text] of originals) writeFileSync(path, text);
  for (const path of entryPoints) {
    const bundled = relative(dirname(path), join(outdir, basename(path)));
    writeFileSync(path, `#!/usr/bin/env node\nexport * from "./${bundled}";\n`);
  }
}
