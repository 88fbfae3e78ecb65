import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { every } from "../../../runtime/periodic.ts";
import { suite } from "../../harness.ts";

const test = suite("periodic checks");

test("each check keeps its period, and stopping one leaves the others", async () => {
  const calls: string[] = [];
  const stopOnce = every(500, () => {
    calls.push("once");
    stopOnce();
    stopOnce();
  });
  const stops = [every(500, () => calls.push("fast")), every(1000, () => calls.push("slow"))];
  while (!calls.includes("slow")) await sleep(20);
  for (const stop of stops) stop();
  assert.equal(calls.slice(0, 4), ["once", "fast", "fast", "slow"]);
});

test("each pause that exceeds the period is followed by one call", async () => {
  let calls = 0;
  const stop = every(1000, () => (calls += 1));
  const counts: number[] = [];
  for (const pauseMs of [1100, 2100]) {
    const before = calls;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
    await sleep(1);
    // Other timers that are due may run after that one.
    await setImmediate();
    counts.push(calls - before);
  }
  stop();
  assert.equal(counts, [1, 1]);
});

test("a period that the timer cannot keep is refused", () => {
  for (const ms of [0, 100, 750]) assert.throws(() => every(ms, () => undefined), /multiple/);
});

test.run();
