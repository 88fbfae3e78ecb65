import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { MACOS_SKIPS } from "../../rig/systems/needs.ts";
import { Verdict } from "../../rig/systems/verdict.ts";

const test = suite("runs on other systems");

async function statusOf(status: number, ...lines: string[]): Promise<number> {
  const verdict = new Verdict(MACOS_SKIPS, () => undefined);
  await verdict.add(lines, Promise.resolve(status));
  return verdict.conclude();
}

test("a skip passes only for something that the system lacks", async () => {
  const counts = "1 passed, 0 failed, 1 skipped";
  assert.is(await statusOf(0, 'skipped "a": only Linux has /proc', counts), 0);
  assert.is(await statusOf(0, 'skipped "a": only Linux and macOS have FIFOs', counts), 1);
  assert.is(await statusOf(0, counts), 1);
});

test("a failed test, a lack of counts and an error status each fail", async () => {
  assert.is(await statusOf(0, "1 passed, 1 failed, 0 skipped"), 1);
  assert.is(await statusOf(0), 1);
  assert.is(await statusOf(1, "1 passed, 0 failed, 0 skipped"), 1);
});

test.run();
