/**
 * The packed package in a project of its own. Under each test runner a simulation runs, and what is
 * not simulated is named by its line; the programs of the guide pass TypeScript; `rutile/embedded`
 * and the example work. Needs the registry of npm.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterRun, suite } from "../../harness.ts";
import { withNodes } from "../../../bench/cluster/nodes.ts";
import { checkLocalServer, checkReloads } from "../../rig/package/dev-server.ts";
import { checkFastCheck, FAST_CHECK_VERSIONS } from "../../rig/package/fast-check.ts";
import { checkInstall, NPM_VERSIONS } from "../../rig/package/install.ts";
import { checkNext, checkNextOnCluster } from "../../rig/package/next.ts";

const exec = promisify(execFile);
const root = fileURLToPath(new URL("../../../../", import.meta.url));

const EXAMPLE = join(root, "examples", "job-queue");
const CLI = "node_modules/rutile/dist/cli/main.js";
const MAX_FILES = 600;
const MAX_BYTES = 16e6;
const TSC = "node_modules/typescript/bin/tsc";

const PACKAGES = [
  "@types/node@26.6.13",
  "esbuild@0.28.2",
  "@types/react@19.3.5",
  "fast-check@5.0.1",
  "hono@5.0.9",
  "jest@30.5.2",
  "msw@3.0.13",
  "next@16.5.3",
  "nock@15.0.7",
  "react@19.3.1",
  "react-dom@19.3.1",
  "tsx@4.23.18",
  "typescript@7.1.2",
  "uvu@0.5.6",
  "vite@8.4.6",
  "vitest@5.1.2",
];

interface Runner {
  readonly name: string;
  /** What its test files begin and end with. */
  readonly head: string;
  readonly tail?: string;
  /** What Node is given before the file. */
  readonly args: readonly string[];
}

const RUNNERS: readonly Runner[] = [
  { name: "uvu", head: 'import { test } from "uvu";', tail: "test.run();", args: [] },
  { name: "node:test", head: 'import { test } from "node:test";', args: ["--test"] },
  {
    name: "Vitest",
    head: 'import { test } from "vitest";',
    args: ["node_modules/vitest/vitest.mjs", "run"],
  },
  {
    name: "Jest",
    head: "",
    args: ["--experimental-vm-modules", "node_modules/jest/bin/jest.js"],
  },
];

/** What every runner is to run. */
const TESTS = `
import { readFile } from "node:fs/promises";
import { simulate } from "rutile/sim";

const CALM = { faults: [], members: 1, settings: "usual" };

test("a simulation runs", async () => {
  const { value } = await simulate(async ({ txn }) => {
    console.log("as loggers do");
    await txn.transaction((t) => t.put("key", "value"));
    return txn.transaction(async (t) => String.fromCharCode(...(await t.get("key"))));
  }, CALM);
  if (value !== "value") throw new Error("read " + value);
});

test("a stub of fetch and Node's thread pool work, with faults at calls", async () => {
  globalThis.fetch = async () => new Response("paid");
  await simulate(async ({ txn }) => {
    const digest = await crypto.subtle.digest("SHA-256", await (await fetch("/")).arrayBuffer());
    await txn.put("key", new Uint8Array(digest));
  }, { ...CALM, stores: 1, faults: ["interleavings"] });
});

test("each process loads its own modules, whose lines are named", async () => {
  const count = async ({ load }) => (await load("./counter.js")).next();
  const both = (sim) => Promise.all([sim.process(count), sim.process(count)]);
  const { value } = await simulate(both, CALM);
  if (String(value) !== "1,1") throw new Error("counted " + value);
  const now = async ({ load }) => (await load("./counter.js")).now();
  const { message } = await simulate(now, CALM).catch((error) => error);
  if (!/^Date.now.. at .*counter.ts:5:/.test(message)) throw new Error(message);
});

for (const real of [() => Date.now(), () => readFile("package.json")]) {
  test("it does not run with " + real, async () => {
    const run = simulate(async () => real(), CALM);
    const problem = await run.then(() => "nothing", ({ message }) => message.split("\\n")[0]);
    const named = /^[\\w.]+\\(\\) at .*smoke\\.test\\.js:\\d+:\\d+: /;
    if (!named.test(problem)) throw new Error(problem);
  });
}
`;

const COUNTER = `import "hono";
type Count = number;
let count: Count = 0;
export const next = () => ++count;
export const now = () => Date.now();
`;

const MOCKS = [
  `import { http } from "msw";
   import { setupServer } from "msw/node";
   setupServer(http.get(BANK, () => new Response("paid"))).listen();`,
  `import nock from "nock";
   nock(BANK).get("/").twice().delay(50).reply(200, "paid");`,
].map(
  (mock) => `
import { simulate } from "rutile/sim";
import nodeHttp from "node:http";
const BANK = "http://127.0.0.1:4001";
${mock}
console.log((await simulate(async () => (await fetch(BANK)).text(), { faults: [] })).value);
const get = () =>
  new Promise((resolve) => nodeHttp.get(BANK, (answer) => answer.on("data", resolve)));
console.log(String((await simulate(get, { faults: [] })).value));
`,
);

/** Counts its runs. */
const EMBEDDED = `
import { ClientError, codecs, subspace } from "rutile/client";
import { type Database, open } from "rutile/embedded";

const counts = subspace("counts", { key: ["string"], value: codecs.json<number>() });

void open("counts").then(async ({ client, close }: Database) => {
  const runs = ((await counts.get(client, ["runs"])) ?? 0) + 1;
  await counts.put(client, ["runs"], runs);
  await close();
  console.log(runs, await client.timestamp().catch((error) => error instanceof ClientError));
});
`;

/** Passes only if it shares the client library with the command. */
const SCENARIO = `
import { ClientError, connectTxn } from "rutile/client";
import { defineScenario } from "rutile/sim";

async function write({ txn }) {
  await connectTxn("127.0.0.1:1").client.put("key", "value");
  if (!(await txn.get(0).catch((error) => error instanceof ClientError))) throw new Error("a copy");
}

const smoke = defineScenario({ duration: "1s", workload: { clients: 1, operations: { write } } });
export { smoke as default };
`;

const test = suite("the packed package");

const project = mkdtempSync(join(tmpdir(), "rutile-package-"));
afterRun(() => rmSync(project, { recursive: true }));
let installation: Promise<string> | undefined;

for (const version of NPM_VERSIONS) {
  test(`npm ${version} installs the command, also after an interruption`, () =>
    checkInstall(root, join(project, `npm-${version}`), version));
}
check("the package is small, and has its examples and each module once", checkFiles);
check("the package passes publint and attw", checkManifest);
check("the package's command runs scenario files, campaigns and pages", checkCommand);
check("the programs of docs/simulate/testing.md pass TypeScript", checkGuide);
for (const runner of RUNNERS) check(`simulations run in ${runner.name}`, () => run(runner));
check("rutile/embedded has strict types, and runs from both module systems", checkEmbedded);
check("an embedded database survives Vite's reloads", () => checkReloads(project));
check("Vite's application moves to servers and back", () => checkLocalServer(project));
check("Next.js runs embedded", () => checkNext(project));
check("Next.js runs on a cluster", () => checkNextOnCluster(project, join(project, CLI)));
check("the example runs embedded, on a cluster and simulated", runExample);
check("the example's property fails only with snapshot isolation", testExample);
check("MSW and nock answer a simulated fetch and node:http", checkMocks);
check("the wallet's property passes, and fails without the idempotency key", testWallet);
// These must be last, because they replace the project's fast-check.
for (const version of FAST_CHECK_VERSIONS)
  check(`fast-check ${version} has matching types, and shrinks a bug`, () =>
    checkFastCheck(project, version, node),
  );

/** Declares a test of the project, in which the package is installed once. */
function check(title: string, body: (tarball: string) => Promise<void>): void {
  test(title, async () => body(await (installation ??= install())));
}

/** Installs the package as it is built, and resolves to its file. */
async function install(): Promise<string> {
  const pack = ["pack", "--ignore-scripts", "--json", root];
  const { stdout } = await exec("npm", pack, { cwd: project, maxBuffer: 1 << 26 });
  const [{ filename }] = JSON.parse(stdout) as [{ readonly filename: string }];
  writeFileSync(join(project, "package.json"), JSON.stringify({ type: "module" }));
  const flags = ["--save-dev", "--no-audit", "--no-fund"];
  await exec("npm", ["install", ...flags, `./${filename}`, ...PACKAGES], { cwd: project });
  return filename;
}

async function checkFiles(): Promise<void> {
  const pathOf = (file: string): string => join(project, "node_modules/rutile", file);
  const entries = await readdir(pathOf(""), { recursive: true });
  const files = entries.filter(
    (file) => !file.startsWith("node_modules") && statSync(pathOf(file)).isFile(),
  );
  const bytes = files.reduce((sum, file) => sum + statSync(pathOf(file)).size, 0);
  const isSmall = (moreFiles: number, moreBytes: number): boolean =>
    files.length + moreFiles <= MAX_FILES && bytes + moreBytes <= MAX_BYTES;
  assert.ok(isSmall(0, 0), `${files.length} files, ${bytes} bytes`);
  assert.ok(files.includes("SECURITY.md") && files.includes("examples/job-queue/main.ts"));
  const unwanted = files.filter((file) => /\.map$|^docs\/design|^dist\/(test|bench)/.test(file));
  assert.deepEqual(unwanted, []);
  const code = files.filter((file) => /^dist\/(?!web\/).*\.js$/.test(file));
  assert.deepEqual(
    code.filter((file) => !file.startsWith("dist/bundle/")),
    ["dist/cli/main.js"],
  );
  // A comment names the source of each part of a chunk.
  const sources = code.flatMap((file) => [
    ...new Set(readFileSync(pathOf(file), "utf8").match(/^\/\/ \S+\.ts$/gm)),
  ]);
  assert.ok(sources.includes("// client/core/errors.ts"));
  assert.equal(new Set(sources).size, sources.length);
  const minified = statSync(pathOf("dist/web/live-worker.js")).size;
  assert.ok(!isSmall(0, minified / 2), "the limit allows another copy of the engine");
  const client = sources.filter((source) => source.startsWith("// client/core/"));
  assert.ok(!isSmall(client.length, 0), "the limit allows modules outside the bundle");
}

async function checkManifest(tarball: string): Promise<void> {
  const bin = join(root, "node_modules/.bin");
  await node(join(bin, "publint"), "run", tarball, "--strict");
  await node(join(bin, "attw"), tarball, "--config-path", join(root, ".attw.json"));
}

/** A clone runs the simulator's modules, so only this check runs its bundle. */
async function checkCommand(): Promise<void> {
  const sim = (line: string): Promise<string> => node(CLI, "sim", ...line.split(" "));
  writeFileSync(join(project, "scenario.mjs"), SCENARIO);
  const report = await sim("scenario.mjs --seeds 1 --never-run never-run.txt");
  assert.match(report, /^raft +\d+ +\d+ +[1-8]?\d\.\d %$/m);
  assert.match(readFileSync(join(project, "never-run.txt"), "utf8"), /^engine\/raft\/\S+\.ts in /m);
  await sim("scenario.mjs --seeds 1 --dir campaign");
  await sim("web --out live.html");
}

async function run({ head, tail = "", args }: Runner): Promise<void> {
  writeFileSync(join(project, "smoke.test.js"), `${head}\n${TESTS}\n${tail}\n`);
  writeFileSync(join(project, "counter.ts"), COUNTER);
  await node(...args, "smoke.test.js");
}

/**
 * The guide names the file of each program before it; a later one takes the place of an earlier.
 */
async function checkGuide(): Promise<void> {
  const text = readFileSync(join(root, "docs/simulate/testing.md"), "utf8");
  const programs = text.matchAll(/`([\w.-]+\.ts)`(?:(?!```)[^])*?\n\n```ts\n([^]*?)^```$/gm);
  const files = new Set<string>();
  const compile = async (): Promise<void> => {
    const options = ["--noEmit", "--strict", "--skipLibCheck", "--target", "es2025"];
    const target = ["--module", "nodenext", ...files];
    await node(TSC, ...options, ...target);
  };
  for (const [, name = "", program = ""] of programs) {
    if (files.has(name)) await compile();
    writeFileSync(join(project, name), program);
    files.add(name);
  }
  if (files.size < 3) throw new Error(`only ${files.size} programs were found`);
  await compile();
}

async function checkEmbedded(): Promise<void> {
  const files = ["embedded.mts", "embedded.cts"];
  for (const file of files) writeFileSync(join(project, file), EMBEDDED);
  const compilerOptions = { strict: true, module: "nodenext", target: "es2025", types: [] };
  writeFileSync(join(project, "embedded.json"), JSON.stringify({ compilerOptions, files }));
  await node(TSC, "-p", "embedded.json");
  assert.match(
    readFileSync(join(project, "embedded.cjs"), "utf8"),
    /require\("rutile\/embedded"\)/,
  );
  assert.equal(await node("embedded.mjs"), "1 true\n");
  assert.equal(await node("embedded.cjs"), "2 true\n");
  assert.ok(existsSync(join(project, "node_modules/rutile/deploy/compose.yaml")));
}

async function checkMocks(): Promise<void> {
  for (const program of MOCKS)
    assert.equal(await node("--input-type=module", "--eval", program), "paid\npaid\n");
}

async function testWallet(): Promise<void> {
  const cwd = join(project, "wallet");
  cpSync(join(project, "node_modules/rutile/examples/wallet"), cwd, { recursive: true });
  await exec("npm", ["test"], { cwd, env: { ...process.env, RUNS: "10", SEED: "1" } });
  const worker = join(cwd, "worker.js");
  writeFileSync(worker, readFileSync(worker, "utf8").replace('"idempotency-key"', '"reference"'));
  const hunt = `
    import * as fc from "fast-check";
    import { property } from "./wallet/property.js";
    console.error = () => {};
    const { cause } = await fc.assert(property, { seed: 1, endOnFailure: true }).catch((e) => e);
    console.log(String(cause));`;
  assert.match(
    await node("--input-type=module", "--eval", hunt),
    /the bank has paid it [2-9] times/,
  );
}

/** Copies and compiles it, once. */
async function buildExample(): Promise<void> {
  if (existsSync(join(project, "example"))) return;
  const filter = (path: string): boolean => !/^(node_modules|dist|data)$/.test(basename(path));
  cpSync(EXAMPLE, join(project, "example"), { recursive: true, filter });
  await node(TSC, "-p", "example");
}

async function runExample(): Promise<void> {
  await buildExample();
  const [, printed] = /```text\n([^]*?)```/.exec(readFileSync(join(EXAMPLE, "README.md"), "utf8"))!;
  await withNodes(async (nodes) => {
    const pd = await nodes.member("pd");
    const cli = join(project, CLI);
    await Promise.all([pd, await nodes.store("store", [pd])].map((one) => one.start(cli)));
    for (const place of ["./data", `http://${pd.address}`, "sim"])
      assert.equal(await node("example/dist/main.js", place), printed, place);
  });
}

async function testExample(): Promise<void> {
  await buildExample();
  const report = await node("--test", "--test-reporter=tap", "example/dist/queue.test.js");
  assert.match(report, /ok 1 - snapshot isolation has write skew[^]*ok 2 - serializable/);
}

/** Resolves to the standard output. */
async function node(...args: readonly string[]): Promise<string> {
  try {
    const env = { RUNS: "10", ...process.env };
    return (await exec(process.execPath, args, { cwd: project, env, timeout: 300_000 })).stdout;
  } catch (error) {
    const { stdout, stderr } = error as { readonly stdout: string; readonly stderr: string };
    throw new Error(`${stdout.slice(-3000)}${stderr.slice(-3000)}`, { cause: error });
  }
}

test.run();
