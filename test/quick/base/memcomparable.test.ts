import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { AssertionError } from "../../../engine/base/assert.ts";
import { hex, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import {
  ceilMemcomparable,
  decodeMemcomparable,
  descendingSuffix,
  encodeMemcomparable,
  isEncodedKey,
  isEncodedKeyAt,
  readDescendingSuffix,
} from "../../../engine/base/memcomparable.ts";
import { suite } from "../../harness.ts";

const test = suite("memcomparable");

/** Few different bytes, so that keys share prefixes and end in what padding looks like. */
const anyKey = fc
  .array(fc.constantFrom(0, 0, 1, 0xf7, 0xff), { maxLength: 20 })
  .map((bytes) => keyFromBytes(new Uint8Array(bytes)));
const anyU64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const keyOf = (...bytes: number[]): Key => keyFromBytes(new Uint8Array(bytes));

test("keys have the bytes that TiKV gives them", () => {
  const encoded = (...bytes: number[]): string => hex(encodeMemcomparable(keyOf(...bytes)));
  assert.is(encoded(), "0000000000000000f7");
  assert.is(encoded(0), "0000000000000000f8");
  assert.is(encoded(1, 2, 3), "0102030000000000fa");
  assert.is(encoded(1, 2, 3, 4, 5, 6, 7), "0102030405060700fe");
  assert.is(encoded(1, 2, 3, 4, 5, 6, 7, 8), "0102030405060708ff0000000000000000f7");
  assert.is(encoded(1, 2, 3, 4, 5, 6, 7, 8, 9), "0102030405060708ff0900000000000000f8");
});

test("encoded keys order as the keys, whatever follows them", async () => {
  await fc.assert(
    fc.property(anyKey, anyKey, anyKey, anyKey, (a, b, behindA, behindB) => {
      fc.pre(a !== b);
      const left = encodeMemcomparable(a) + behindA;
      const right = encodeMemcomparable(b) + behindB;
      assert.is(left < right, a < b);
    }),
    { numRuns: 500 },
  );
});

test("decoding returns the key and the offset after it", async () => {
  await fc.assert(
    fc.property(anyKey, anyKey, anyKey, (before, key, behind) => {
      const encoded = encodeMemcomparable(key);
      const text = (before + encoded + behind) as Key;
      const end = before.length + encoded.length;
      assert.equal(decodeMemcomparable(text, before.length), { ok: true, key, end });
    }),
  );
});

test("only canonical encodings decode", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 9, maxLength: 9 }), (bytes) => {
      bytes[8] = 0xf7 + (bytes[8]! % 9);
      const text = keyFromBytes(bytes);
      const result = decodeMemcomparable(text);
      if (result.ok) assert.is(encodeMemcomparable(result.key), text);
    }),
  );
});

test("behind any part of an encoded key, or more than it, comes an encoded key", async () => {
  await fc.assert(
    fc.property(anyKey, anyKey, anyU64, fc.nat(40), (key, other, timestamp, length) => {
      const text = (encodeMemcomparable(key) + descendingSuffix(timestamp)).slice(0, length) as Key;
      const ceiling = ceilMemcomparable(text);
      const decoded = decodeMemcomparable(ceiling);
      assert.ok(decoded.ok && decoded.end === ceiling.length, "it is an encoded key");
      assert.ok(ceiling >= text, "it is not before");
      // Nothing lies between that could be told from the text.
      const first = encodeMemcomparable(other);
      if (first > text && first < ceiling) assert.ok(first.startsWith(text));
    }),
    { numRuns: 1000 },
  );
  assert.is(ceilMemcomparable("raw" as Key), encodeMemcomparable("raw" as Key));
});

test("before the ceiling of any text lies no encoded key that is not before the text", async () => {
  const fewBytes = fc
    .array(fc.constantFrom(0, 1, 0xf7, 0xf9, 0xfe, 0xff), { maxLength: 20 })
    .map((bytes) => keyOf(...bytes));
  await fc.assert(
    fc.property(fewBytes, fewBytes, (text, key) => {
      const encoded = encodeMemcomparable(key);
      assert.is(encoded >= ceilMemcomparable(text), encoded >= text);
    }),
    { numRuns: 20_000 },
  );
});

test("a malformed key is refused at the byte that makes it so", () => {
  const offsetOf = (...bytes: number[]): number => {
    const result = decodeMemcomparable(keyOf(...bytes));
    return result.ok ? -1 : result.offset;
  };
  assert.is(offsetOf(), 0);
  assert.is(offsetOf(1, 2, 3, 4, 5, 6, 7, 8), 8);
  assert.is(offsetOf(1, 2, 3, 4, 5, 6, 7, 8, 0xff), 9);
  assert.is(offsetOf(1, 2, 3, 4, 5, 6, 7, 8, 0xf6), 8);
  assert.is(offsetOf(1, 0, 0, 0, 0, 0, 9, 0, 0xf8), 6);
});

test("the versions of a key sort newest first", async () => {
  await fc.assert(
    fc.property(anyU64, anyU64, (a, b) => {
      assert.is(descendingSuffix(a) < descendingSuffix(b), a > b);
      assert.is(readDescendingSuffix(("x" + descendingSuffix(a)) as Key, 1), a);
    }),
  );
  assert.is(hex(descendingSuffix(0n)), "ffffffffffffffff");
  assert.is(hex(descendingSuffix(0x0102030405060708n)), "fefdfcfbfaf9f8f7");
  assert.is(readDescendingSuffix("short" as Key, 0), undefined);
  assert.throws(
    () => descendingSuffix(-1n),
    (e: unknown) => e instanceof AssertionError,
  );
});

test("both tests for a transaction's key agree, also if one byte is changed", async () => {
  const suffix = fc.nat(10).map((length) => "\xf7".repeat(length));
  const byte = fc.constantFrom(0, 1, 0xf6, 0xf7, 0xfe, 0xff);
  const property = fc.property(anyKey, suffix, fc.nat(50), byte, (key, end, at, value) => {
    const bytes = Uint8Array.from(keyToBytes(`xy${encodeMemcomparable(key)}${end}z` as Key));
    assert.is(isEncodedKeyAt(bytes, 2, bytes.length - 1), [0, 8].includes(end.length));
    bytes[at] = value;
    const expected = isEncodedKey(keyFromBytes(bytes.subarray(2, -1)));
    assert.is(isEncodedKeyAt(bytes, 2, bytes.length - 1), expected);
  });
  await fc.assert(property, { numRuns: 3000 });
});

test.run();
