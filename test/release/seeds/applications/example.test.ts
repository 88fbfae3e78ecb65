import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";

const test = suite("examples/payments.mjs");

function run(...args: string[]): string {
  const file = fileURLToPath(new URL("../../../../../examples/payments.mjs", import.meta.url));
  const ended = spawnSync(process.execPath, [file, ...args], { encoding: "utf8" });
  return `${ended.status} ${ended.stdout}${ended.stderr}`;
}

test("it passes without a bug, and finds each of its bugs", () => {
  assert.match(run(), /^0 .*sent once/s);
  assert.match(run("retry-debits-again"), /^1 .*the ledger adds up to.*payments\.mjs:\d+/s);
  for (const bug of ["outbox-after-commit", "removed-before-sent"])
    assert.match(run(bug), /^1 .*has not reached the bank/s);
});

test.run();
