/**
 * `rutile/sim` in a project of its own, as `docs/simulate/testing.md` has it installed: under each
 * test runner a simulation runs, and what is not simulated is named by its line; and the programs
 * of the guide pass TypeScript. Needs the registry of npm. Arguments select runners by part of
 * name.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { createTally } from "../clients/tally.ts";

const exec = promisify(execFile);
const root = fileURLToPath(new URL("../../../", import.meta.url));

const PACKAGES = [
  "@types/node@20.19.9",
  "fast-check@4.10.2",
  "jest@30.5.2",
  "typescript@5.9.3",
  "uvu@0.5.6",
  "vitest@4.1.12",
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

for (const real of [() => Date.now(), () => readFile("package.json")]) {
  test("it does not run with " + real, async () => {
    const run = simulate(async () => real(), CALM);
    const problem = await run.then(() => "nothing", ({ message }) => message.split("\\n")[0]);
    const named = /^[\\w.]+\\(\\) at .*smoke\\.test\\.js:\\d+:\\d+: /;
    if (!named.test(problem)) throw new Error(problem);
  });
}
`;

const tally = createTally();
const wanted = process.argv.slice(2);
const project = mkdtempSync(join(tmpdir(), "rutile-runners-"));
try {
  await install();
  await tally.check("the programs of docs/simulate/testing.md pass TypeScript", checkGuide);
  for (const runner of RUNNERS) {
    if (wanted.length > 0 && !wanted.some((part) => runner.name.includes(part))) continue;
    await tally.check(`simulations run in ${runner.name}`, () => run(runner));
  }
} catch (error) {
  tally.failed("the package is installed", error);
} finally {
  rmSync(project, { recursive: true });
}
tally.end();

/** The package as it is built. */
async function install(): Promise<void> {
  const pack = ["pack", "--ignore-scripts", "--json", root];
  const { stdout } = await exec("npm", pack, { cwd: project, maxBuffer: 1 << 26 });
  const [{ filename }] = JSON.parse(stdout) as [{ readonly filename: string }];
  writeFileSync(join(project, "package.json"), JSON.stringify({ type: "module" }));
  const flags = ["--save-dev", "--no-audit", "--no-fund"];
  await exec("npm", ["install", ...flags, `./${filename}`, ...PACKAGES], { cwd: project });
}

async function run({ head, tail = "", args }: Runner): Promise<void> {
  writeFileSync(join(project, "smoke.test.js"), `${head}\n${TESTS}\n${tail}\n`);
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
    const options = ["--noEmit", "--strict", "--skipLibCheck", "--target", "es2022"];
    const target = ["--module", "nodenext", ...files];
    await node("node_modules/typescript/bin/tsc", ...options, ...target);
  };
  for (const [, name = "", program = ""] of programs) {
    if (files.has(name)) await compile();
    writeFileSync(join(project, name), program);
    files.add(name);
  }
  if (files.size < 3) throw new Error(`only ${files.size} programs were found`);
  await compile();
}

async function node(...args: readonly string[]): Promise<void> {
  try {
    await exec(process.execPath, args, { cwd: project, timeout: 300_000 });
  } catch (error) {
    const { stdout, stderr } = error as { readonly stdout: string; readonly stderr: string };
    throw new Error(`${stdout.slice(-3000)}${stderr.slice(-3000)}`, { cause: error });
  }
}
