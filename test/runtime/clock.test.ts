import fc from "fast-check";
import * as assert from "uvu/assert";
import { clockReader } from "../../runtime/clock.ts";
import { suite } from "../harness.ts";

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

test("a pause that either clock shows is reported, and neither a wait nor a step back is", () => {
  fc.assert(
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

test.run();
