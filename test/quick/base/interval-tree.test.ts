import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import * as intervals from "../../../engine/base/interval-tree.ts";
import { isEmptyRange, within } from "../../../engine/base/range.ts";
import { suite } from "../../harness.ts";

const test = suite("base: interval tree");

const anyKey = fc.stringMatching(/^[a-d]{0,2}$/).map(Key);
const anyRange = fc.record({ start: anyKey, end: anyKey }).filter((one) => !isEmptyRange(one));

test("a search finds exactly the overlapping intervals, after inserts and removals", async () => {
  const anySteps = fc.array(fc.tuple(anyRange, fc.boolean()), { maxLength: 60, size: "max" });
  await fc.assert(
    fc.property(anySteps, anyRange, (steps, range) => {
      const all = steps.map(([one, stays], id) => ({ ...one, id, stays }));
      let tree = all.reduce<intervals.IntervalTree>(intervals.insert, undefined);
      for (const one of all) if (!one.stays) tree = intervals.remove(tree, one);
      const found: number[] = [];
      intervals.forEachOverlapping(tree, range, (id) => void found.push(id));
      assert.equal(
        found.sort((a, b) => a - b),
        all.filter((one) => one.stays && !isEmptyRange(within(one, range))).map(({ id }) => id),
      );
    }),
  );
});

test("the tree stays balanced when the intervals come in order", () => {
  let tree: intervals.IntervalTree;
  for (let id = 0; id < 1023; id++)
    tree = intervals.insert(tree, { start: Key("a"), end: Key("b"), id });
  assert.is(tree?.height, 10);
});

test.run();
