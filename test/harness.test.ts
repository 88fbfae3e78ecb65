import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { skip, suite } from "./harness.ts";
import { scheduleIn } from "./sim/playing.ts";

const test = suite("the test runner");

function runNested(...filters: readonly string[]): { status: number | null; output: string } {
  if (process.env["RUTILE_NESTED_TEST"] !== undefined) skip("nested run");
  const main = fileURLToPath(new URL("main.js", import.meta.url));
  const env = { ...process.env, RUTILE_NESTED_TEST: "1" };
  const run = spawnSync(process.execPath, [main, ...filters], { env, encoding: "utf8" });
  return { status: run.status, output: run.stdout + run.stderr };
}

test("a skipped test is not counted as passed", () => {
  const { status, output } = runNested("harness.test");
  assert.match(output, "1 passed, 0 failed, 2 skipped");
  assert.is(status, 0);
});

test("a filter that selects nothing is an error, even beside one that matches", () => {
  const { status, output } = runNested("harness.test", "no-such-file");
  assert.match(output, "no test file matches no-such-file");
  assert.is(status, 1);
});

test("a regression schedule with an unknown fault type does not load", () => {
  const file = new URL("../../test/upgrade/schedules/0.1.0.schedule", import.meta.url);
  const renamed = readFileSync(file, "latin1").replace(/(strike.\xa4type.)./, "$1X");
  assert.throws(() => scheduleIn(Buffer.from(renamed, "latin1")), /drops 1 unknown fault/);
});

test.run();
