/** How the values of a subspace become bytes. */
import { decode, encode, ExtensionCodec } from "@msgpack/msgpack";
import { misuse } from "../../../engine/client/arguments.ts";

/** Converts values of one type. An error of either function becomes `misuse` with the key. */
export interface Codec<Value> {
  /** The bytes to store. */
  readonly encode: (value: Value) => Uint8Array;
  /** The value of stored bytes. */
  readonly decode: (bytes: Uint8Array) => Value;
}

/** The codecs that come with the client. The type arguments are not checked at run time. */
export interface Codecs {
  /** UTF-8. */
  readonly text: Codec<string>;
  /** The bytes as they are. */
  readonly bytes: Codec<Uint8Array>;
  /** An empty value, for an index whose keys hold everything. */
  readonly none: Codec<undefined>;
  /** `JSON.stringify` and `JSON.parse`. */
  readonly json: <Value>() => Codec<Value>;
  /** MessagePack, which also keeps `Uint8Array`, `Date` and 64-bit `bigint`. */
  readonly msgpack: <Value>() => Codec<Value>;
}

/** False for a string with half of a surrogate pair, which UTF-8 cannot hold. */
export const isText = (value: unknown): value is string =>
  typeof value === "string" && !/\p{Surrogate}/u.test(value);

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Both formats would store a map or a set as `{}`. */
function refuseCollection(value: unknown): void {
  if (
    typeof value === "object" &&
    /^\[object (Map|Set)]$/.test(Object.prototype.toString.call(value))
  )
    misuse("a value", "made of arrays and plain objects", value);
}

function jsonOf(value: unknown): string {
  const text: string | undefined = JSON.stringify(value, (_, part: unknown) => {
    refuseCollection(part);
    return part;
  });
  return text ?? misuse("a value", "something that JSON can hold", value);
}

const extensionCodec = new ExtensionCodec();
extensionCodec.register({
  type: 0,
  encode(value) {
    refuseCollection(value);
    return null;
  },
  decode() {
    throw new Error("unknown MessagePack extension 0");
  },
});
const MSGPACK = { extensionCodec, useBigInt64: true, ignoreUndefined: true };

/** MessagePack's encoder would keep only the low 64 bits. */
function refuseLargeIntegers(value: unknown): void {
  if (typeof value === "bigint" && (value < -(2n ** 63n) || value >= 2n ** 64n))
    misuse("a bigint", "within 64 bits", value);
  if (typeof value === "object" && !ArrayBuffer.isView(value))
    Object.values(value ?? {}).forEach(refuseLargeIntegers);
}

/** The codecs for `subspace`. */
export const codecs: Codecs = {
  text: {
    encode: (value) =>
      isText(value) ? encoder.encode(value) : misuse("a value", "a well-formed string", value),
    decode: (bytes) => decoder.decode(bytes),
  },
  bytes: {
    encode: (value) =>
      ArrayBuffer.isView(value) ? value : misuse("a value", "a Uint8Array", value),
    decode: (bytes) => bytes,
  },
  none: {
    encode: (value) =>
      value === undefined ? new Uint8Array(0) : misuse("a value", "undefined", value),
    decode: () => undefined,
  },
  json: <Value>(): Codec<Value> => ({
    encode: (value) => encoder.encode(jsonOf(value)),
    decode: (bytes) => JSON.parse(decoder.decode(bytes)) as Value,
  }),
  msgpack: <Value>(): Codec<Value> => ({
    encode(value) {
      if (value === undefined) misuse("a value", "something that MessagePack can hold", value);
      const bytes = encode(value, MSGPACK);
      refuseLargeIntegers(value);
      return bytes;
    },
    decode: (bytes) => decode(bytes, MSGPACK) as Value,
  }),
};
