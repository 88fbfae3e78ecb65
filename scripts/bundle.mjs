// Makes the code that the package ships: one split bundle for its exports, its command and all
// threads and processes. Each module is in one chunk, so a class is the same for every entry point.
// Node needs three times as long to load the modules one by one. They stay in a clone, for the
// tests and for the simulator's tools, which name and replace single modules.
import { chmodSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { buildName } from "../dist/cli/sim/campaign/build.js";
import { isSimulated } from "../dist/cli/sim/coverage/simulated.js";
import { markCheckers } from "./mark-checkers.mjs";
import { commandCheck, libraryCheck } from "./node-check.mjs";
import { updateBundle } from "./update-bundle.mjs";
import { writeChanged } from "./write-changed.mjs";

const root = fileURLToPath(new URL("../", import.meta.url));
const dist = join(root, "dist");
const FOLDER = join(dist, "bundle");
/** Every node loads these libraries. Their own files would take 25 ms. */
const INCLUDED = {
  "@msgpack/msgpack": "dist.esm/index.mjs",
  immer: "dist/immer.mjs",
  "xxhash-wasm": "esm/xxhash-wasm.js",
  "zstd-sync": "index.js",
};
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** Entry points by their name in the bundle. */
const EXPORTS = {
  index: "proptest/no-entry-point",
  client: "client/index",
  embedded: "embedded/index",
  simulation: "proptest/index",
  arbitrary: "proptest/arbitrary",
};
/** Entry points whose compiled modules only import the bundle, so that tests start them quickly. */
const REPLACED = [
  "cli/main",
  "cli/server/store-thread",
  "cli/server/supervised-store",
  "embedded/nodes",
  "runtime/jobs/store-worker",
];
/** Entry points that a module starts by `new URL("NAME.js", import.meta.url)`. */
const STARTED = [
  "playground/tidb-supervisor",
  "chaos/processes/reaper",
  "cli/common/own-package",
  "server/coprocessor/offload-worker",
  "embedded/job-worker",
  "runtime/files/reader-child",
  "server/plugins/worker",
  "cli/sim/sim",
  "cli/sim/coverage/probe",
];
/** Entry points that load a part of rutile/embedded's modules, and should not load the rest. */
const TOOLS = ["cli/main", "runtime/files/reader-child", "cli/backup/command", "cli/cert/command"];
const CLIENT = [EXPORTS.client];
const WORKER = ["runtime/jobs/store-worker"];
const DATA_COMMANDS = ["cli/ctl/commands/live", "cli/backup/commands"];
const LAUNCHER = ["cli/server/tikv-server"];
const PLAYGROUND = ["cli/playground/command"];
const MEMBER = ["cli/server/pd-server"];
/** A module is in the first group whose entry points all load it. The last group has the rest. */
const GROUPS = [
  [TOOLS, CLIENT],
  [TOOLS],
  [WORKER, CLIENT],
  [WORKER, LAUNCHER],
  [WORKER],
  [LAUNCHER, CLIENT],
  [CLIENT],
  [LAUNCHER],
  [DATA_COMMANDS],
  [PLAYGROUND],
  [MEMBER],
  [],
];
/** Compiled modules that `bundle-libraries.mjs` has made. */
const WITH_LIBRARIES = ["sim/specification/fast-check"];

const sourceOf = (module) => join(root, `${module}.ts`);
const moduleOf = (path) => relative(root, path).replace(/\.ts$/, "");
const slashed = (path) => path.replaceAll("\\", "/");

const SERVICES = sourceOf("engine/protocol/services");

// Each generated protobuf module adds codecs to the messages of its first half. rutile/embedded
// passes messages as objects, so its modules import that half instead.
const CODECS = /[/\\]protocol[/\\]gen[/\\]\w+\.ts$/;
const withoutCodecs = (file) => (CODECS.test(file) ? file.replace(/ts$/, "messages.ts") : file);

const imports = new Map();
/**
 * The files of the project that a source loads at once, without codecs, or that a declaration file
 * names.
 */
function importsOf(file) {
  const [pattern, extension] = file.endsWith(".d.ts")
    ? [/(?:from |import[ (])"(\..*?)\.[jt]s"/g, ".d.ts"]
    : [/^(?:import|export) (?!type )(?:[\w\s{},*]* from )?"(\..*?)\.[jt]s";/gm, ".ts"];
  if (!imports.has(file)) {
    const paths = [...readFileSync(file, "utf8").matchAll(pattern)];
    imports.set(
      file,
      paths.map(([, path]) => withoutCodecs(join(dirname(file), path + extension))),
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
// for each. So the modules of rutile/embedded form a few groups, and a module outside a group
// imports all of it or nothing.
const embedded = reachable([sourceOf(EXPORTS.embedded)]);
const loadedBy = GROUPS.map((sets) => sets.map((modules) => reachable(modules.map(sourceOf))));
const groupOf = (file) =>
  embedded.has(file) ? loadedBy.findIndex((sets) => sets.every((set) => set.has(file))) : undefined;
const importOf = (path) => `import ${JSON.stringify(path)};`;
const membersOf = (group) => [...embedded].filter((file) => groupOf(file) === group);

function importOfGroups(file) {
  const groups = new Set(importsOf(file).map(groupOf));
  for (const own of [undefined, groupOf(file)]) groups.delete(own);
  return [...groups].map((group) => importOf(`group:${group}`)).join("");
}

/** Any other module may encode the messages that it finds in the table of a service. */
function importOfCodecs(file) {
  if (embedded.has(file) || !importsOf(file).includes(SERVICES)) return "";
  return importsOf(SERVICES)
    .filter((one) => one.endsWith(".messages.ts"))
    .map((one) => importOf(one.replace(/messages\.ts$/, "ts")))
    .join("");
}

// The nodes of an embedded database keep Node's own timers, but the client follows fake ones.
const REAL_TIMERS = sourceOf("embedded/real-timers");
const withRealTimers = reachable([sourceOf("embedded/nodes")]);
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
      throw new Error(`${module} starts ${started}, which is not listed in scripts/bundle.mjs`);
    return `"./${basename(started)}.js", import.meta.url`;
  });
}

function load({ path }) {
  const module = slashed(moduleOf(path));
  if (WITH_LIBRARIES.includes(module))
    return { contents: readFileSync(join(dist, `${module}.js`)), loader: "js" };
  if (path === REAL_TIMERS || CODECS.test(path)) return undefined;
  const text = readFileSync(path, "utf8");
  const timers = !isSimulated(module) && withRealTimers.has(path);
  // This module also runs in an application's bundle, which may have no URL.
  const located = module === "embedded/nodes" ? text : withLocations(module, text);
  return {
    contents:
      importOfGroups(path) + importOfCodecs(path) + (timers ? importOfTimers(text) : "") + located,
    loader: "ts",
  };
}

function setup(plugin) {
  plugin.onLoad({ filter: /\.ts$/ }, load);
  plugin.onResolve({ filter: /\/gen\/\w+\.ts$/ }, ({ path, importer, resolveDir }) =>
    embedded.has(importer) ? { path: withoutCodecs(resolve(resolveDir, path)) } : undefined,
  );
  plugin.onResolve({ filter: /^group:/ }, ({ path }) => ({
    path: path.slice(6),
    namespace: "group",
  }));
  plugin.onLoad({ filter: /./, namespace: "group" }, ({ path }) => ({
    contents: membersOf(Number(path)).map(importOf).join(""),
    resolveDir: root,
  }));
  plugin.onResolve(
    { filter: new RegExp(`^(${Object.keys(INCLUDED).join("|")})$`) },
    ({ path }) => ({
      path: join(root, "node_modules", path, INCLUDED[path]),
    }),
  );
}

const entries = [
  ...Object.entries(EXPORTS),
  ...[...REPLACED, ...STARTED].map((module) => [basename(module), module]),
];
const { outputFiles } = await build({
  absWorkingDir: root,
  entryPoints: entries.map(([out, module]) => ({ in: sourceOf(module), out })),
  outdir: FOLDER,
  write: false,
  bundle: true,
  splitting: true,
  packages: "external",
  format: "esm",
  platform: "node",
  target: "node26",
  // An application's bundler may not parse `using`.
  supported: { using: false },
  banner: { js: libraryCheck(manifest) },
  plugins: [{ name: "load", setup }],
  logLevel: "warning",
  // Such as a function of a codec that rutile/embedded does not load.
  logOverride: { "import-is-undefined": "error" },
});
const files = new Map(outputFiles.map(({ path, text }) => [basename(path), text]));
markCheckers(files);
for (const name of Object.keys(INCLUDED)) {
  const folder = join(root, "node_modules", name);
  const license = readdirSync(folder).find((file) => file.startsWith("LICENSE"));
  files.set(`LICENSE-${basename(name)}`, readFileSync(join(folder, license)));
}
files.set("build-name", buildName());
updateBundle(FOLDER, files);
// `rutile sim` fills this cache, which would keep the chunks of every earlier build.
rmSync(join(dist, "compile-cache"), { recursive: true, force: true, maxRetries: 3 });
for (const module of REPLACED) {
  const file = join(dist, `${module}.js`);
  const bundled = slashed(relative(dirname(file), join(FOLDER, basename(file))));
  const code =
    module === "cli/main"
      ? `${commandCheck(manifest)}\nawait import("${bundled}");`
      : `export * from "./${bundled}";`;
  writeChanged(file, `#!/usr/bin/env node\n${code}\n`);
}
// In a clone, npx sets this mode only at its first call, so a new dist would lack it.
const command = join(root, manifest.bin.rutile);
if ((statSync(command).mode & 0o100) === 0) chmodSync(command, 0o755);
// A clone that has built 0.14.0 still has that command, which would run the old code under this
// release's version number.
rmSync(join(dist, "runtime/cli.js"), { force: true });

// Below dist, the package's name means the compiled modules. This file is not shipped.
const exports = Object.fromEntries(
  Object.entries(manifest.exports)
    .filter(([, target]) => target.default !== undefined)
    .map(([path, target]) => [path, `./${EXPORTS[basename(target.default, ".js")]}.js`]),
);
const { name, type } = manifest;
writeChanged(join(dist, "package.json"), JSON.stringify({ name, type, exports }));

// npm packs only the declarations that an export reaches.
const declarations = reachable(
  Object.values(manifest.exports).flatMap(({ types }) => (types ? join(root, types) : [])),
);
const kept = [...declarations].map((file) => `!/${slashed(relative(dist, file))}\n`);
writeChanged(join(dist, ".npmignore"), `*.d.ts\n${kept.sort().join("")}`);
