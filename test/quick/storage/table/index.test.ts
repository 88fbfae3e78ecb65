import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key } from "../../../../engine/base/bytes.ts";
import { decodeIndex, IndexBuilder } from "../../../../engine/storage/table/index-block.ts";
import { suite } from "../../../harness.ts";

const test = suite("table index");

const anyKey = fc.stringMatching(/^[ab]{1,5}$/).map((text) => Key(text));

test("an index finds blocks and prefixes as comparisons of its start keys do", async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(anyKey, { minLength: 1, maxLength: 4 }), anyKey, (keys, key) => {
      const starts = keys.toSorted((a, b) => (a < b ? -1 : 1));
      const builder = new IndexBuilder();
      for (const start of starts) builder.add(start, 1);
      const index = decodeIndex(builder.finish(), builder.size, starts.length)!;
      assert.is(
        index.find(key),
        starts.findLastIndex((start) => start <= key),
      );
      for (const [i, start] of starts.entries())
        assert.is(index.startsWith(i, key), start.startsWith(key));
    }),
    { numRuns: 500 },
  );
});

test.run();
