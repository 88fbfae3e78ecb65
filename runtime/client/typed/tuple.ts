/**
 * Keys in FoundationDB's tuple encoding, whose byte order is the order of their parts. Each part
 * has a declared type, because the encoding sorts by type first: all integers come before 0.5.
 */
import { pack, type TupleItem, unpack } from "fdb-tuple";
import { equalBytes } from "../../../engine/base/bytes.ts";
import { misuse } from "../../../engine/client/arguments.ts";
import { isText } from "./codecs.ts";

/** The types that a part of a key can have, by name. */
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

/** One part of a key. */
export type KeyPart = KeyPartTypes[keyof KeyPartTypes];

/** The key with these part types: `readonly [string, number]` for `["string", "integer"]`. */
export type KeyOf<Types extends readonly (keyof KeyPartTypes)[]> = {
  readonly [I in keyof Types]: KeyPartTypes[Types[I]];
};

/** A key, or its leading parts. */
export type KeyPrefix<Key> = Key extends readonly [...infer Leading, unknown]
  ? Key | KeyPrefix<Readonly<Leading>>
  : Key;

type PartType = keyof KeyPartTypes;

interface PartRule {
  readonly expected: string;
  /** Undefined for a value of another type. */
  readonly toItem: (part: unknown) => TupleItem | undefined;
  readonly fromItem?: (item: TupleItem) => unknown;
}

const BIGINT_BOUND = 2n ** (8n * 255n);

/** Adding 0 turns -0 into 0, which would otherwise be another key. */
const RULES: Readonly<Record<PartType, PartRule>> = {
  string: { expected: "a well-formed string", toItem: (part) => (isText(part) ? part : undefined) },
  integer: {
    expected: "a safe integer",
    toItem: (part) => (Number.isSafeInteger(part) ? (part as number) + 0 : undefined),
  },
  float: {
    expected: "a number",
    toItem: (part) =>
      typeof part === "number" && !Number.isNaN(part)
        ? { type: "double", value: part + 0 }
        : undefined,
  },
  bigint: {
    expected: "a bigint of at most 255 bytes",
    toItem: (part) =>
      typeof part === "bigint" && part > -BIGINT_BOUND && part < BIGINT_BOUND ? part : undefined,
    fromItem: (item) => (Number.isSafeInteger(item) ? BigInt(item as number) : item),
  },
  boolean: {
    expected: "true or false",
    toItem: (part) => (typeof part === "boolean" ? part : undefined),
  },
  bytes: {
    expected: "a Uint8Array",
    toItem: (part) => (ArrayBuffer.isView(part) ? bufferOf(part) : undefined),
    fromItem: (item) => (Buffer.isBuffer(item) ? new Uint8Array(item) : item),
  },
};

const bufferOf = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Buffer =>
  Buffer.from(buffer, byteOffset, byteLength);

/** The keys with a given prefix and given part types. */
export class TupleFormat {
  readonly #prefix: readonly TupleItem[];
  readonly #types: readonly PartType[];

  constructor(prefix: readonly KeyPart[], types: readonly PartType[]) {
    const names = Object.keys(RULES);
    const given: unknown = types;
    if (!Array.isArray(given))
      misuse("key", 'a list of types such as ["string", "integer"]', types);
    for (const type of types) {
      if (!names.includes(type))
        misuse("the type of a key part", `one of ${names.join(", ")}`, type);
    }
    this.#types = [...types];
    this.#prefix = prefix.map(
      (part, i) =>
        Object.values(RULES)
          .map(({ toItem }) => toItem(part))
          .find((item) => item !== undefined) ??
        misuse(`prefix[${i}]`, "a string, a number, a bigint, a boolean or a Uint8Array", part),
    );
  }

  /** A whole key. `name` is for errors. */
  packKey(key: unknown, name: string = "key"): Uint8Array {
    if (!Array.isArray(key) || key.length !== this.#types.length)
      misuse(name, `an array [${this.#types.join(", ")}]`, key);
    return this.packPrefix(key, name);
  }

  /** A key or its leading parts. */
  packPrefix(parts: unknown, name: string): Uint8Array {
    if (!Array.isArray(parts) || parts.length > this.#types.length)
      misuse(name, `an array with leading parts of [${this.#types.join(", ")}]`, parts);
    const items = this.#types.slice(0, parts.length).map((type, i) => {
      const { toItem, expected } = RULES[type];
      return toItem(parts[i]) ?? misuse(`${name}[${i}]`, expected, parts[i]);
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
 * The least bytes above all keys that begin with the tuple `packed`. No part begins with 0xff, and
 * a longer string that continues with a zero byte does.
 */
export const afterTuple = (packed: Uint8Array): Uint8Array => Uint8Array.from([...packed, 0xff]);
