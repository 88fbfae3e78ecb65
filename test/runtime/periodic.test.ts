import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { every } from "../../runtime/periodic.ts";
import { suite } from "../harness.ts";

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

test("a period that the timer cannot keep is refused", () => {
  for (const ms of [0, 100, 750]) assert.throws(() => every(ms, () => undefined), /multiple/);
});

test.run();
