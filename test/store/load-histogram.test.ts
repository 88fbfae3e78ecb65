import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import {
  busiestBucket,
  type Histogram,
  histogramOf,
  planSplit,
} from "../../engine/store/load/histogram.ts";
import { weighBy } from "../../engine/store/load/samples.ts";
import type { Sample } from "../../engine/store/load/state.ts";
import { suite } from "../harness.ts";

const test = suite("store/load-histogram");

const COUNT = 2000;
const FLOW = {
  region: 1,
  reads: 0,
  readKeys: 0,
  readBytes: 0,
  writes: 0,
  writtenKeys: 0,
  writtenBytes: 0,
};

const keyOf = (row: number): Key => encodeMemcomparable(Key(String(row).padStart(6, "0")));

/** `rowsOf` gives the rows of each request. `below` draws a number. */
function histogramFor(
  rowsOf: (i: number, below: (end: number) => number) => readonly number[],
  typeOf: (i: number) => Sample["type"] = () => "one_phase_commit",
  flow: typeof FLOW = FLOW,
): Histogram {
  let state = 1;
  const below = (end: number): number => (state = (state * 48_271) % 0x7fffffff) % end;
  const samples = Array.from({ length: COUNT }, (_, i): Sample => {
    const rows = rowsOf(i, below);
    const key = keyOf(rows[i % rows.length]!);
    const range = { first: keyOf(Math.min(...rows)), last: keyOf(Math.max(...rows)) };
    return { type: typeOf(i), isRaw: false, key, ...range, keys: rows.length, bytes: 0 };
  });
  return histogramOf(samples, weighBy(flow, samples));
}

test("uniform keys are divided evenly, at no cost", () => {
  const histogram = histogramFor((_, below) => [below(100_000)]);
  for (const parts of [2, 3, 12]) {
    const { keys, largestShare, cost } = planSplit(histogram, parts);
    assert.equal([keys.length + 1, cost], [parts, 1]);
    assert.ok(largestShare < 1.1 / parts);
  }
});

test("one key, ascending keys and descending keys are named, and not divided", () => {
  const loads = [
    ["hot_key", () => [7]],
    ["ascending", (i: number) => [i]],
    ["ascending", (i: number) => [i ^ 15]],
    ["ascending", (i: number) => [COUNT - i]],
  ] as const;
  for (const [kind, rowsOf] of loads) {
    const histogram = histogramFor(rowsOf);
    assert.equal(planSplit(histogram, 6).keys, []);
    assert.is(busiestBucket(histogram).kind, kind);
    assert.ok(busiestBucket(histogram).share > 0.99);
  }
});

test("ascending keys under several prefixes are divided by prefix", () => {
  const plan = planSplit(
    histogramFor((i) => [(i % 4) * 10_000 + i]),
    12,
  );
  assert.equal([plan.keys.length, plan.largestShare], [3, 1 / 4]);
});

test("a key with half of the work gets a part of its own", () => {
  const histogram = histogramFor((i, below) => [i % 2 === 0 ? 500 : below(1000)]);
  assert.is(busiestBucket(histogram).key, keyOf(500));
  for (const parts of [2, 24]) {
    const { keys, largestShare } = planSplit(histogram, parts);
    assert.is(keys.length, 2);
    assert.ok(largestShare < 0.55);
  }
});

test("split keys avoid the ranges within which transactions stay", () => {
  const histogram = histogramFor((_, below) => {
    const tenant = 1000 * below(5);
    return [tenant + below(1000), tenant + below(1000)];
  });
  for (const parts of [2, 3]) {
    const { keys, cost } = planSplit(histogram, parts);
    assert.is(keys.length + 1, parts);
    assert.ok(cost < 1.03, String(cost));
  }
});

test("the cost of a split counts the commits that need a second phase", () => {
  const histogram = histogramFor((_, below) => [below(1000), below(1000)]);
  assert.ok(planSplit(histogram, 3).cost > 2);
});

test("a few long scans outweigh many gets of one key", () => {
  const histogram = histogramFor(
    (i, below) => [i % 10 === 0 ? below(1000) : 0],
    (i) => (i % 10 === 0 ? "scan" : "get"),
    { ...FLOW, reads: 10, readKeys: 9 + 1000 },
  );
  assert.ok(planSplit(histogram, 3).largestShare < 0.4);
});

test.run();
