/**
 * One line of an export (docs/reference/ctl.md). Every key and value comes back with its exact
 * bytes, also through a tool that holds JSON numbers as doubles.
 */
import { isUtf8 } from "node:buffer";
import { type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { PHYSICAL_COUNT } from "../../engine/base/timestamp.ts";
import { tupleText } from "../../engine/base/tuple-text.ts";
import { MAX_KEY_BYTES, type Pair } from "../../engine/client/bytes.ts";
import { printableJson } from "../../runtime/printable.ts";
import { isText } from "../../runtime/client/typed/codecs.ts";
import { parseBytes } from "../cli/bytes.ts";
import { CommandError, EXIT } from "../cli/failure.ts";
import { packElements, parseElements, type TypedElement } from "../cli/tuple.ts";
import { usage } from "../ctl/live/input.ts";

type Fields = Readonly<Record<string, unknown>>;

const FIELDS = ["key", "value", "expiresAtMs"];
/** In 1973. A smaller number is in seconds, or is a duration. */
const MIN_EXPIRY_MS = 1e11;
/** A raw key may expire at any safe number of seconds. */
const RAW_EXPIRY_END_MS = 2 ** 53 * 1000;

export const formatRecord = ({ key, value, expiresAtMs }: Pair): string =>
  printableJson({
    key: keyJson(key),
    value: bytesJson(value),
    expiresAtMs: expiresAtMs || undefined,
  });

/** Throws a `CommandError`. */
export function parseRecord(line: string, isRaw: boolean = false): Pair {
  const record = parseJson(line);
  if (!isFields(record)) usage('expected one object such as {"key":"a","value":"b"}');
  const unknown = Object.keys(record).find((name) => !FIELDS.includes(name));
  if (unknown !== undefined)
    usage(`unknown field ${brief(unknown)}: the fields are ${FIELDS.join(", ")}`);
  const { key: given, value, expiresAtMs } = record;
  const key = Array.isArray(given) ? tupleOf(given) : bytesOf(given, "key");
  if (key.length > MAX_KEY_BYTES)
    throw new CommandError(
      EXIT.refused,
      `a key of ${key.length} bytes exceeds storage.max-key-size`,
    );
  return {
    key: keyFromBytes(key),
    value: bytesOf(value, "value"),
    expiresAtMs: expiryOf(expiresAtMs, isRaw ? RAW_EXPIRY_END_MS : PHYSICAL_COUNT),
  };
}

function keyJson(key: Key): unknown {
  const plain = bytesJson(keyToBytes(key));
  // Text such as "&" is also the encoding of a tuple.
  const elements = typeof plain === "string" ? plain : parseElements(tupleText(key) ?? "");
  if (typeof elements === "string") return plain;
  const packed = packElements(elements);
  return typeof packed !== "string" && keyFromBytes(packed) === key
    ? elements.map(elementJson)
    : plain;
}

function elementJson([type, value]: TypedElement): unknown {
  if (typeof value === "object") return { base64: Buffer.from(value).toString("base64") };
  if (type === "float") return { float: Number.isFinite(value) ? value : String(value) };
  if (type !== "bigint") return value;
  return Number.isSafeInteger(Number(value)) ? Number(value) : { bigint: String(value) };
}

function bytesJson(bytes: Uint8Array): string | Fields {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const text = isUtf8(buffer) ? buffer.toString() : undefined;
  const isReadable = text !== undefined && !/(?![\t\n\r])\p{Cc}/u.test(text);
  return isReadable ? text : { base64: buffer.toString("base64") };
}

function parseJson(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch (error) {
    return usage(`expected one JSON object on each line: ${(error as Error).message}`);
  }
}

function bytesOf(json: unknown, name: "key" | "value"): Uint8Array {
  if (isText(json)) return Buffer.from(json);
  if (json === undefined) usage(`the field "${name}" is missing`);
  if (typeof json === "string") usage(`the ${name} has half of a surrogate pair`);
  const base64 = onlyField(json, "base64");
  if (typeof base64 === "string") return parseBytes(base64, "base64", `the ${name}`);
  const forms = name === "key" ? "a string, an array" : "a string, also for JSON data,";
  return usage(`the ${name} must be ${forms} or {"base64":"..."}, not ${brief(json)}`);
}

function tupleOf(json: readonly unknown[]): Uint8Array {
  const key = packElements(json.map(elementOf));
  return typeof key === "string" ? usage(`the key is not a tuple: ${key}`) : key;
}

function elementOf(json: unknown, index: number): TypedElement {
  if (typeof json === "string") return ["string", json];
  if (typeof json === "boolean") return ["boolean", json];
  if (Number.isSafeInteger(json)) return ["integer", json as number];
  const [float, bigint, base64] = ["float", "bigint", "base64"].map((tag) => onlyField(json, tag));
  if (typeof float === "number" || float === "Infinity" || float === "-Infinity")
    return ["float", Number(float)];
  if (typeof bigint === "string" && /^-?\d{1,700}$/.test(bigint)) return ["bigint", BigInt(bigint)];
  if (typeof base64 === "string") return ["bytes", parseBytes(base64, "base64", `key[${index}]`)];
  return usage(
    `key[${index}] must be a string, a safe integer, a boolean, {"float":1.5}, {"bigint":"1"} or {"base64":"..."}, not ${brief(json)}`,
  );
}

function expiryOf(json: unknown, endMs: number): number {
  if (json === undefined || json === null) return 0;
  const ms = Number.isInteger(json) ? (json as number) : 0;
  if (ms >= MIN_EXPIRY_MS && ms < endMs) return ms;
  return usage(`expiresAtMs must be a time in Unix milliseconds, not ${brief(json)}`);
}

const isFields = (json: unknown): json is Fields =>
  typeof json === "object" && json !== null && !Array.isArray(json);

const onlyField = (json: unknown, name: string): unknown =>
  isFields(json) && Object.keys(json).length === 1 ? json[name] : undefined;

function brief(json: unknown): string {
  if (Array.isArray(json)) return "an array";
  if (isFields(json)) return "another object";
  return typeof json === "string" ? JSON.stringify(json.slice(0, 40)) : String(json);
}
