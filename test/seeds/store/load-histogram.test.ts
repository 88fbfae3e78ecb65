import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import {
  bucketsAbove,
  type Histogram,
  histogramOf,
  planSplit,
} from "../../../engine/store/load/histogram.ts";
import { weighBy } from "../../../engine/store/load/samples.ts";
import type { Sample } from "../../../engine/store/load/state.ts";
import { suite } from "../../harness.ts";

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

type Request = Pick<Sample, "type" | "mutation">;
const PUT: Request = { type: "one_phase_commit", mutation: "put" };
const DELETE: Request = { type: "one_phase_commit", mutation: "delete" };
const GET: Request = { type: "get" };
const SCAN: Request = { type: "scan" };

const keyOf = (row: number): Key => encodeMemcomparable(Key(String(row).padStart(6, "0")));

/** `rowsOf` gives the rows of each request. `below` draws a number. */
function histogramFor(
  rowsOf: (i: number, below: (end: number) => number) => readonly number[],
  requestOf: (i: number) => Request = () => PUT,
  flow: typeof FLOW = FLOW,
): Histogram {
  let state = 1;
  const below = (end: number): number => (state = (state * 48_271) % 0x7fffffff) % end;
  const samples = Array.from({ length: COUNT }, (_, i): Sample => {
    const rows = rowsOf(i, below);
    const key = keyOf(rows[i % rows.length]!);
    const range = { first: keyOf(Math.min(...rows)), last: keyOf(Math.max(...rows)) };
    return { ...requestOf(i), isRaw: false, key, ...range, keys: rows.length, bytes: 0 };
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
    assert.is(bucketsAbove(histogram, 0.99)[0]?.kind, kind);
  }
});

test("ascending keys under several prefixes are divided by prefix", () => {
  const plan = planSplit(
    histogramFor((i) => [(i % 4) * 10_000 + i]),
    12,
  );
  assert.equal([plan.keys.length, plan.largestShare], [3, 1 / 4]);
});

/** The split keys of queues, 100,000 rows apart. A scan starts at its queue's first row. */
function splitQueues(count: number, length: number, head: readonly Request[]): readonly Key[] {
  const requests = [PUT, ...head];
  const stepOf = (i: number): number => Math.floor(i / count) % requests.length;
  const rowOf = (i: number): number =>
    requests[stepOf(i)] === SCAN ? 0 : 1 + i + (stepOf(i) === 0 ? length : 0);
  const histogram = histogramFor(
    (i) => [(i % count) * 100_000 + rowOf(i)],
    (i) => requests[stepOf(i)]!,
  );
  return planSplit(histogram, 6).keys;
}

test("queues are divided from each other, but no head from its tail", () => {
  for (const head of [[DELETE], [GET], [SCAN, DELETE], [GET, PUT, DELETE]]) {
    for (const length of [10, 300, 1000, 1400, 1800, 50_000]) {
      const name = JSON.stringify({ head, length });
      assert.equal(splitQueues(1, length, head), [], name);
      const [key, ...others] = splitQueues(2, length, head);
      assert.ok(key! >= keyOf(100_000) && key! < keyOf(100_000 + COUNT / 2), name);
      assert.equal(others, [], name);
    }
  }
});

test("random reads below ascending keys are divided", () => {
  const histogram = histogramFor(
    (i, below) => [i % 4 === 0 ? 100_000 + i : below(100_000)],
    (i) => (i % 4 === 0 ? PUT : GET),
  );
  assert.ok(planSplit(histogram, 6).keys.length >= 3);
});

test("a key with half of the work gets a part of its own", () => {
  const histogram = histogramFor((i, below) => [i % 2 === 0 ? 500 : below(1000)]);
  assert.is(bucketsAbove(histogram, 0.4)[0]?.key, keyOf(500));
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
    (i) => (i % 10 === 0 ? SCAN : GET),
    { ...FLOW, reads: 10, readKeys: 9 + 1000 },
  );
  assert.ok(planSplit(histogram, 3).largestShare < 0.4);
});

test.run();
