import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { Now } from "../../../engine/base/time.ts";
import { LOGICAL_END } from "../../../engine/placement/oracle/allocator.ts";
import {
  advanceTo,
  begin,
  grant,
  type Granted,
  nextWindow,
  type Oracle,
  withEstimate,
  withLimit,
  withoutProposal,
} from "../../../engine/placement/oracle/oracle.ts";
import {
  firstEstimate,
  follow,
  followExactly,
  type TimeEstimate,
} from "../../../engine/placement/oracle/time-estimate.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/oracle");
const WINDOW_MS = 3_000;

const beginAt = (windowEnd: number, now: Now): Oracle =>
  begin(
    windowEnd,
    firstEstimate({ windowEnd, windowLengthMs: 1000, clockOffsetMs: 0, clockDoubtMs: 0 }, now),
  );

const followed = (oracle: Oracle, now: Now): Oracle =>
  withEstimate(oracle, follow(oracle.estimate, oracle.allocator.physical, now));

const saved = (oracle: Oracle, limit: number): Oracle =>
  withLimit(oracle, limit, oracle.estimate.followed, WINDOW_MS);

/** A leader at `wallMs` whose first window is stored. */
function ready(wallMs: number, storedLimit = 0): Oracle {
  return stored(
    followed(beginAt(storedLimit, { monotonicMs: 0, wallMs }), { monotonicMs: 0, wallMs }),
  );
}

function stored(oracle: Oracle): Oracle {
  const window = nextWindow(oracle, WINDOW_MS);
  return window === undefined ? oracle : saved(window.oracle, window.limit);
}

function granted(oracle: Oracle, count: number): { oracle: Oracle; granted: Granted } {
  const result = grant(oracle, count);
  assert.ok(result !== undefined);
  return result;
}

test("nothing is granted before a window is stored", () => {
  assert.is(grant(beginAt(0, { monotonicMs: 0, wallMs: 1_000 }), 1), undefined);
});

test("a new leader begins at the stored limit where its clock is behind it", () => {
  assert.equal(granted(ready(1_000, 9_000), 1).granted, { physical: 9_000, logical: 1 });
});

test("the logical count of a grant is the largest of the counts granted", () => {
  const first = granted(ready(1_000), 10);
  assert.equal(first.granted, { physical: 1_000, logical: 10 });
  assert.equal(granted(first.oracle, 5).granted, { physical: 1_000, logical: 15 });
});

test("a batch that no longer fits the millisecond starts the next one", () => {
  const first = granted(ready(1_000), LOGICAL_END - 1);
  assert.is(first.granted.logical, LOGICAL_END - 1);
  assert.equal(granted(first.oracle, 2).granted, { physical: 1_001, logical: 2 });
});

test("no grant reaches the limit of the stored window", () => {
  let oracle = ready(1_000);
  for (let i = 0; i < WINDOW_MS; i++) oracle = granted(oracle, LOGICAL_END - 1).oracle;
  assert.is(grant(oracle, LOGICAL_END - 1), undefined);
});

test("a wall clock that steps back a little is waited for", () => {
  const oracle = followed(ready(50_000), { monotonicMs: 10, wallMs: 49_010 });
  assert.equal(granted(oracle, 1).granted, { physical: 50_000, logical: 1 });
});

test("time goes on at full speed when the wall clock steps far back", () => {
  let oracle = ready(50_000);
  for (let at = 1; at <= 1_000; at++) {
    oracle = followed(oracle, { monotonicMs: at, wallMs: 40_000 + at });
  }
  assert.is(oracle.allocator.physical, 51_000);
});

test("a wall clock that leaps ahead is followed, and nothing is granted before its window", () => {
  const oracle = followed(ready(50_000), { monotonicMs: 100, wallMs: 9_000_000 });
  assert.is(grant(oracle, 1), undefined);
  assert.is(granted(stored(oracle), 1).granted.physical, 9_000_000);
});

test("a fake clock moves time by exactly its steps forwards", () => {
  let oracle = ready(50_000);
  const times = [50_000, 49_900, 49_950, 10_000, 70_000].map((wallMs, i) => {
    oracle = withEstimate(
      oracle,
      followExactly(oracle.estimate, { monotonicMs: i * 5000, wallMs }),
    );
    return oracle.allocator.physical;
  });
  assert.equal(times, [50_000, 50_000, 50_050, 50_050, 110_050]);
});

test("fractions of a millisecond add up", () => {
  let oracle = ready(1_000);
  for (let at = 0.25; at <= 10; at += 0.25) {
    oracle = followed(oracle, { monotonicMs: at, wallMs: 1_000 + at });
  }
  assert.is(oracle.allocator.physical, 1_010);
});

test("a clock that shows no possible time does no harm", () => {
  for (const wallMs of [Number.NaN, -5, Number.POSITIVE_INFINITY, 1e300]) {
    const { physical } = granted(ready(wallMs, 7), 1).granted;
    assert.ok(physical >= 7 && physical < 2 ** 46);
  }
});

test("one window is asked for at a time, when more than half of the last is used up", () => {
  const asked = nextWindow(beginAt(0, { monotonicMs: 0, wallMs: 1_000 }), WINDOW_MS);
  assert.ok(asked !== undefined);
  assert.is(asked.limit, 4_000);
  assert.is(nextWindow(asked.oracle, WINDOW_MS), undefined);
  const oracle = saved(asked.oracle, 4_000);
  const early = followed(oracle, { monotonicMs: 1_500, wallMs: 2_500 });
  assert.is(nextWindow(early, WINDOW_MS), undefined);
  const late = followed(early, { monotonicMs: 1_501, wallMs: 2_501 });
  assert.is(nextWindow(late, WINDOW_MS)?.limit, 5_501);
});

type Event =
  | { type: "grant"; count: number }
  | { type: "pass"; ms: number }
  | { type: "step"; ms: number }
  | { type: "store" }
  | { type: "elect" };

const anyEvent: fc.Arbitrary<Event> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      type: fc.constant("grant" as const),
      count: fc.oneof(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: LOGICAL_END - 1 })),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant("pass" as const),
      ms: fc.integer({ min: 0, max: 4_000 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant("step" as const),
      ms: fc.integer({ min: -1e7, max: 1e7 }),
    }),
  },
  { weight: 3, arbitrary: fc.constant<Event>({ type: "store" }) },
  { weight: 1, arbitrary: fc.constant<Event>({ type: "elect" }) },
);

test("grants only rise, over every leader, clock and lost proposal", async () => {
  const property = fc.property(fc.array(anyEvent, { maxLength: 80 }), (events) => {
    let now = { monotonicMs: 0, wallMs: 1e9 };
    let durable = 0;
    let proposed: number | undefined;
    let oracle = beginAt(durable, now);
    let last: Granted = { physical: -1, logical: 0 };
    for (const event of events) {
      if (event.type === "pass") {
        now = { monotonicMs: now.monotonicMs + event.ms, wallMs: now.wallMs + event.ms };
      } else if (event.type === "step") {
        now = { ...now, wallMs: now.wallMs + event.ms };
      } else if (event.type === "elect") {
        oracle = beginAt(durable, now);
        proposed = undefined;
      } else if (event.type === "store" && proposed !== undefined) {
        durable = Math.max(durable, proposed);
        oracle = saved(oracle, proposed);
        proposed = undefined;
      } else if (event.type === "grant") {
        oracle = followed(oracle, now);
        const result = grant(oracle, event.count);
        if (result === undefined) continue;
        const { physical, logical } = result.granted;
        assert.ok(physical < durable, "a grant lies below the stored limit");
        const firstLogical = logical - event.count + 1;
        assert.ok(firstLogical >= 0 && logical < LOGICAL_END);
        assert.ok(
          physical > last.physical || (physical === last.physical && firstLogical > last.logical),
        );
        ({ oracle } = result);
        last = result.granted;
      }
      const window = nextWindow(oracle, WINDOW_MS);
      if (window !== undefined) {
        ({ oracle } = window);
        proposed = window.limit;
      }
    }
  });
  await fc.assert(property);
});

/** Mostly times that are close enough to collide, and sometimes any number at all. */
const anyMs = fc.oneof(
  { weight: 20, arbitrary: fc.integer({ min: -5, max: 30 }) },
  { weight: 6, arbitrary: fc.nat(120).map((quarters) => quarters / 4) },
  { weight: 1, arbitrary: fc.double() },
  { weight: 1, arbitrary: fc.constantFrom(NaN, Infinity, -Infinity, 2 ** 53 - 3, 2 ** 53) },
);
const anyEstimate: fc.Arbitrary<TimeEstimate> = fc.record({
  timeMs: anyMs,
  offsetMs: anyMs,
  doubtMs: anyMs,
  followed: fc.record({ monotonicMs: anyMs, wallMs: anyMs }),
  heldUntilMs: fc.oneof(fc.constant(-Infinity), anyMs),
});
const anyAction = fc.record({
  type: fc.constantFrom(
    "estimate",
    "advance",
    "commit",
    "commit",
    "drop",
    "elect",
    "commit and elect",
  ),
  estimate: anyEstimate,
  windowMs: fc.constantFrom(2, 3, 12, WINDOW_MS),
  counts: fc.array(fc.constantFrom(1, 2, LOGICAL_END / 2, LOGICAL_END - 1), { maxLength: 4 }),
});

test("timestamps are unique and increase across leaders, for any estimates of the time", async () => {
  let grants = 0;
  const anyActions = fc.array(anyAction, { maxLength: 40, size: "max" });
  const property = fc.property(anyEstimate, anyActions, (first, actions) => {
    let [windowEnd, last, oracle] = [0, -1n, begin(0, first)];
    let proposed: number | undefined;
    for (const { type, estimate, windowMs, counts } of actions) {
      if (type === "estimate") oracle = withEstimate(oracle, estimate);
      else if (type === "advance") oracle = advanceTo(oracle, estimate.timeMs);
      else {
        if (type.startsWith("commit") && proposed !== undefined) {
          windowEnd = Math.max(windowEnd, proposed);
          oracle = withLimit(oracle, proposed, estimate.followed, windowMs);
        }
        if (type === "drop") oracle = withoutProposal(oracle);
        if (type.endsWith("elect")) oracle = begin(windowEnd, estimate);
        proposed = undefined;
      }
      const window = nextWindow(oracle, windowMs);
      if (window !== undefined) [oracle, proposed] = [window.oracle, window.limit];
      for (const count of counts) {
        const result = grant(oracle, count);
        if (result === undefined) continue;
        const { physical, logical } = result.granted;
        assert.ok(physical < windowEnd, "a grant lies in a stored window");
        assert.ok(logical >= count - 1 && logical < LOGICAL_END, "a grant fits its millisecond");
        const largest = BigInt(physical) * BigInt(LOGICAL_END) + BigInt(logical);
        assert.ok(largest - BigInt(count) >= last, "a grant lies above all earlier ones");
        [oracle, last] = [result.oracle, largest];
        grants += 1;
      }
    }
  });
  await fc.assert(property, { numRuns: 500 });
  assert.ok(grants > 1000, `only ${grants} grants were judged`);
});

test.run();
