import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { compareBytes, hex } from "../../../../engine/base/bytes.ts";
import { collationOf } from "../../../../engine/coprocessor/text/collation.ts";
import { bytesOf, textOf, upperHex } from "../../../../engine/coprocessor/text/utf8.ts";
import {
  CHUNK_DECIMAL_SIZE,
  decodeDecimal,
  encodeDecimal,
  writeChunkDecimal,
} from "../../../../engine/coprocessor/types/decimal-codec.ts";
import { formatDecimal, parseDecimal } from "../../../../engine/coprocessor/types/decimal-text.ts";
import { compareDecimals, decimal } from "../../../../engine/coprocessor/types/decimal.ts";
import {
  addInts,
  divideInts,
  intOf,
  multiplyInts,
  remainderOfInts,
} from "../../../../engine/coprocessor/types/integer.ts";
import { platformPorts } from "../../../../server/coprocessor/ports.ts";
import { suite } from "../../../harness.ts";

const test = suite("SQL value formats");
const integer = fc
  .constantFrom(2n, 27n, 53n, 54n, 200n)
  .chain((bits) => fc.bigInt(-(1n << bits), 1n << bits));

test("integer operations agree with bigint and return the one representation", async () => {
  await fc.assert(
    fc.property(integer, integer, (a, b) => {
      fc.pre(b !== 0n);
      const expected = [a + b, a * b, a / b, a % b].map(intOf);
      return [addInts, multiplyInts, divideInts, remainderOfInts].every((apply, i) =>
        Object.is(apply(intOf(a), intOf(b)), expected[i]),
      );
    }),
    { numRuns: 2000 },
  );
});

test("a decimal has MySQL's bytes in rows and TiDB's in chunks", () => {
  const { value } = parseDecimal("-1234567890.1234");
  assert.is(hex(encodeDecimal(value)), "0e047ef204c72dfb2d");
  const chunk = new Uint8Array(CHUNK_DECIMAL_SIZE).fill(0xff);
  writeChunkDecimal(value, new DataView(chunk.buffer), 0);
  assert.is(hex(chunk), "0a04040101000000d238fb0d40ef5a07".padEnd(80, "0"));
  assert.throws(() => decodeDecimal(encodeDecimal(value).subarray(0, 8), 0), /incomplete/);
});

test("decimals survive text and bytes, and their bytes keep their order", async () => {
  await fc.assert(
    fc.property(integer, integer, fc.nat(30), (x, y, scale) => {
      const [a, b] = [decimal(intOf(x), scale), decimal(intOf(y), scale)];
      assert.equal(parseDecimal(formatDecimal(a)), { value: a, status: "ok" });
      assert.equal(decodeDecimal(encodeDecimal(a), 0), a);
      assert.is(
        Math.sign(compareBytes(encodeDecimal(a, 65), encodeDecimal(b, 65))),
        compareDecimals(a, b),
      );
    }),
  );
});

test("UTF-8 agrees with the platform, and each invalid byte is one character", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "binary" }), (text) => {
      assert.is(bytesOf(text), Buffer.from(text).toString("latin1"));
      assert.is(textOf(bytesOf(text)), text);
    }),
  );
  assert.is(textOf("\xe4\xb8a\xed\xa0\x80"), "\ufffd\ufffda\ufffd\ufffd\ufffd");
});

test("sort keys are those of TiDB's indexes", () => {
  const key = (id: number): string =>
    upperHex(collationOf(-id, platformPorts).sortKey(bytesOf("a\\ß中\u{2f800}")));
  assert.is(key(45), "0041005C00534E2DFFFD");
  assert.is(key(224), "0E3302CE0FEA0FEAFB40CE2DFFFD");
  assert.is(key(255), "1C4703951E711E71FB40CE2DFBC5F800");
  assert.is(key(28), "415C3FD3213F");
  assert.is(key(248), "415CFF000058FFA09BC1FF04DA48");
  assert.is(key(87), "615C3FD6D03F");
  assert.is(key(249), "615C81308938D6D09A32B334");
});

test.run();
