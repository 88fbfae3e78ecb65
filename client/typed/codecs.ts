/** How the values of a subspace become bytes. */
import { misuse } from "../core/arguments.ts";
import { ClientError } from "../core/errors.ts";
import { isRecord } from "../core/options.ts";
import { decodeMsgpack, encodeMsgpack } from "./msgpack.ts";
import { encodeEnvelope, type Format, TAG } from "./envelope.ts";
import { isPlainObject, isValidDate, MAX_PLAIN_DEPTH, tagOf } from "./fields.ts";
import { formatCodec } from "./format-codec.ts";
import { isSchema, type StandardSchema } from "./schema.ts";
import { withHeader } from "./version-header.ts";

/** Converts values of one type. An error of either function becomes `misuse` with the key. */
export interface Codec<Value, Input = Value> {
  /** The bytes to store. */
  readonly encode: (value: Input) => Uint8Array;
  /** The value of stored bytes. */
  readonly decode: (bytes: Uint8Array) => Value;
}

/** The codecs that come with the client. Without a schema, nothing checks the type argument. */
export interface Codecs {
  /** UTF-8. */
  readonly text: Codec<string>;
  /** The bytes as they are. */
  readonly bytes: Codec<Uint8Array>;
  /** An empty value, for an index whose keys hold everything. */
  readonly none: Codec<undefined>;
  /** `JSON.stringify` and `JSON.parse`. Without a schema, `NaN` and the like are refused. */
  readonly json: <Value, Input = Value>(
    schema?: StandardSchema<Input, Value>,
  ) => Codec<Value, Input>;
  /** MessagePack, which also keeps `Uint8Array`, `Date` and 64-bit `bigint`. */
  readonly msgpack: <Value, Input = Value>(
    schema?: StandardSchema<Input, Value>,
  ) => Codec<Value, Input>;
}

/** False for a string with half of a surrogate pair, which UTF-8 cannot hold. */
export const isText = (value: unknown): value is string =>
  typeof value === "string" && value.isWellFormed();

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Built-in classes whose content is not in their own properties. */
const OPAQUE = new Set(["Map", "Set", "Error", "RegExp", "Promise", "Date", "String"]);
/** Wrappers of primitives, which `JSON.stringify` unwraps. */
const BOXED = new Set(["Number", "String", "Boolean"]);

/** Both formats store only an object's own properties, which for most built-in ones gives `{}`. */
function refuseOpaque(value: object): void {
  if (Array.isArray(value) || isPlainObject(value)) return;
  const tag = tagOf(value);
  const isHidden = Object.keys(value).length === 0 && (tag !== "Object" || hasGetters(value));
  if (isHidden || OPAQUE.has(tag)) misuse("a value", "made of arrays and plain objects", value);
}

/** As a class with private fields has. */
const hasGetters = (value: object): boolean =>
  Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(value) ?? {})).some(
    ([name, property]) => name !== "__proto__" && "get" in property,
  );

/** True only if `jsonOf` would find nothing in `value`. Its callback costs more than this walk. */
function needsNoCheck(value: unknown, depth: number): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value !== "object")
    return typeof value === "string" || typeof value === "boolean" || value === undefined;
  if (value === null) return true;
  if (depth === MAX_PLAIN_DEPTH) return false;
  if ("toJSON" in value) return isValidDate(value);
  if (Array.isArray(value)) {
    for (const item of value)
      if (item === undefined || !needsNoCheck(item, depth + 1)) return false;
    return true;
  }
  if (!isPlainObject(value)) return false;
  for (const name in value) if (!needsNoCheck(value[name], depth + 1)) return false;
  return true;
}

/**
 * Says what JSON would make of a field, if that is neither the field nor its `toJSON()`. An
 * undefined field of an object equals a missing one. `field` is the result of `toJSON()`.
 */
function changeOf(given: unknown, field: unknown, isItem: boolean): string | undefined {
  if (typeof field === "number") return Number.isFinite(field) ? undefined : `${field} as null`;
  if (typeof field === "function" || typeof field === "symbol") return `no ${typeof field}`;
  if (field === undefined) return isItem ? "undefined in an array as null" : undefined;
  if (ArrayBuffer.isView(given) && "length" in given) return "bytes as an object";
  return field === null && tagOf(given) === "Date" ? "an invalid Date as null" : undefined;
}

function checkJson(this: Readonly<Record<string, unknown>>, name: string, field: unknown): unknown {
  const change = changeOf(this[name], field, Array.isArray(this));
  if (change !== undefined) {
    const place = name === "" ? "" : ` (in ${JSON.stringify(name)})`;
    const remedy = "correct the value, or use a schema or codecs.msgpack";
    throw new ClientError("misuse", `JSON would store ${change}${place}: ${remedy}`);
  }
  if (typeof field === "object" && field !== null && !BOXED.has(tagOf(field))) refuseOpaque(field);
  return field;
}

function jsonOf(value: unknown): string {
  const text: string | undefined = needsNoCheck(value, 0)
    ? JSON.stringify(value)
    : JSON.stringify(value, checkJson);
  return text ?? misuse("a value", "something that JSON can hold", value);
}

export const JSON_FORMAT: Format = {
  encode: (value, header = "") => encoder.encode(header + jsonOf(value)),
  encodeExact(value, types, header = "") {
    const text = JSON.stringify(value);
    if (types.length === 0) return encoder.encode(header + text);
    return encoder.encode(`${header}[ "${TAG}",${text},{"types":${JSON.stringify(types)}}]`);
  },
  decode: (bytes) => JSON.parse(decoder.decode(bytes)) as unknown,
  envelopeHeader: encoder.encode("[ "),
  nativeTypes: [],
};

/** Refuses what MessagePack would not give back. The encoder has limited the depth. */
function checkMsgpack(value: unknown): void {
  if (typeof value === "bigint" && (value < -(2n ** 63n) || value >= 2n ** 64n))
    misuse("a bigint", "within 64 bits", value);
  // Half of a surrogate pair survives only in a short string.
  if (typeof value === "string" && !isText(value)) {
    if (decodeMsgpack(encodeMsgpack(value)) !== value) misuse("a string", "well-formed", value);
  }
  if (typeof value !== "object" || value === null) return;
  if (value instanceof Date) {
    if (Number.isNaN(value.getTime())) misuse("a Date", "valid", NaN);
  } else if (ArrayBuffer.isView(value)) {
    if (tagOf(value) !== "Uint8Array") misuse("bytes", "a Uint8Array", tagOf(value));
  } else {
    refuseOpaque(value);
    if (Array.isArray(value)) {
      if (value.includes(undefined))
        misuse("an item of an array", "defined, because MessagePack would store null", undefined);
      return Object.values(value).forEach(checkMsgpack);
    }
    const names = Object.keys(value);
    for (const name of names) checkMsgpack(name);
    for (const name of names) checkMsgpack((value as Record<string, unknown>)[name]);
  }
}

export const MSGPACK: Format = {
  encode(value, header = "") {
    if (value === undefined) misuse("a value", "something that MessagePack can hold", value);
    const bytes = encodeMsgpack(value);
    checkMsgpack(value);
    return withHeader(header, bytes);
  },
  encodeExact: (value, types, header = "") =>
    types.length === 0
      ? MSGPACK.encode(value, header)
      : withHeader(header, encodeEnvelope(MSGPACK, value, { types })),
  decode: (bytes) => decodeMsgpack(bytes),
  // Three items, as an array 16.
  envelopeHeader: Uint8Array.of(0xdc, 0, 3),
  nativeTypes: ["Date", "Uint8Array"],
};

function withSchema<Value, Input>(
  format: Format,
  schema: StandardSchema<Input, Value> | undefined,
  rest: readonly unknown[],
): Codec<Value, Input> {
  if (isRecord(rest[0]))
    misuse("the second argument of a codec", "left out (declare it in the subspace)", rest[0]);
  if (schema !== undefined && !isSchema(schema))
    misuse("the argument of a codec", "a Standard Schema", schema);
  return formatCodec(format, schema);
}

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
  json: (schema, ...rest) => withSchema(JSON_FORMAT, schema, rest),
  msgpack: (schema, ...rest) => withSchema(MSGPACK, schema, rest),
};
