import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { bytesOf, ValueCopies } from "../../../client/core/bytes.ts";
import { suite } from "../../harness.ts";

const test = suite("client: copies of values");

test("each copy keeps the bytes that its value had", async () => {
  const anyLength = fc.oneof(fc.nat(300), fc.integer({ min: 8000, max: 8400 }));
  await fc.assert(
    fc.property(fc.array(fc.tuple(anyLength, fc.boolean()), { size: "medium" }), (shapes) => {
      const copies = new ValueCopies();
      const pairs = shapes.map(([length, isText], i) => {
        const value = isText ? `é${i}`.repeat(length >> 2) : new Uint8Array(length).fill(i + 1);
        const pair = [copies.of(value), bytesOf(value)] as const;
        if (typeof value !== "string") value.fill(0);
        return pair;
      });
      for (const [copy, expected] of pairs) assert.is(Buffer.compare(copy, expected), 0);
    }),
    { numRuns: 30 },
  );
});

test.run();
