/** Identifies the running build and its origin for campaign reports. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { findPackageJSON } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import type { Origin } from "../../../sim/frontends/commands.ts";
import { RUTILE_VERSION } from "../../../runtime/version.ts";

const BUILT = fileURLToPath(new URL("../../../", import.meta.url));
/** The modules that, with their imports, decide what a seed does and how it is counted. */
const ENTRIES: readonly string[] = ["sim/frontends/commands.js", "scenarios/index.js"];
/** Imports and re-exports as the compiler leaves them: at the beginning of a line. */
const IMPORTS = /^(?:import|export)(?:[\s\w$*,{}]* from)? "([^"]+)";/gm;

/**
 * A hash of all code that a simulated run needs, as it lies in `root`, and of its packages'
 * versions. Files that nobody imports do not count: the compiler leaves those of deleted sources.
 */
export function buildName(root: string = BUILT): string {
  const files = new Map<string, Uint8Array>();
  const packages = new Set<string>();
  const visit = (path: string): void => {
    if (files.has(path)) return;
    const bytes = readFileSync(path);
    files.set(path, bytes);
    for (const [, name = ""] of bytes.toString().matchAll(IMPORTS)) {
      if (name.startsWith(".")) visit(join(dirname(path), name));
      else packages.add(name);
    }
  };
  for (const entry of ENTRIES) visit(join(root, entry));
  const hash = createHash("sha256");
  for (const [path, bytes] of [...files].sort(([a], [b]) => (a < b ? -1 : 1))) {
    hash.update(`${relative(root, path).replaceAll("\\", "/")} ${bytes.length}\n`).update(bytes);
  }
  for (const name of [...packages].sort()) hash.update(`${name} ${versionOf(name)}\n`);
  return hash.digest("hex").slice(0, 16);
}

function versionOf(name: string): string {
  const file = findPackageJSON(name, import.meta.url)!;
  return (JSON.parse(readFileSync(file, "utf8")) as { version: string }).version;
}

/** The build id, cached so that a rebuild does not change it while this process runs. */
export function build(): string {
  // The package has no modules, but the id that they had when it was bundled.
  return (own ??= existsSync(join(BUILT, ENTRIES[0]!))
    ? buildName()
    : readFileSync(join(BUILT, "bundle/build-name"), "utf8"));
}
let own: string | undefined;

export const origin = (): Origin => ({
  begun: new Date().toISOString(),
  release: RUTILE_VERSION,
  commit: commit(),
  node: process.version,
});

/** The clone's commit, or `RUTILE_COMMIT` outside a clone; otherwise empty. */
function commit(): string {
  const clone = join(BUILT, "..");
  if (!existsSync(join(clone, ".git"))) return process.env["RUTILE_COMMIT"] ?? "";
  const what = ["describe", "--always", "--exclude=*", "--abbrev=12", "--dirty=, modified"];
  try {
    return execFileSync("git", ["-C", clone, ...what], { encoding: "utf8", stdio: "pipe" }).trim();
  } catch {
    return "";
  }
}
