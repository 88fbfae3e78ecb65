// npm's `prepare` script: builds the package. npm runs it without the development dependencies for
// `npm pack` of a fresh clone and for a global install from a git URL, so it installs them first.
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  unlinkSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = realpathSync(fileURLToPath(new URL("..", import.meta.url)));
const { env } = process;
const isGlobal = env.npm_config_global === "true" || env.npm_config_location === "global";
/** npm sets this variable for the nested `npm install` in its temporary clone of a git URL. */
const isNestedInstall = env._PACOTE_NO_PREPARE_ !== undefined;

function npm(...args) {
  // The outer command's options are inherited through the environment.
  const local = ["--global=false", "--location=project", "--dry-run=false", `--prefix=${root}`];
  // Standard output belongs to the outer command: `npm pack` prints the file name there.
  const options = { cwd: root, stdio: ["ignore", 2, 2] };
  const { status } = env.npm_execpath?.endsWith("npm-cli.js")
    ? spawnSync(process.execPath, [env.npm_execpath, ...args, ...local], options)
    : spawnSync("npm", [...args, ...local], options);
  if (status !== 0) process.exit(status ?? 1);
}

// The nested install inherits --global, and so replaces the package's new directory by a link to
// the temporary clone. npm would then unpack into that clone and delete it. The link goes before the
// build, because no later installation could replace it after an interruption.
function restoreGlobalDirectory() {
  const lib = process.platform === "win32" ? "" : "lib";
  const target = join(env.npm_config_global_prefix, lib, "node_modules", env.npm_package_name);
  if (!existsSync(target) || !lstatSync(target).isSymbolicLink()) return undefined;
  if (realpathSync(target) !== root) return undefined;
  unlinkSync(target);
  mkdirSync(target);
  return target;
}

/** The runtime dependencies were in the directory that the link has replaced. */
function copyRuntimeDependencies(target) {
  const { packages } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
  for (const [path, { dev, devOptional, link }] of Object.entries(packages)) {
    if (dev || devOptional || link || !path.startsWith("node_modules/")) continue;
    if (existsSync(join(root, path)))
      cpSync(join(root, path), join(target, path), { recursive: true, verbatimSymlinks: true });
  }
}

/** npm writes its own lock file last, so an interrupted `npm ci` leaves none. */
const hasBuildTools = () =>
  ["typescript", ".package-lock.json"].every((name) =>
    existsSync(join(root, "node_modules", name)),
  );

// After the nested install, npm runs this script again.
if (!(isGlobal && isNestedInstall)) {
  const isTemporaryClone = /[\\/]tmp[\\/]git-clone\w+$/.test(root);
  const target = isGlobal && isTemporaryClone ? restoreGlobalDirectory() : undefined;
  if (!hasBuildTools()) {
    console.error("installing the tools that build Rutile");
    npm("ci", "--include=dev", "--include=optional", "--ignore-scripts", "--no-audit", "--no-fund");
  }
  console.error("building Rutile");
  npm("run", "--silent", "build");
  if (target !== undefined) copyRuntimeDependencies(target);
}
