/** A scan's reply that holds batches is the same as one that holds their pairs. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { concatBytes, keyFromBytes } from "../../../engine/base/bytes.ts";
import { Pairs } from "../../../engine/mvcc/read/pairs.ts";
import { KvPair, ScanResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { batchesOf, scanResponseOf } from "../../../engine/protocol/pair-batches.ts";
import { pairCount, replyPayloadBytes, responseBytes } from "../../../engine/protocol/sizes.ts";
import { createWriter, writtenBuffers, writtenView } from "../../../engine/protocol/writer.ts";
import { suite } from "../../harness.ts";

const test = suite("batches of pairs");

/** Two blocks, which are views at an odd offset. */
const BLOCKS = [1, 2].map((step) =>
  Uint8Array.from({ length: 50_000 }, (_, i) => (i * step) % 251).subarray(3),
);
/** Around the borders of varints and of the ways to copy. */
const anyLength = fc.oneof(fc.nat(300), fc.constantFrom(0, 127, 128, 16_383, 16_384, 40_000));
const anyPair = fc.record({
  key: fc.uint8Array({ maxLength: 140, size: "max" }),
  block: fc.constantFrom(...BLOCKS),
  start: fc.nat(9),
  length: anyLength,
});

test("they encode, measure and read like their pairs", async () => {
  const anyBatches = fc.array(fc.array(anyPair), { maxLength: 3 });
  await fc.assert(
    fc.property(anyBatches, fc.boolean(), (lists, hasMore) => {
      const batches = lists.map((list) => {
        const batch = new Pairs();
        for (const { key, block, start, length } of list) {
          batch.keys.copy(key);
          batch.add(block, start, start + length);
        }
        return batch;
      });
      const pairs = lists
        .flat()
        .map(({ key, block, start, length }) =>
          KvPair.make({ key: keyFromBytes(key), value: block.slice(start, start + length) }),
        );
      const plain = ScanResponse.make({ pairs, hasMore });
      const batched = scanResponseOf(batches, hasMore);
      const wanted = ScanResponse.encode(plain).toHex();
      assert.is(ScanResponse.encode(batched).toHex(), wanted);
      const writer = createWriter();
      writer.gaps = [];
      ScanResponse.write(writer, batched);
      assert.is(concatBytes(writtenBuffers(writer) ?? [writtenView(writer)]).toHex(), wanted);
      for (const size of [pairCount, replyPayloadBytes, responseBytes])
        assert.is(size(batched), size(plain));
      const copy = { ...batched };
      assert.is(batchesOf(copy), undefined);
      assert.is(ScanResponse.encode(copy).toHex(), wanted);
      assert.is(copy.pairs, batched.pairs);
    }),
  );
});

test("such a reply has all fields of a ScanResponse", () => {
  assert.equal(scanResponseOf([], false), ScanResponse.make());
});

test.run();
