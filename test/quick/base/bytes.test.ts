import * as fc from "fast-check";
import * as assert from "uvu/assert";
import {
  compareBytes,
  hasPrefix,
  keyFromBytes,
  keyFromRange,
  keyToBytes,
  prefixEnd,
  writeKey,
} from "../../../engine/base/bytes.ts";
import { suite } from "../../harness.ts";

const test = suite("bytes");
const anyBytes = fc.uint8Array({ maxLength: 12 });

test("keys order as their bytes do", async () => {
  await fc.assert(
    fc.property(anyBytes, anyBytes, (a, b) => {
      const left = keyFromBytes(a);
      const right = keyFromBytes(b);
      assert.is(Math.sign(compareBytes(a, b)), left < right ? -1 : left > right ? 1 : 0);
    }),
  );
});

test("a key gives back the bytes it was made of", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 10_000 }), (bytes) => {
      assert.equal(keyToBytes(keyFromBytes(bytes)), bytes);
    }),
  );
});

test("short and long keys are copied exactly, from and to any place of a view", async () => {
  const bytes = (maxLength: number) => fc.uint8Array({ maxLength, size: "max" });
  await fc.assert(
    fc.property(bytes(80), bytes(200), bytes(80), (before, own, after) => {
      const view = Uint8Array.of(1, ...before, ...own, ...after).subarray(1);
      const end = before.length + own.length;
      const key = keyFromRange(view, before.length, end);
      assert.is(key, String.fromCharCode(...own));
      const target = Uint8Array.of(1, ...view)
        .subarray(1)
        .fill(0, before.length, end);
      assert.is(writeKey(key, target, before.length), end);
      assert.equal(target, view);
    }),
  );
});

test("the end of a prefix is the least key above every key that starts with it", async () => {
  await fc.assert(
    fc.property(anyBytes, anyBytes, (a, b) => {
      const prefix = keyFromBytes(a);
      const key = keyFromBytes(b);
      const end = prefixEnd(prefix);
      const inside = key >= prefix && (end === "" || key < end);
      assert.is(inside, key.startsWith(prefix));
      assert.is(hasPrefix(key, prefix), inside);
    }),
  );
});

test.run();
