/**
 * Keys in FoundationDB's tuple encoding, whose byte order is the order of their elements. Each
 * element has a declared type, because the encoding sorts by type first: all integers come before
 * 0.5.
 */
import { pack, type TupleItem, unpack } from "fdb-tuple";
import { equalBytes } from "../../../engine/base/bytes.ts";
import { misuse } from "../../../engine/client/arguments.ts";
import { isText } from "./codecs.ts";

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

interface ElementRule {
  readonly expected: string;
  /** Undefined for a value of another type. */
  readonly toItem: (element: unknown) => TupleItem | undefined;
  readonly fromItem?: (item: TupleItem) => unknown;
}

const BIGINT_BOUND = 2n ** (8n * 255n);

/** Adding 0 turns -0 into 0, which would otherwise be another key. */
const RULES: Readonly<Record<ElementType, ElementRule>> = {
  string: {
    expected: "a well-formed string",
    toItem: (element) => (isText(element) ? element : undefined),
  },
  integer: {
    expected: "a safe integer",
    toItem: (element) => (Number.isSafeInteger(element) ? (element as number) + 0 : undefined),
  },
  float: {
    expected: "a number",
    toItem: (element) =>
      typeof element === "number" && !Number.isNaN(element)
        ? { type: "double", value: element + 0 }
        : undefined,
  },
  bigint: {
    expected: "a bigint of at most 255 bytes",
    toItem: (element) =>
      typeof element === "bigint" && element > -BIGINT_BOUND && element < BIGINT_BOUND
        ? element
        : undefined,
    fromItem: (item) => (Number.isSafeInteger(item) ? BigInt(item as number) : item),
  },
  boolean: {
    expected: "true or false",
    toItem: (element) => (typeof element === "boolean" ? element : undefined),
  },
  bytes: {
    expected: "a Uint8Array",
    toItem: (element) => (ArrayBuffer.isView(element) ? bufferOf(element) : undefined),
    fromItem: (item) => (Buffer.isBuffer(item) ? new Uint8Array(item) : item),
  },
};

const bufferOf = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Buffer =>
  Buffer.from(buffer, byteOffset, byteLength);

/** The keys with a given prefix and given element types. */
export class TupleFormat {
  readonly #prefix: readonly TupleItem[];
  readonly #types: readonly ElementType[];

  constructor(prefix: readonly KeyPart[], types: readonly ElementType[]) {
    const names = Object.keys(RULES);
    const given: unknown = types;
    if (!Array.isArray(given))
      misuse("key", 'a list of types such as ["string", "integer"]', types);
    for (const type of types) {
      if (!names.includes(type))
        misuse("the type of a key element", `one of ${names.join(", ")}`, type);
    }
    this.#types = [...types];
    this.#prefix = prefix.map(
      (element, i) =>
        Object.values(RULES)
          .map(({ toItem }) => toItem(element))
          .find((item) => item !== undefined) ??
        misuse(`prefix[${i}]`, "a string, a number, a bigint, a boolean or a Uint8Array", element),
    );
  }

  /** A whole key. `name` is for errors. */
  packKey(key: unknown, name: string = "key"): Uint8Array {
    if (!Array.isArray(key) || key.length !== this.#types.length)
      misuse(name, `an array [${this.#types.join(", ")}]`, key);
    return this.packPrefix(key, name);
  }

  /** A key or its leading elements. */
  packPrefix(elements: unknown, name: string): Uint8Array {
    if (!Array.isArray(elements) || elements.length > this.#types.length)
      misuse(name, `an array with leading elements of [${this.#types.join(", ")}]`, elements);
    const items = this.#types.slice(0, elements.length).map((type, i) => {
      const { toItem, expected } = RULES[type];
      return toItem(elements[i]) ?? misuse(`${name}[${i}]`, expected, elements[i]);
    });
    return new Uint8Array(pack([...this.#prefix, ...items]));
  }

  /** Undefined unless `bytes` are exactly what `packKey` makes of some key. */
  unpackKey(bytes: Uint8Array): readonly unknown[] | undefined {
    try {
      const items = unpack(bufferOf(bytes)).slice(this.#prefix.length);
      const key = this.#types.map((type, i) => {
        const item = items[i] as TupleItem;
        return RULES[type].fromItem?.(item) ?? item;
      });
      return equalBytes(this.packKey(key), bytes) ? key : undefined;
    } catch {
      return undefined;
    }
  }
}

/**
 * The least bytes above all keys that begin with the tuple `packed`. No element begins with 0xff,
 * and a longer string that continues with a zero byte does.
 */
export const afterTuple = (packed: Uint8Array): Uint8Array => Uint8Array.from([...packed, 0xff]);
