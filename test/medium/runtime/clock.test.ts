import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { clockReader } from "../../../runtime/clock.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/clock");

const PAUSE = fc.integer({ min: 1100, max: 86_400_000 });
const EVENT = fc.record({
  runMs: fc.integer({ min: 2, max: 5000 }),
  /** The thread loses the processor for so long, before it reads the wall clock. */
  waitMs: fc.oneof(fc.constant(0), fc.nat(3000)),
  wallLeapMs: fc.oneof(
    fc.constant(0),
    PAUSE,
    PAUSE.map((ms) => -ms),
  ),
  uptimeLeapMs: fc.oneof(fc.constant(0), PAUSE),
});

test("a pause that either clock shows is reported, and neither a wait nor a step back is", async () => {
  await fc.assert(
    fc.property(fc.array(EVENT), (events) => {
      let [nowMs, wallLeadMs, uptimeLeadMs, waitMs] = [0, 1.7e12, 5000, 0];
      const read = clockReader({
        monotonic: () => nowMs,
        wall: () => (nowMs += waitMs) + wallLeadMs,
        uptime: () => Math.floor((nowMs + uptimeLeadMs) / 10) * 10,
      });
      let expectedMs = read().resumedAtMs;
      assert.is(expectedMs, -Infinity);
      for (const event of events) {
        const startMs = (nowMs += event.runMs);
        waitMs = event.waitMs;
        wallLeadMs += event.wallLeapMs;
        uptimeLeadMs += event.uptimeLeapMs;
        if (event.wallLeapMs > 0 || event.uptimeLeapMs > 0) expectedMs = startMs;
        const { monotonicMs, resumedAtMs } = read();
        assert.equal([monotonicMs, resumedAtMs], [startMs, expectedMs]);
      }
    }),
  );
});

test("a busy thread reads the uptime ten times a second, and at once after a gap", () => {
  let [nowMs, sleptMs, uptimes] = [0, 0, 0];
  const read = clockReader({
    monotonic: () => nowMs,
    wall: () => nowMs,
    // It drifts by 0.05 %, which would add up to more than the tolerance.
    uptime: () => (uptimes++, nowMs * 1.0005 + sleptMs),
  });
  for (; nowMs < 100_000; nowMs++) assert.is(read().resumedAtMs, -Infinity);
  assert.is(uptimes, 1000);
  nowMs += 1;
  assert.is(read().resumedAtMs, -Infinity);
  nowMs += 2;
  sleptMs += 1100;
  assert.is(read().resumedAtMs, nowMs);
});

test("an uptime of whole seconds is no pause, and still shows one that the wall clock hides", () => {
  let [nowMs, sleptMs] = [0, 0];
  const read = clockReader({
    monotonic: () => nowMs,
    wall: () => nowMs,
    uptime: () => Math.floor((nowMs + 5300 + sleptMs) / 1000) * 1000,
  });
  for (; nowMs < 20_000; nowMs += 7) assert.is(read().resumedAtMs, -Infinity);
  sleptMs += 2100;
  assert.is(read().resumedAtMs, nowMs);
});

test.run();
