import * as assert from "uvu/assert";
import * as fc from "fast-check";
import { depthOf } from "../../../../engine/storage/lsm/compaction/debt.ts";
import { suite } from "../../../harness.ts";
import { meta } from "../../../rig/storage/records.ts";

const test = suite("depth of level 0");

test("the depth of level 0 is the length of its longest chain of overlapping tables", async () => {
  const key = fc.integer({ min: 0, max: 25 }).map((at) => String.fromCharCode(97 + at));
  const ranges = fc.array(fc.tuple(key, key), { maxLength: 30 });
  await fc.assert(
    fc.property(ranges, (drawn) => {
      const tables = drawn.map(([a, b], i) => meta(100 - i, a < b ? a : b, a < b ? b : a));
      const piles: number[] = [];
      for (const [i, one] of tables.toReversed().entries()) {
        const below = tables.toReversed().slice(0, i);
        const under = below.map((other, j) =>
          one.smallest <= other.largest && other.smallest <= one.largest ? (piles[j] ?? 0) : 0,
        );
        piles.push(1 + Math.max(0, ...under));
      }
      assert.is(depthOf(tables), Math.max(0, ...piles));
    }),
  );
});

test.run();
