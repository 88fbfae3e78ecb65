/**
 * Shows a key in FoundationDB's tuple encoding as the array that an application wrote, such as
 * `["links","x",5]`. A float always has a point or an exponent, and bytes are shown as `0x0aff`.
 */
import { hex, type Key, keyToBytes } from "./bytes.ts";
import { tableKeyText } from "./table-key-text.ts";

const BYTES = 0x01;
const STRING = 0x02;
const NEGATIVE_LONG = 0x0b;
const ZERO = 0x14;
const POSITIVE_LONG = 0x1d;
const DOUBLE = 0x21;
const FALSE = 0x26;
const TRUE = 0x27;

const INVISIBLE = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\ufffd]/gu;
// oxlint-disable-next-line no-control-regex
const ASCII_STRING = /\x02[\x01-\x7f]*\x00(?!\xff)/y;

type Element = readonly [text: string, end: number];

/** Undefined unless `key` is exactly the encoding of one or more elements. */
export function tupleText(key: Key): string | undefined {
  const elements: string[] = [];
  for (let at = 0; at < key.length;) {
    const element = elementAt(key, at);
    if (element === undefined || element[1] > key.length) return undefined;
    elements.push(element[0]);
    at = element[1];
  }
  return elements.length === 0 ? undefined : `[${elements.join(",")}]`;
}

/**
 * As `tupleText`, only for a key that begins with a string. Other bytes match too easily. The entry
 * of a collection's index is two tuples, with 0xfe between them.
 */
export function likelyTupleText(key: Key): string | undefined {
  if (key.charCodeAt(0) !== STRING) return undefined;
  const at = key.indexOf("\xfe\x02");
  const parts = at < 0 ? [] : [key.slice(0, at), key.slice(at + 1)];
  const [collection, entry] = parts.map((part) => tupleText(part as Key));
  return tupleText(key) ?? (collection && entry && `${collection} index ${entry}`);
}

/** For people: a key that is likely a tuple, or one of TiDB's tables. Undefined for any other. */
export const readableKey = (key: Key): string | undefined =>
  likelyTupleText(key) ?? tableKeyText(key);

/**
 * The collection, index or table of a key, without the values in it: `["users"] index ["byToken"]`
 * or `t_118_i_3`. Undefined for a key that names none.
 */
export function placeOfKey(key: Key): string | undefined {
  const nameAt = (at: number): string | undefined =>
    key.charCodeAt(at) === STRING ? elementAt(key, at)?.[0] : undefined;
  const name = nameAt(0);
  if (name === undefined) return tableKeyText(key)?.match(/^t_\d+(_r|_i_-?\d+)?/)?.[0];
  // The byte of an index can also occur within an element.
  const end = tuplePrefixes(key, key.length).at(-1)!.length;
  const index = key[end] === "\xfe" ? nameAt(end + 1) : undefined;
  return index === undefined ? `[${name}]` : `[${name}] index [${index}]`;
}

/** The prefixes of `key` that are tuples, from one element up to at most `maxElements`. */
export function tuplePrefixes(key: Key, maxElements: number): Key[] {
  const prefixes: Key[] = [];
  for (let at = 0; at < key.length && prefixes.length < maxElements;) {
    const end = elementEnd(key, at);
    if (end === undefined || end > key.length) break;
    prefixes.push(key.slice(0, end) as Key);
    at = end;
  }
  return prefixes;
}

/** As the end of `elementAt`, without the cost of a text for ASCII strings and short integers. */
function elementEnd(key: Key, at: number): number | undefined {
  const code = key.charCodeAt(at);
  if (code >= ZERO && code < POSITIVE_LONG && key.charCodeAt(at + 1) !== 0)
    return at + 1 + code - ZERO;
  ASCII_STRING.lastIndex = at;
  return ASCII_STRING.test(key) ? ASCII_STRING.lastIndex : elementAt(key, at)?.[1];
}

function elementAt(key: Key, at: number): Element | undefined {
  const code = key.charCodeAt(at);
  if (code === BYTES || code === STRING) return stringAt(key, at);
  if (code >= NEGATIVE_LONG && code <= POSITIVE_LONG) return integerAt(key, at);
  if (code === DOUBLE) return doubleAt(key, at);
  return code === FALSE || code === TRUE ? [String(code === TRUE), at + 1] : undefined;
}

/** A string element ends at a zero byte. A zero within the string is followed by 0xff. */
function stringAt(key: Key, at: number): Element | undefined {
  let end = key.indexOf("\x00", at + 1);
  while (end >= 0 && key[end + 1] === "\xff") end = key.indexOf("\x00", end + 2);
  if (end < 0) return undefined;
  const digits = hex(key.slice(at + 1, end).replaceAll("\x00\xff", "\x00") as Key);
  if (key.charCodeAt(at) === BYTES) return [`0x${digits}`, end + 1];
  try {
    const text = JSON.stringify(decodeURIComponent(digits.replaceAll(/../g, "%$&")));
    return [text.replaceAll(INVISIBLE, unicodeEscapes), end + 1];
  } catch {
    return undefined;
  }
}

const unicodeEscapes = (text: string): string =>
  text.replaceAll(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** A negative integer is stored as the one's complement of its magnitude. */
function integerAt(key: Key, at: number): Element | undefined {
  const code = key.charCodeAt(at);
  const mask = code < ZERO ? 0xff : 0;
  const isLong = code === NEGATIVE_LONG || code === POSITIVE_LONG;
  const start = at + (isLong ? 2 : 1);
  const length = isLong ? key.charCodeAt(at + 1) ^ mask : Math.abs(code - ZERO);
  const bytes = keyToBytes(key.slice(start, start + length) as Key).map((byte) => byte ^ mask);
  if (bytes[0] === 0 || (isLong && length <= 8)) return undefined;
  const magnitude = bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
  return [String(code < ZERO ? -magnitude : magnitude), start + length];
}

/** The sign bit is inverted, and so are all other bits of a negative number. */
function doubleAt(key: Key, at: number): Element | undefined {
  if (at + 9 > key.length) return undefined;
  const isNegative = key.charCodeAt(at + 1) < 0x80;
  const bytes = keyToBytes(key.slice(at + 1, at + 9) as Key).map(
    (byte, i) => byte ^ (isNegative ? 0xff : i === 0 ? 0x80 : 0),
  );
  const value = new DataView(bytes.buffer).getFloat64(0);
  if (Number.isNaN(value) || Object.is(value, -0)) return undefined;
  return [/^-?\d+$/.test(String(value)) ? `${value}.0` : String(value), at + 9];
}
