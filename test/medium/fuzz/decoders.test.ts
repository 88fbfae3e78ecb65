/** A decoder refuses damaged bytes with a reason, or returns a value that survives encoding. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { createWire } from "../../../engine/base/wire.ts";
import { decodeMessage, encodeMessage } from "../../../engine/placement/index.ts";
import type { Decoded } from "../../../engine/protocol/codec.ts";
import { createWriter } from "../../../engine/protocol/writer.ts";
import {
  type AppendEnvelope,
  decodeAppendBatch,
  encodeAppendBatch,
  fitsAppendBatch,
} from "../../../engine/region/append-batch.ts";
import { decodeStoreMessage, encodeStoreMessage } from "../../../engine/store/index.ts";
import type { StoreMessage } from "../../../engine/store/index.ts";
import { FrameSplitter } from "../../../runtime/network/frame.ts";
import { suite } from "../../harness.ts";
import { anyMessage, codecOf, messageNames } from "../../rig/protocol/descriptors.ts";
import { fuzzOptions, mutated } from "../../rig/fuzz/mutation.ts";
import { placementMessages, storeMessages } from "../../rig/fuzz/peer-messages.ts";

const test = suite("fuzz/decoders");
const wire = createWire();

interface Codec<T> {
  encode(value: T): Uint8Array;
  decode(bytes: Uint8Array): Decoded<T>;
}

/** Returns how many inputs were accepted. */
async function fuzz<T>(codec: Codec<T>, valid: fc.Arbitrary<T>, runs: number): Promise<number> {
  let accepted = 0;
  const property = fc.property(mutated(valid.map((value) => codec.encode(value))), (bytes) => {
    const decoded = codec.decode(bytes);
    if (!decoded.ok) return assert.ok(decoded.reason.length > 0);
    accepted += 1;
    assert.equal(codec.decode(codec.encode(decoded.value)), decoded);
  });
  await fc.assert(property, fuzzOptions(runs));
  return accepted;
}

test("mutated protobuf messages of every type", async () => {
  let accepted = 0;
  for (const name of messageNames) {
    const samples = await fc.sample(anyMessage(name, 2), { ...fuzzOptions(0), numRuns: 2 });
    accepted += await fuzz(codecOf(name), fc.constantFrom(...samples), 20);
  }
  assert.ok(accepted > 100);
});

test("mutated messages between stores", async () => {
  const codec: Codec<StoreMessage> = {
    encode: (message) => encodeStoreMessage(message, wire),
    decode: (bytes) => decodeStoreMessage(bytes, wire),
  };
  assert.ok((await fuzz(codec, fc.constantFrom(...storeMessages()), 4000)) > 50);
});

test("mutated batches of appends", async () => {
  const appends = storeMessages().filter(fitsAppendBatch);
  const codec: Codec<readonly AppendEnvelope[]> = {
    encode: (batch) => encodeAppendBatch(batch, createWriter()),
    decode: decodeAppendBatch,
  };
  assert.ok((await fuzz(codec, fc.subarray(appends, { minLength: 1 }), 2000)) > 50);
});

test("mutated messages between placement members", async () => {
  const accepted = await fuzz(
    {
      encode: (message) => encodeMessage(message, wire),
      decode: (bytes) => decodeMessage(bytes, wire),
    },
    fc.constantFrom(...placementMessages()),
    4000,
  );
  assert.ok(accepted > 50);
});

test("mutated peer frames split the same way wherever TCP cuts them", async () => {
  const anyStream = fc
    .array(fc.uint8Array())
    .map((messages) =>
      Uint8Array.from(messages.flatMap((bytes) => [0, 0, 0, bytes.length, ...bytes])),
    );
  const split = (bytes: Buffer, size: number): unknown[] => {
    const splitter = new FrameSplitter(100);
    const results: unknown[] = [];
    for (let at = 0; at < bytes.length; at += size) {
      const failure = splitter.push(bytes.subarray(at, at + size), (m) => results.push([...m]) > 0);
      if (failure !== undefined) return [...results, failure];
    }
    return results;
  };
  const property = fc.property(mutated(anyStream), fc.nat(9), (bytes, size) => {
    assert.equal(split(Buffer.from(bytes), size + 1), split(Buffer.from(bytes), bytes.length));
  });
  await fc.assert(property, fuzzOptions(500));
});

test.run();
