/**
 * One line of an export (docs/reference/ctl.md). Every key and value comes back with its exact
 * bytes, also through a tool that holds JSON numbers as doubles.
 */
import { isUtf8 } from "node:buffer";
import type { Key } from "../../../engine/base/bytes.ts";
import { PHYSICAL_COUNT } from "../../../engine/base/timestamp.ts";
import { MAX_KEY_BYTES, type Pair } from "../../../client/core/bytes.ts";
import { printableJson } from "../../../runtime/printable.ts";
import { isText } from "../../../client/typed/codecs.ts";
import {
  BIGINT_FORMAT,
  BOOLEAN_FORMAT,
  BYTES_FORMAT,
  type Cursor,
  type ElementFormat,
  FLOAT_FORMAT,
  INTEGER_FORMAT,
  STRING_FORMAT,
} from "../../../client/typed/tuple-elements.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { usage } from "../live/input.ts";

export type Fields = Readonly<Record<string, unknown>>;

const FIELDS = ["key", "value", "expiresAtMs"];
/** Only an integer that is not safe becomes a bigint. */
const ELEMENT_FORMATS = [
  STRING_FORMAT,
  INTEGER_FORMAT,
  BIGINT_FORMAT,
  BYTES_FORMAT,
  FLOAT_FORMAT,
  BOOLEAN_FORMAT,
];
/** Ends the message about a line that may be a plain record. */
const FOR_RECORDS = " (to import CSV or plain records, add --collection FILE#EXPORT)";
/** In 1973. A smaller number is in seconds, or is a duration. */
const MIN_EXPIRY_MS = 1e11;
/** A raw key may expire at any safe number of seconds. */
const RAW_EXPIRY_END_MS = 2 ** 53 * 1000;

/** A key or value of these characters needs no look at Unicode's classes. */
const PLAIN_ASCII = /^[ -~]*$/;
/** No readable text has one of these bytes. */
// oxlint-disable-next-line no-control-regex
const CONTROL_BYTE = /[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]/;

export function formatRecord({ key, value, expiresAtMs }: Pair): string {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length).toString("latin1");
  const expiry = expiresAtMs === 0 ? "" : `,"expiresAtMs":${expiresAtMs}`;
  const keyJson = textJson(key) ?? tupleJson(key) ?? base64Json(key);
  return `{"key":${keyJson},"value":${textJson(bytes) ?? base64Json(bytes)}${expiry}}`;
}

/** Throws a `CommandError`. */
export function parseRecord(line: string, isRaw: boolean = false): Pair {
  const record = parseJson(line, line.startsWith("{") ? "" : FOR_RECORDS);
  if (!isFields(record)) usage('expected one object such as {"key":"a","value":"b"}');
  for (const name in record) {
    if (!FIELDS.includes(name))
      usage(`unknown field ${brief(name)}: the fields are ${FIELDS.join(", ")}${FOR_RECORDS}`);
  }
  const { key: given, value, expiresAtMs } = record;
  const key = Array.isArray(given)
    ? tupleOf(given)
    : (bytesOf(given, "key").toString("latin1") as Key);
  checkKeySize(key);
  return {
    key,
    value: bytesOf(value, "value"),
    expiresAtMs: expiryOf(expiresAtMs, isRaw ? RAW_EXPIRY_END_MS : PHYSICAL_COUNT),
  };
}

export function checkKeySize({ length }: Key): void {
  if (length > MAX_KEY_BYTES)
    throw new CommandError(EXIT.refused, `a key of ${length} bytes exceeds storage.max-key-size`);
}

/** As `printableJson`, for a value without a bigint. */
export function jsonText(json: unknown): string {
  const text = JSON.stringify(json);
  return PLAIN_ASCII.test(text) ? text : printableJson(json);
}

/** Undefined unless the bytes, of which each is one character, are readable text. */
function textJson(bytes: string): string | undefined {
  if (PLAIN_ASCII.test(bytes)) return JSON.stringify(bytes);
  if (CONTROL_BYTE.test(bytes)) return undefined;
  const buffer = Buffer.from(bytes, "latin1");
  const text = isUtf8(buffer) ? buffer.toString() : undefined;
  return text === undefined || /[\x80-\x9f]/.test(text) ? undefined : printableJson(text);
}

const base64Json = (bytes: string): string => `{"base64":"${btoa(bytes)}"}`;

/** Undefined unless `key` is exactly the encoding of a tuple. */
function tupleJson(key: Key): string | undefined {
  const cursor = { key, at: 0 };
  const elements: unknown[] = [];
  while (cursor.at < key.length) {
    const element = elementJson(cursor);
    if (element === undefined || cursor.at > key.length) return undefined;
    elements.push(element);
  }
  return jsonText(elements);
}

/** Unpacks the next element. */
function elementJson(cursor: Cursor): unknown {
  const { at } = cursor;
  for (const format of ELEMENT_FORMATS) {
    cursor.at = at;
    const value = format.unpack(cursor);
    if (value === undefined) continue;
    if (value instanceof Uint8Array) return { base64: value.toBase64() };
    if (typeof value === "bigint") return { bigint: String(value) };
    if (format !== FLOAT_FORMAT) return value;
    const float = value as number;
    return { float: Number.isFinite(float) ? float : String(float) };
  }
  return undefined;
}

export function parseJson(line: string, advice: string): unknown {
  try {
    return JSON.parse(line);
  } catch (error) {
    return usage(`expected one JSON object on each line: ${(error as Error).message}${advice}`);
  }
}

function bytesOf(json: unknown, name: "key" | "value"): Buffer {
  if (isText(json)) return Buffer.from(json);
  if (json === undefined) usage(`the field "${name}" is missing`);
  if (typeof json === "string") usage(`the ${name} has half of a surrogate pair`);
  const base64 = onlyField(json, "base64");
  if (typeof base64 === "string") return fromBase64(base64, `the ${name}`);
  const forms = name === "key" ? "a string, an array" : "a string, also for JSON data,";
  return usage(
    `the ${name} must be ${forms} or {"base64":"..."}, not ${brief(json)}${FOR_RECORDS}`,
  );
}

function fromBase64(text: string, what: string): Buffer {
  const bytes = Buffer.from(text, "base64");
  // Buffer skips what it cannot decode.
  return bytes.toString("base64") === text ? bytes : usage(`${what} is not valid base64`);
}

function tupleOf(json: readonly unknown[]): Key {
  if (json.length === 0) usage("the key is not a tuple: it has no elements");
  let key = "";
  for (let i = 0; i < json.length; i++) {
    const [{ pack, expected }, value] = elementOf(json[i], i);
    key += pack(value) ?? usage(`the key is not a tuple: key[${i}] must be ${expected}`);
  }
  return key as Key;
}

function elementOf(json: unknown, index: number): readonly [ElementFormat, unknown] {
  if (typeof json === "string") return [STRING_FORMAT, json];
  if (typeof json === "boolean") return [BOOLEAN_FORMAT, json];
  if (Number.isSafeInteger(json)) return [INTEGER_FORMAT, json];
  const [float, bigint, base64] = ["float", "bigint", "base64"].map((tag) => onlyField(json, tag));
  if (typeof float === "number" || float === "Infinity" || float === "-Infinity")
    return [FLOAT_FORMAT, Number(float)];
  if (typeof bigint === "string" && /^-?\d{1,700}$/.test(bigint))
    return [BIGINT_FORMAT, BigInt(bigint)];
  if (typeof base64 === "string") return [BYTES_FORMAT, fromBase64(base64, `key[${index}]`)];
  return usage(
    `key[${index}] must be a string, a safe integer, a boolean, {"float":1.5}, {"bigint":"1"} or {"base64":"..."}, not ${brief(json)}`,
  );
}

export function expiryOf(json: unknown, endMs: number = PHYSICAL_COUNT): number {
  if (json === undefined || json === null) return 0;
  const ms = Number.isInteger(json) ? (json as number) : 0;
  if (ms >= MIN_EXPIRY_MS && ms < endMs) return ms;
  return usage(`expiresAtMs must be a time in Unix milliseconds, not ${brief(json)}`);
}

export const isFields = (json: unknown): json is Fields =>
  typeof json === "object" && json !== null && !Array.isArray(json);

const onlyField = (json: unknown, name: string): unknown =>
  isFields(json) && Object.keys(json).length === 1 ? json[name] : undefined;

function brief(json: unknown): string {
  if (Array.isArray(json)) return "an array";
  if (isFields(json)) return "another object";
  return typeof json === "string" ? JSON.stringify(json.slice(0, 40)) : String(json);
}
