// Makes the code that the package ships: one split bundle for its exports, its command and all
// threads and processes. Each module is in one chunk, so a class is the same for every entry point.
// Node needs three times as long to load the modules one by one. They stay in a clone, for the
// tests and for the simulator's tools, which name and replace single modules.
import { copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { buildName } from "../dist/simhost/campaign/build.js";

const root = fileURLToPath(new URL("../", import.meta.url));
const dist = join(root, "dist");
const FOLDER = join(dist, "runtime/bundle");
const MSGPACK = join(root, "node_modules/@msgpack/msgpack");
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** Entry points by their name in the bundle. */
const EXPORTS = {
  index: "simhost/no-entry-point",
  client: "runtime/client/index",
  embedded: "runtime/embedded/index",
  simulation: "simhost/simulation/index",
  arbitrary: "simhost/simulation/arbitrary",
};
/** Entry points whose compiled modules only import the bundle, so that tests start them quickly. */
const REPLACED = [
  "runtime/cli",
  "runtime/cli/store-thread",
  "runtime/cli/supervised-store",
  "runtime/embedded/nodes",
  "runtime/jobs/store-worker",
];
/** Entry points that a module starts by `new URL("NAME.js", import.meta.url)`. */
const STARTED = [
  "admin/playground/tidb-supervisor",
  "runtime/coprocessor/offload-worker",
  "runtime/embedded/job-worker",
  "runtime/files/reader-child",
  "runtime/plugins/worker",
  "simhost/cli/sim",
  "simhost/coverage/probe",
  "simhost/scenarios/own-package",
];
/** These load nothing that they do not import. rutile/embedded is the first. */
const QUICK = [
  "runtime/embedded/index",
  "runtime/client/index",
  "runtime/cli",
  "runtime/jobs/store-worker",
  "runtime/files/reader-child",
  "runtime/plugins/worker",
  "admin/cli/backup",
  "admin/cli/cert",
  "admin/cli/ctl",
  "admin/cli/playground",
  "runtime/cli/pd-server",
  "runtime/cli/tikv-server",
];
/** Compiled modules that `bundle-libraries.mjs` has made. */
const WITH_LIBRARIES = ["sim/specification/fast-check", "runtime/client/typed/tuple"];

const sourceOf = (module) => join(root, module === "runtime/cli" ? "cli/cli.ts" : `${module}.ts`);
const moduleOf = (path) =>
  path === sourceOf("runtime/cli") ? "runtime/cli" : relative(root, path).replace(/\.ts$/, "");
const slashed = (path) => path.replaceAll("\\", "/");

const imports = new Map();
/** The files of the project that a source loads at once, or that a declaration file names. */
function importsOf(file) {
  const [pattern, extension] = file.endsWith(".d.ts")
    ? [/(?:from |import[ (])"(\..*?)\.[jt]s"/g, ".d.ts"]
    : [/^(?:import|export) (?!type )(?:[\w\s{},*]* from )?"(\..*?)\.[jt]s";/gm, ".ts"];
  if (!imports.has(file)) {
    const paths = [...readFileSync(file, "utf8").matchAll(pattern)];
    imports.set(
      file,
      paths.map(([, path]) => join(dirname(file), path + extension)),
    );
  }
  return imports.get(file);
}

function reachable(files) {
  const found = new Set(files);
  for (const file of found) for (const imported of importsOf(file)) found.add(imported);
  return found;
}

// esbuild makes a chunk for each set of entry points that share code, and Node takes a millisecond
// for each. So the modules of rutile/embedded form a group if the same of `QUICK` load them, and
// a module outside a group imports all of it or nothing.
const loadedBy = QUICK.map((module) => reachable([sourceOf(module)]));
const groupOf = (file) =>
  loadedBy[0].has(file) ? loadedBy.map((files) => Number(files.has(file))).join("") : undefined;
const importOf = (path) => `import ${JSON.stringify(path)};`;
const membersOf = (group) => [...loadedBy[0]].filter((file) => groupOf(file) === group);

function importOfGroups(file) {
  const groups = new Set(importsOf(file).map(groupOf));
  for (const own of [undefined, groupOf(file)]) groups.delete(own);
  return [...groups].map((group) => importOf(`group:${group}`)).join("");
}

// The nodes of an embedded database keep Node's own timers, but the client follows fake ones.
const REAL_TIMERS = sourceOf("runtime/embedded/real-timers");
const withRealTimers = reachable([sourceOf("runtime/embedded/nodes")]);
for (const file of reachable([REAL_TIMERS, sourceOf(EXPORTS.client)])) withRealTimers.delete(file);
const TIMERS = readFileSync(REAL_TIMERS, "utf8").match(/(?<=export const | as )\w+(?=:| \})/g);

function importOfTimers(text) {
  const isGlobal = (name) => !new RegExp(`import {[^}]*\\b${name}\\b`).test(text);
  const names = TIMERS.filter((name) => text.includes(name) && isGlobal(name));
  return names.length === 0 ? "" : `import {${names}} from ${JSON.stringify(REAL_TIMERS)};`;
}

/** A module finds other entry points in the bundle, and other files from its compiled location. */
function withLocations(module, text) {
  const location = slashed(relative(FOLDER, join(dist, `${module}.js`)));
  return text.replaceAll(/"([\w./-]+)\.js", import\.meta\.url|import\.meta\.url/g, (_, path) => {
    if (path === undefined) return `new URL("${location}", import.meta.url).href`;
    const started = slashed(join(dirname(module), path));
    if (![...REPLACED, ...STARTED].includes(started))
      throw new Error(`${module} starts ${started}, which is not listed in tools/bundle.mjs`);
    return `"./${basename(started)}.js", import.meta.url`;
  });
}

function load({ path }) {
  const module = slashed(moduleOf(path));
  if (WITH_LIBRARIES.includes(module))
    return { contents: readFileSync(join(dist, `${module}.js`)), loader: "js" };
  if (path === REAL_TIMERS) return undefined;
  const text = readFileSync(path, "utf8");
  const timers = module.startsWith("runtime/") && withRealTimers.has(path);
  // This module also runs in an application's bundle, which may have no URL.
  const located = module === "runtime/embedded/nodes" ? text : withLocations(module, text);
  return {
    contents: importOfGroups(path) + (timers ? importOfTimers(text) : "") + located,
    loader: "ts",
  };
}

function setup(plugin) {
  plugin.onLoad({ filter: /\.ts$/ }, load);
  plugin.onResolve({ filter: /^group:/ }, ({ path }) => ({
    path: path.slice(6),
    namespace: "group",
  }));
  plugin.onLoad({ filter: /./, namespace: "group" }, ({ path }) => ({
    contents: membersOf(path).map(importOf).join(""),
    resolveDir: root,
  }));
  // Every process loads this library, and its own files take 20 ms.
  plugin.onResolve({ filter: /^@msgpack\/msgpack$/ }, () => ({
    path: join(MSGPACK, "dist.esm/index.mjs"),
  }));
}

const entries = [
  ...Object.entries(EXPORTS),
  ...[...REPLACED, ...STARTED].map((module) => [basename(module), module]),
];
rmSync(FOLDER, { recursive: true, force: true });
await build({
  absWorkingDir: root,
  entryPoints: entries.map(([out, module]) => ({ in: sourceOf(module), out })),
  outdir: FOLDER,
  bundle: true,
  splitting: true,
  packages: "external",
  format: "esm",
  platform: "node",
  target: "es2023",
  plugins: [{ name: "load", setup }],
  logLevel: "warning",
});
copyFileSync(join(MSGPACK, "LICENSE"), join(FOLDER, "LICENSE-msgpack"));
writeFileSync(join(FOLDER, "build-name"), buildName());
for (const module of REPLACED) {
  const file = join(dist, `${module}.js`);
  const bundled = slashed(relative(dirname(file), join(FOLDER, basename(file))));
  writeFileSync(file, `#!/usr/bin/env node\nexport * from "./${bundled}";\n`);
}

// Below dist, the package's name means the compiled modules. This file is not shipped.
const exports = Object.fromEntries(
  Object.entries(manifest.exports)
    .filter(([, target]) => target.default !== undefined)
    .map(([path, target]) => [path, `./${EXPORTS[basename(target.default, ".js")]}.js`]),
);
const { name, type } = manifest;
writeFileSync(join(dist, "package.json"), JSON.stringify({ name, type, exports }));

// npm packs only the declarations that an export reaches.
const declarations = reachable(
  Object.values(manifest.exports).flatMap(({ types }) => (types ? join(root, types) : [])),
);
const kept = [...declarations].map((file) => `!/${slashed(relative(dist, file))}\n`);
writeFileSync(join(dist, ".npmignore"), `*.d.ts\n${kept.sort().join("")}`);
