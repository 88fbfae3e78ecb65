import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";

const test = suite("the stress command");

function stress(args: string, TEST_TITLE = "") {
  const main = fileURLToPath(new URL("../../tools/stress/main.js", import.meta.url));
  const options = { env: { ...process.env, TEST_TITLE }, encoding: "utf8" } as const;
  const run = spawnSync(process.execPath, [main, ...args.split(" ")], options);
  return `${run.status} ${run.stdout}${run.stderr}`;
}

test("it repeats a file, and ends although its threads are busy", () => {
  assert.match(stress("poison.test --runs 2 --load 1"), /^0 .*run 2 of 2\n2 passed, 0 failed/s);
});

test("it stops at the first run that fails or runs no test", () => {
  assert.match(stress("no-such-file --load 0"), /^1 not ok run 1 .*no test file matches/s);
  assert.match(stress("poison.test --load 0", "no such title"), /^1 .*no test ran.*, 1 failed/s);
});

test("it refuses a wrong number", () => {
  assert.match(stress("poison.test --runs 0"), /^1 .*whole number from 1/);
});

test.run();
