import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { skip, suite, tally } from "../../harness.ts";
import { scheduleIn } from "../../rig/sim/playing.ts";

const test = suite("the test runner");

/** Set when this file runs itself. It can name a way in which the nested run hangs. */
const NESTED = process.env["RUTILE_NESTED_TEST"];
if (NESTED === "waits") await new Promise(() => setInterval(() => undefined, 1000));
if (NESTED === "blocks") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
if (NESTED !== undefined)
  console.log(`sample ${(await fc.sample(fc.nat(), { numRuns: 20 })).join()}`);

function runNested(variables: Record<string, string> = {}, ...filters: readonly string[]) {
  if (NESTED !== undefined) skip("nested run");
  const main = fileURLToPath(new URL("../../main.js", import.meta.url));
  const env = { ...process.env, RUTILE_NESTED_TEST: "1", ...variables };
  const args = [main, "harness.test", ...filters];
  const run = spawnSync(process.execPath, args, { env, encoding: "utf8" });
  return { status: run.status, output: run.stdout + run.stderr };
}

test("property tests take the printed seed", async () => {
  const { output } = runNested({ FC_SEED: "77" });
  assert.match(output, "FC_SEED=77");
  const sample = await fc.sample(fc.nat(), { seed: 77, numRuns: 20 });
  assert.match(output, `sample ${sample.join()}`);
});

test("a file that waits for ever or blocks its thread fails, and is named", () => {
  for (const way of ["waits", "blocks"]) {
    const { status, output } = runNested({ RUTILE_NESTED_TEST: way, TEST_TIMEOUT: "2" });
    assert.match(output, "FAIL: medium/runner/harness did not end within 2 s");
    assert.is.not(status, 0);
  }
});

test("a skipped test is not counted as passed", () => {
  const { status, output } = runNested();
  assert.match(output, "1 passed, 0 failed, 5 skipped");
  assert.is(status, 0);
});

test("a filter that selects nothing is an error, even beside one that matches", () => {
  const { status, output } = runNested({}, "no-such-file");
  assert.match(output, "no test file matches no-such-file");
  assert.is(status, 1);
});

if (NESTED?.startsWith("checks:") === true) {
  test.withChecks("nested checks", async () => {
    for (const outcome of NESTED.split(":").slice(1)) {
      if (outcome === "pass") tally.passed("one");
      if (outcome === "fail") tally.failed("another", "its reason");
    }
  });
}

test("each check counts as a test, and a test fails with a check or without any", () => {
  const endOf = (checks: string) => {
    const variables = { RUTILE_NESTED_TEST: `checks:${checks}`, TEST_TITLE: "nested checks" };
    const { status, output } = runNested(variables);
    return [status, output.includes("FAIL"), /^\d+ passed, \d+ failed/m.exec(output)?.[0]];
  };
  assert.equal(endOf("pass:pass"), [0, false, "2 passed, 0 failed"]);
  assert.equal(endOf("fail:pass:fail"), [1, true, "1 passed, 2 failed"]);
  assert.equal(endOf(""), [1, true, "0 passed, 1 failed"]);
});

test("a regression schedule with an unknown fault type does not load", () => {
  const file = new URL(
    "../../../../test/fixtures/releases/schedules/0.13.0.schedule",
    import.meta.url,
  );
  const renamed = readFileSync(file, "utf8").replace("fault crash", "fault flood");
  assert.throws(() => scheduleIn(Buffer.from(renamed)), /:\d+: .*flood/);
});

test.run();
