/**
 * Keys in FoundationDB's tuple encoding, whose byte order is the order of their elements. Each
 * element has a declared type, because the encoding sorts by type first: all integers come before
 * 0.5.
 */
import { hasPrefix, type Key as PackedKey, keyToBytes } from "../../engine/base/bytes.ts";
import { misuse } from "../core/arguments.ts";
import {
  BIGINT_FORMAT,
  BOOLEAN_FORMAT,
  BYTES_FORMAT,
  type ElementFormat,
  FLOAT_FORMAT,
  INTEGER_FORMAT,
  STRING_FORMAT,
} from "./tuple-elements.ts";

/** The types that an element of a key can have, by name. */
export interface KeyPartTypes {
  /** Ordered by code point. */
  readonly string: string;
  /** A safe integer. */
  readonly integer: number;
  /** A double other than NaN. */
  readonly float: number;
  /** Up to 255 bytes long, and encoded as an equal `integer` is. */
  readonly bigint: bigint;
  /** False comes first. */
  readonly boolean: boolean;
  /** In byte order. */
  readonly bytes: Uint8Array;
}

/** One element of a key. */
export type KeyPart = KeyPartTypes[keyof KeyPartTypes];

/** The key with these element types: `readonly [string, number]` for `["string", "integer"]`. */
export type KeyOf<Types extends readonly (keyof KeyPartTypes)[]> = {
  readonly [I in keyof Types]: KeyPartTypes[Types[I]];
};

/** A key, or its leading elements. */
export type KeyPrefix<Key> = Key extends readonly [...infer Leading, unknown]
  ? Key | KeyPrefix<Readonly<Leading>>
  : Key;

type ElementType = keyof KeyPartTypes;

/** An element of a prefix takes the first format that accepts it. */
const FORMATS: Readonly<Record<ElementType, ElementFormat>> = {
  string: STRING_FORMAT,
  integer: INTEGER_FORMAT,
  float: FLOAT_FORMAT,
  bigint: BIGINT_FORMAT,
  boolean: BOOLEAN_FORMAT,
  bytes: BYTES_FORMAT,
};

/** The keys with a given prefix and given element types. */
export class TupleFormat {
  readonly #prefix: PackedKey;
  readonly #formats: readonly ElementFormat[];
  /** For errors. */
  readonly #types: string;

  /** The bytes `base` come before the tuple. */
  constructor(prefix: readonly KeyPart[], types: readonly ElementType[], base: string = "") {
    const names = Object.keys(FORMATS);
    const given: unknown = types;
    if (!Array.isArray(given))
      misuse("key", 'a list of types such as ["string", "integer"]', types);
    for (const type of types) {
      if (!names.includes(type))
        misuse("the type of a key element", `one of ${names.join(", ")}`, type);
    }
    this.#types = `[${types.join(", ")}]`;
    this.#formats = types.map((type) => FORMATS[type]);
    const elements = prefix.map(
      (element, i) =>
        Object.values(FORMATS)
          .map(({ pack }) => pack(element))
          .find((packed) => packed !== undefined) ??
        misuse(`prefix[${i}]`, "a string, a number, a bigint, a boolean or a Uint8Array", element),
    );
    this.#prefix = (base + elements.join("")) as PackedKey;
  }

  /** A whole key. */
  packKey(key: unknown): PackedKey {
    if (!Array.isArray(key) || key.length !== this.#formats.length)
      misuse("key", `an array ${this.#types}`, key);
    return this.packLeading(key, "key");
  }

  /** A key or its leading elements. `name` is for errors. */
  packLeading(elements: unknown, name: string): PackedKey {
    if (!Array.isArray(elements) || elements.length > this.#formats.length)
      misuse(name, `an array with leading elements of ${this.#types}`, elements);
    let packed: string = this.#prefix;
    for (let i = 0; i < elements.length; i++) {
      const { pack, expected } = this.#formats[i]!;
      packed += pack(elements[i]) ?? misuse(`${name}[${i}]`, expected, elements[i]);
    }
    return packed as PackedKey;
  }

  /** As `packLeading`, in bytes. */
  packPrefix(elements: unknown, name: string): Uint8Array {
    return keyToBytes(this.packLeading(elements, name));
  }

  /** Undefined unless `key` is exactly what `packKey` makes of some elements. */
  unpackKey(key: PackedKey): readonly unknown[] | undefined {
    if (!hasPrefix(key, this.#prefix)) return undefined;
    const cursor = { key, at: this.#prefix.length };
    const elements = Array<unknown>(this.#formats.length);
    for (let i = 0; i < elements.length; i++) {
      const element = this.#formats[i]!.unpack(cursor);
      if (element === undefined) return undefined;
      elements[i] = element;
    }
    return cursor.at === key.length ? elements : undefined;
  }
}

/**
 * The least key above all keys that begin with the tuple `packed`. No element begins with 0xff, and
 * a longer string that continues with a zero byte does.
 */
export const afterTuple = (packed: PackedKey): PackedKey => `${packed}\xff` as PackedKey;
