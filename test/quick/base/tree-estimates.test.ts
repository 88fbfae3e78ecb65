import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import * as tree from "../../../engine/base/tree.ts";
import { estimateCounts, type CountEstimate } from "../../../engine/base/tree-estimates.ts";
import { suite } from "../../harness.ts";

const test = suite("tree portions");

const keyOf = (n: number): Key => String.fromCharCode(n >> 8, n & 0xff) as Key;
const KEYS = 20_000;

/** Numbers below `KEYS` in ascending, descending or scattered order. */
const ORDERS: readonly ((i: number) => number)[] = [
  (i) => i,
  (i) => KEYS - 1 - i,
  (i) => (i * 7919 + 17) % KEYS,
];

const TREES = ORDERS.map((order) => {
  const edit = tree.edit(tree.empty<number>());
  for (let i = 0; i < KEYS; i++) edit.set(keyOf(order(i)), i);
  return edit.done();
});

const total = (estimates: readonly CountEstimate[]): number =>
  estimates.reduce((sum, { count }) => sum + count, 0);

test("portions of a range say about how many entries it has, and where", async () => {
  const anyBound = fc.nat(KEYS);
  const anyMost = fc.constantFrom(3, 100, 1000, Number.POSITIVE_INFINITY);
  await fc.assert(
    fc.property(fc.constantFrom(...TREES), anyBound, anyBound, anyMost, (own, a, b, most) => {
      const [from, to] = a < b ? [a, b] : [b, a];
      const end = to === KEYS ? EMPTY_KEY : keyOf(to);
      const estimates = estimateCounts(own, keyOf(from), end, most);
      const error = Math.abs(total(estimates) - (to - from));
      assert.ok(error <= 64 + 0.2 * (to - from), `${total(estimates)} for ${to - from}`);
      for (const [i, { key, count }] of estimates.entries()) {
        assert.ok(count <= most, `a estimate of ${count}`);
        assert.ok(key >= keyOf(from) && (end === EMPTY_KEY || key < end));
        assert.ok(i === 0 || key > estimates[i - 1]!.key, "portions ascend");
      }
    }),
    { numRuns: 300 },
  );
});

test("a small tree is known exactly, and an empty one has no portions", () => {
  const edit = tree.edit(tree.empty<number>());
  assert.equal(estimateCounts(edit.done(), EMPTY_KEY, EMPTY_KEY, 1), []);
  const small = tree.edit(tree.empty<number>());
  for (let i = 0; i < 5; i++) small.set(keyOf(i), i);
  assert.equal(estimateCounts(small.done(), keyOf(1), keyOf(4), 2), [
    { key: keyOf(1), count: 2 },
    { key: keyOf(3), count: 1 },
  ]);
});

test.run();
