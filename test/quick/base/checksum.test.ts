import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { keyToBytes } from "../../../engine/base/bytes.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { crc32, crc64, joinedCrc32 } from "../../../engine/base/checksum.ts";
import { Crc64Sum } from "../../../engine/base/crc64-sum.ts";
import { suite } from "../../harness.ts";

const test = suite("checksum");

const text = (characters: string): Uint8Array => keyToBytes(characters as Key);
const anyBytes = fc.uint8Array({ maxLength: 100 });

/** The definition: one bit at a time. */
function bitwise(bytes: Uint8Array, polynomial: bigint, width: number): bigint {
  const ones = (1n << BigInt(width)) - 1n;
  let crc = ones;
  for (const byte of bytes) {
    crc ^= BigInt(byte);
    for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ ((crc & 1n) === 1n ? polynomial : 0n);
  }
  return crc ^ ones;
}

test("the check values of the catalogue of CRC algorithms come out", () => {
  assert.is(crc32(text("123456789")), 0xcbf43926);
  assert.is(crc64(text("123456789")), 0x995dc9bbdf1939fan);
  assert.is(crc32(text("")), 0);
  assert.is(crc64(text("")), 0n);
});

test("checksums of any bytes are those of the definition", async () => {
  await fc.assert(
    fc.property(anyBytes, (bytes) => {
      assert.is(BigInt(crc32(bytes)), bitwise(bytes, 0xedb88320n, 32));
      assert.is(crc64(bytes), bitwise(bytes, 0xc96c5795d7870f42n, 64));
    }),
  );
});

test("a checksum run over pieces is that of the whole, wherever it was cut", async () => {
  await fc.assert(
    fc.property(anyBytes, fc.nat(100), (bytes, cut) => {
      const middle = Math.min(cut, bytes.length);
      const end = bytes.length;
      assert.is(crc32(bytes, middle, end, crc32(bytes, 0, middle)), crc32(bytes));
      assert.is(crc64(bytes, middle, end, crc64(bytes, 0, middle)), crc64(bytes));
      assert.is(crc32(bytes, middle), crc32(bytes.slice(middle)));
    }),
  );
});

test("a sum is the XOR of the checksums of its pairs, after each pair", async () => {
  const buffers = fc.array(fc.uint8Array({ maxLength: 90, size: "max" }), {
    minLength: 3,
    maxLength: 3,
  });
  const part = fc.tuple(fc.nat(2), fc.nat(9), fc.oneof(fc.nat(4), fc.nat(90)));
  const pairs = fc.array(fc.tuple(part, part));
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 3 }), buffers, pairs, (prefix, sources, all) => {
      const rangeOf = ([i, at, size]: readonly [number, number, number]) => {
        const bytes = sources[i]!;
        return [bytes, Math.min(at, bytes.length), Math.min(at + size, bytes.length)] as const;
      };
      const sum = new Crc64Sum(prefix);
      let expected = 0n;
      assert.is(sum.value, expected);
      for (const [key, value] of all) {
        sum.add(...rangeOf(key), ...rangeOf(value));
        expected ^= crc64(...rangeOf(value), crc64(...rangeOf(key), crc64(prefix)));
        assert.is(sum.value, expected);
      }
    }),
  );
});

test("one flipped bit changes the checksum", () => {
  const bytes = text("the quick brown fox jumps over the lazy dog");
  const right = crc32(bytes);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const damaged = bytes.slice();
    damaged[bit >> 3]! ^= 1 << (bit & 7);
    assert.is.not(crc32(damaged), right);
    assert.is.not(crc64(damaged), crc64(bytes));
  }
});

test("the CRC-32 of joined bytes follows from those of the chunks", async () => {
  await fc.assert(
    fc.property(anyBytes, anyBytes, fc.nat(100_000), (first, end, zeros) => {
      const second = Buffer.concat([new Uint8Array(zeros), end]);
      const joined = joinedCrc32(crc32(first), crc32(second), second.length);
      assert.is(joined, crc32(Buffer.concat([first, second])));
    }),
  );
});

test.run();
