/** Typed keys have the bytes of `fdb-tuple`, and no other bytes are taken for a key. */
import { deepStrictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { pack, type TupleItem, unpack } from "fdb-tuple";
import * as assert from "uvu/assert";
import { codecs, subspace } from "../../../client/typed/index.ts";
import { suite } from "../../harness.ts";
import { anyTypes, ELEMENTS, withDamage } from "../../rig/client/tuple-keys.ts";

const test = suite("client: tuple keys");

function itemOf(type: string, element: any): TupleItem {
  if (type === "float") return { type: "double", value: element + 0 };
  return type === "bytes" ? Buffer.from(element) : type === "integer" ? element + 0 : element;
}

const packed = (types: readonly string[], key: readonly unknown[]): Uint8Array =>
  new Uint8Array(pack(["a\0", ...types.map((type, i) => itemOf(type, key[i]))]));

const spaceOf = (types: any) => subspace<any, undefined>("a\0", { key: types, value: codecs.none });

/** The library also decodes damaged input, so only what packs to the same bytes is a key. */
function unpacked(types: readonly string[], bytes: Uint8Array): unknown {
  try {
    const items: any[] = unpack(Buffer.from(bytes)).slice(1);
    const key = types.map((type, i) => {
      if (type === "bigint" && Number.isSafeInteger(items[i])) return BigInt(items[i]);
      return Buffer.isBuffer(items[i]) ? new Uint8Array(items[i]) : items[i];
    });
    spaceOf(types).pack(key);
    return Buffer.compare(packed(types, key), bytes) === 0 ? key : undefined;
  } catch {
    return undefined;
  }
}

const anyKey = anyTypes.chain((types) =>
  fc.tuple(fc.constant(types), fc.tuple(...types.map((type) => ELEMENTS[type]))),
);

test("a key is packed as the library packs it, and comes back", async () => {
  const property = fc.property(anyKey, ([types, key]) => {
    const bytes = spaceOf(types).pack(key);
    deepStrictEqual(bytes, packed(types, key));
    const expected = key.map((element) => (element === 0 ? 0 : element));
    deepStrictEqual(spaceOf(types).unpack(bytes), expected);
  });
  await fc.assert(property, { numRuns: 1000 });
});

test("damaged bytes and keys of other types are unpacked only if they are exactly a key", async () => {
  const anyCase = anyKey.chain(([types, key]) => {
    const bytes = packed(types, key);
    return fc.oneof(
      { weight: 4, arbitrary: fc.tuple(fc.constant(types), withDamage(bytes)) },
      fc.tuple(anyTypes, fc.constant(bytes)),
    );
  });
  const property = fc.property(anyCase, ([types, bytes]) =>
    deepStrictEqual(spaceOf(types).unpack(bytes), unpacked(types, bytes)),
  );
  await fc.assert(property, { numRuns: 2000 });
});

test("an element that is not in its one encoding is refused", () => {
  for (const [type, hex] of [
    ["integer", "1500"],
    ["integer", "13ff"],
    ["integer", "1b20000000000000"],
    ["bigint", "160001"],
    ["bigint", "1d080100000000000000"],
    ["bigint", "0bf6ff0000000000000000"],
    ["float", "217fffffffffffffff"],
    ["float", "21fff8000000000000"],
    ["string", "02eda08000"],
    ["string", "02c08000"],
    ["string", "026100ff"],
  ])
    assert.is(spaceOf([type]).unpack(Buffer.from(`026100ff00${hex}`, "hex")), undefined, hex);
});

test.run();
