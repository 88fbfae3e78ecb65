/** `rutile sim` in another project: scenario files, and files that release 0.1.0 wrote. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";

const test = suite("rutile sim in another project");

const root = fileURLToPath(new URL("../../../..", import.meta.url));
const project = mkdtempSync(join(tmpdir(), "rutile-project-"));
process.on("exit", () => rmSync(project, { recursive: true }));
mkdirSync(join(project, "node_modules"));
symlinkSync(root, join(project, "node_modules/rutile"));

const write = (name: string, content: string | Uint8Array): void =>
  writeFileSync(join(project, name), content);
const read = (...path: readonly string[]): string => readFileSync(join(...path), "utf8");

/** Asserts the exit status and returns the output. */
function sim(status: number, ...argv: readonly string[]): string {
  const run = spawnSync(process.execPath, [join(root, "dist/cli/main.js"), "sim", ...argv], {
    cwd: project,
    env: { NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] },
    input: "violation\n",
    encoding: "utf8",
    timeout: 300_000,
  });
  assert.is(run.status, status, run.stdout + run.stderr);
  return run.stdout + run.stderr;
}

test("the documented scenario finds, shrinks, draws and debugs its bug", () => {
  const example = read(root, "test/rig/proptest/guide/deposits.mjs");
  assert.ok(read(root, "docs/simulate/scenarios.md").includes(example));
  write("my deposits.mjs", example);
  const batch = sim(1, "my deposits.mjs", "--seeds", "1..4");
  const [, seed = ""] = / rutile sim 'my deposits\.mjs' --seed (\d+)/.exec(batch) ?? [];
  const shrunk = sim(
    0,
    "shrink",
    "my deposits.mjs",
    "--seed",
    seed,
    "--runs",
    "20",
    "--out",
    "s.json",
  );
  const [, before, after] = /from (\d+) faults .* to (\d+) decision/.exec(shrunk) ?? [];
  assert.ok(Number(after) < Number(before), shrunk);
  assert.match(sim(1, "replay", "s.json", "--html", "run.html"), "now: the same");
  assert.match(read(project, "run.html"), `<title>'my deposits.mjs', seed ${seed}</title>`);
  assert.match(sim(0, "debug", "s.json"), 'violated: invariant: "each deposit counts once"');
});

test("a campaign runs a JSON scenario with overrides, and does not resume after an edit", () => {
  const argv = ["a.json", "--stores", "1", "--duration", "1s", "--seeds", "1", "--dir", "c"];
  write("a.json", Buffer.from('\ufeff{ "workload": "bank" }\r\n', "utf16le"));
  assert.match(sim(0, ...argv), /^a\.json --stores 1 --duration 1s +1 +0 /m);
  write("a.json", "{}");
  assert.match(sim(2, ...argv), "different builds");
});

test("a scenario imports rutile/sim where the package is not installed", () => {
  const elsewhere = mkdtempSync(join(tmpdir(), "rutile-no-project-"));
  process.on("exit", () => rmSync(elsewhere, { recursive: true }));
  const file = join(elsewhere, "x.mjs");
  writeFileSync(
    file,
    `import { defineScenario } from "rutile/sim";
     export default defineScenario({ workload: "bank", duration: "1s", cluster: { stores: 1 } });`,
  );
  assert.match(sim(0, file), /^\d+ checks ran \(--verbose lists them\)\nPASS /m);
});

test("a file that does not load is a usage error with its line", () => {
  write("bad.mjs", "\nexport default { a b };");
  assert.match(sim(2, "bad.mjs"), /^error: bad\.mjs: line 2: .*\n$/);
  write("bad.cjs", 'throw new TypeError("a wrong field");');
  write("imports.mjs", 'export { default } from "./bad.cjs";');
  assert.match(sim(2, "imports.mjs"), /^error: imports\.mjs: line 1 of bad\.cjs: a wrong field\n$/);
  write("bad.json", '{\n"duration": "1s",\n}');
  assert.match(sim(2, "bad.json"), /^error: bad\.json: invalid JSON in line 3: .*\n$/);
});

test("a batch of a scenario file shows its standard error, and no coverage points", () => {
  const workload = '{ operations: { say: () => console.error("from the operation") } }';
  const cluster = "{ stores: 1, members: 1 }";
  write(
    "says.mjs",
    `export default { cluster: ${cluster}, duration: "1s", workload: ${workload} };`,
  );
  const batch = sim(0, "says.mjs", "--seeds", "1..1");
  assert.match(batch, "from the operation");
  assert.not.match(batch, "coverage points");
});

test.run();
