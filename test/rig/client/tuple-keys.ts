/** Generates typed keys, with the edges of each encoding. */
import * as fc from "fast-check";
import type { KeyPart, KeyPartTypes } from "../../../client/index.ts";

type ElementType = keyof KeyPartTypes;

const anyByte = fc.oneof(fc.constantFrom(0, 1, 2, 0x13, 0x14, 0x15, 0x80, 0xff), fc.nat(255));
/** Next to a power of 256, where the length of an integer changes. */
const nearPower = (maxBytes: number): fc.Arbitrary<bigint> =>
  fc
    .tuple(fc.nat(maxBytes), fc.constantFrom(-2n, -1n, 0n, 1n), fc.constantFrom(-1n, 1n))
    .map(([bytes, offset, sign]) => sign * (256n ** BigInt(bytes) + offset));

export const ELEMENTS: Readonly<Record<ElementType, fc.Arbitrary<KeyPart>>> = {
  string: fc.oneof(
    fc.uuid(),
    fc.string({ unit: "binary" }),
    fc.string({ unit: fc.constantFrom("\0", "\xff", "a", "\ufeff", "\ufffd", "😀") }),
  ),
  integer: fc.oneof(
    fc.maxSafeInteger(),
    nearPower(6).map(Number),
    fc.constantFrom(-0, Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER),
  ),
  float: fc.oneof(fc.double({ noNaN: true }), fc.constantFrom(0, -0, 1, Infinity, -Infinity)),
  bigint: fc.oneof(fc.bigInt(), nearPower(10), nearPower(254), fc.constant(256n ** 255n - 1n)),
  boolean: fc.boolean(),
  bytes: fc.array(anyByte).map((bytes) => Uint8Array.from(bytes)),
};

export const anyElement: fc.Arbitrary<KeyPart> = fc.oneof(...Object.values(ELEMENTS));

export const anyTypes: fc.Arbitrary<ElementType[]> = fc.array(
  fc.constantFrom(...(Object.keys(ELEMENTS) as ElementType[])),
  { maxLength: 4 },
);

/** Replaces, inserts or removes a few bytes. */
export const withDamage = (bytes: Uint8Array): fc.Arbitrary<Uint8Array> =>
  fc
    .tuple(
      fc.nat(bytes.length),
      fc.constantFrom(0, 1, 2, Infinity),
      fc.array(anyByte, { maxLength: 2 }),
    )
    .map(([at, removed, added]) => Uint8Array.from([...bytes].toSpliced(at, removed, ...added)));
