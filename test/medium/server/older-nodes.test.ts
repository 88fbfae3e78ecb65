/** When a member on an older directory gives up its way back. `cluster/upgrade` has real nodes. */
import * as assert from "uvu/assert";
import { type Answer, olderNodeFinder, type OtherNode } from "../../../server/node/older-nodes.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime: a member beside older nodes");
const STORE: OtherNode = { kind: "store", cluster: 1n, id: 1, name: "store 1", address: "s1:1" };

/** The store gives one answer a second, and repeats the last. Infinity if the wait never ends. */
async function secondsWaited(answers: readonly Answer[], isEmpty = false): Promise<number> {
  let seconds = 0;
  const ask = (): Promise<Answer> => Promise.resolve(answers[seconds] ?? answers.at(-1)!);
  const find = olderNodeFinder([STORE], ask, isEmpty, () => 1000 * seconds);
  for (; seconds < 100; seconds++) if ((await find()) === undefined) return seconds;
  return Infinity;
}

test("it starts at once beside stopped and upgraded nodes", async () => {
  for (const answer of ["stopped", 11, 12] as const) assert.is(await secondsWaited([answer]), 0);
  assert.is(await secondsWaited(["unreachable", "stopped"]), 1);
});

test("it waits for an older node that hangs, restarts or is out of reach for a moment", async () => {
  assert.is(await secondsWaited([0]), Infinity);
  assert.is(await secondsWaited(["silent"]), Infinity);
  assert.is(await secondsWaited([10, "stopped", "stopped", 10]), Infinity);
  assert.is(await secondsWaited(["unreachable", "unreachable", 10]), Infinity);
});

test("it starts without a node that never returns", async () => {
  assert.is(await secondsWaited(["unreachable"]), 30);
  assert.is(await secondsWaited([10, 10, "stopped"]), 31);
});

test("an empty member waits only while an older node answers", async () => {
  for (const answer of ["silent", "unreachable"] as const)
    assert.is(await secondsWaited([answer], true), 0);
  assert.is(await secondsWaited([10, 10, "stopped"], true), 2);
});

test.run();
