/** A codec returns what it was given, or refuses it. What is stored stays readable. */
import { encode } from "@msgpack/msgpack";
import * as fc from "fast-check";
import { deepStrictEqual } from "node:assert";
import * as assert from "uvu/assert";
import { codecs } from "../../../client/index.ts";
import { suite } from "../../harness.ts";

const test = suite("client: codecs");
const json = codecs.json<unknown>();
const msgpack = codecs.msgpack<unknown>();
const LONG = "x".repeat(300);

class Money {
  readonly #cents = 5;
  get cents(): number {
    return this.#cents;
  }
}

class Point {
  readonly x = 1;
}

test("an object whose content is not in its properties is refused", () => {
  const both = [
    new ArrayBuffer(2),
    new DataView(new ArrayBuffer(2)),
    Promise.resolve(1),
    Object.assign(new Error("lost"), { code: 1 }),
    /a/,
    new URLSearchParams("a=1"),
    new WeakMap(),
    new Money(),
  ];
  for (const value of both) assert.throws(() => json.encode({ value }), /must be/);
  const others = [new URL("https://a.example"), Float32Array.of(1.5), new Date(NaN)];
  for (const value of [...both, ...others, `${LONG}\ud800`, { [`${LONG}\ud800`]: 1 }])
    assert.throws(() => msgpack.encode([{ value }]), /must be/);
});

test("values that round-tripped before are still accepted", () => {
  const value = [new Point(), Object.create(null), {}, "half \ud800", null];
  for (const codec of [json, msgpack])
    assert.equal(codec.decode(codec.encode(value)), [{ x: 1 }, {}, {}, "half \ud800", null]);
  assert.is(json.decode(json.encode(new URL("https://a.example"))), "https://a.example/");
  deepStrictEqual(msgpack.decode(msgpack.encode(Buffer.of(7))), Uint8Array.of(7));
});

test("MessagePack reads any key and any string as earlier releases stored them", async () => {
  const text = fc.oneof(
    fc.constantFrom("__proto__", "constructor", "prototype", ".", "7", ""),
    fc.constantFrom("\ufeff", `\ufeff\ufeff${LONG}`, "é", "half \ud800"),
    fc.constantFrom("\udfff\ud800한", "\ud7ff😀\ud83d", "힣".repeat(100)),
  );
  const { value: values } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(
        text,
        fc.constantFrom(null, 1.5, 2n ** 60n, new Date(5), Uint8Array.of(239, 187, 191)),
      ),
      fc.array(tie("value"), { maxLength: 3 }),
      fc.array(fc.tuple(text, tie("value")), { maxLength: 3 }).map(Object.fromEntries),
    ),
  }));
  await fc.assert(
    fc.property(values, (value) => {
      const stored = encode(value, { useBigInt64: true });
      deepStrictEqual(msgpack.encode(value), stored);
      deepStrictEqual(msgpack.decode(stored), value);
    }),
    { numRuns: 300 },
  );
});

test("MessagePack reads a value of another encoder that is deeper than ours writes", () => {
  let value: unknown = { constructor: 1 };
  for (let depth = 0; depth < 200; depth++) value = [value];
  deepStrictEqual(msgpack.decode(encode(value, { maxDepth: 300 })), value);
});

test.run();
