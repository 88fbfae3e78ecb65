/**
 * The elements of FoundationDB's tuple encoding, as one-byte strings. Each value has one encoding,
 * and any other bytes are refused.
 *
 * | type | bytes |
 * | --- | --- |
 * | bytes, string | 0x01 or 0x02, the bytes or UTF-8 with 0xff after each zero, 0x00 |
 * | integer | 0x14 ± length, the magnitude in big-endian order |
 * | integer above 8 bytes | 0x1d or, if negative, 0x0b, the length, the magnitude |
 * | float | 0x21, IEEE 754 in big-endian order with the sign bit inverted |
 * | boolean | 0x26 or 0x27 |
 *
 * A negative integer or float has all bits after its first byte inverted.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { isText } from "./codecs.ts";

/** Mutable: unpacking an element advances `at`. */
export interface Cursor {
  readonly key: string;
  at: number;
}

export interface ElementFormat {
  readonly expected: string;
  /** Undefined for a value of another type. */
  readonly pack: (element: unknown) => string | undefined;
  /** Undefined for other bytes. The caller checks that the cursor has not passed the end. */
  readonly unpack: (cursor: Cursor) => unknown;
}

const BYTES = "\x01";
const STRING = "\x02";
const NEGATIVE_LONG = 0x0b;
const ZERO = 0x14;
const POSITIVE_LONG = 0x1d;
const DOUBLE = "\x21";
const FALSE = "\x26";
const TRUE = "\x27";

const MAX_SHORT_BYTES = 8;
const BIGINT_BOUND = 2n ** (8n * 255n);

const NOT_ASCII = /[\x80-\uffff]/;
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const double = new DataView(new ArrayBuffer(8));
const doubleBytes = new Uint8Array(double.buffer);

export const STRING_FORMAT: ElementFormat = {
  expected: "a well-formed string",
  pack(element) {
    if (typeof element !== "string") return undefined;
    if (!NOT_ASCII.test(element)) return terminated(STRING, element);
    return isText(element)
      ? terminated(STRING, Buffer.from(element).toString("latin1"))
      : undefined;
  },
  unpack(cursor) {
    const content = readTerminated(STRING, cursor);
    if (content === undefined || !NOT_ASCII.test(content)) return content;
    try {
      return decoder.decode(Buffer.from(content, "latin1"));
    } catch {
      return undefined;
    }
  },
};

export const BYTES_FORMAT: ElementFormat = {
  expected: "a Uint8Array",
  pack(element) {
    if (!ArrayBuffer.isView(element)) return undefined;
    const bytes =
      element instanceof Uint8Array
        ? element
        : new Uint8Array(element.buffer, element.byteOffset, element.byteLength);
    return terminated(BYTES, keyFromBytes(bytes));
  },
  unpack(cursor) {
    const content = readTerminated(BYTES, cursor);
    return content === undefined ? undefined : keyToBytes(content as Key);
  },
};

export const INTEGER_FORMAT: ElementFormat = {
  expected: "a safe integer",
  pack(element) {
    if (typeof element !== "number" || !Number.isSafeInteger(element)) return undefined;
    const mask = element < 0 ? 0xff : 0;
    const bytes: number[] = [];
    for (let rest = Math.abs(element); rest > 0; rest = Math.floor(rest / 256))
      bytes.push((rest & 0xff) ^ mask);
    bytes.push(ZERO + Math.sign(element) * bytes.length);
    return String.fromCharCode(...bytes.reverse());
  },
  unpack(cursor) {
    const { key, at } = cursor;
    const signedLength = key.charCodeAt(at) - ZERO;
    const length = Math.abs(signedLength);
    const mask = signedLength < 0 ? 0xff : 0;
    if (!(length < MAX_SHORT_BYTES) || (length > 0 && key.charCodeAt(at + 1) === mask))
      return undefined;
    let magnitude = 0;
    for (let i = 1; i <= length; i++) magnitude = magnitude * 256 + (key.charCodeAt(at + i) ^ mask);
    cursor.at += 1 + length;
    if (!Number.isSafeInteger(magnitude)) return undefined;
    return signedLength < 0 ? -magnitude : magnitude;
  },
};

export const BIGINT_FORMAT: ElementFormat = {
  expected: "a bigint of at most 255 bytes",
  pack(element) {
    if (typeof element !== "bigint" || element <= -BIGINT_BOUND || element >= BIGINT_BOUND)
      return undefined;
    const isNegative = element < 0n;
    const mask = isNegative ? 0xff : 0;
    const bytes: number[] = [];
    for (let rest = isNegative ? -element : element; rest > 0n; rest >>= 8n)
      bytes.push(Number(rest & 0xffn) ^ mask);
    const { length } = bytes;
    if (length <= MAX_SHORT_BYTES) bytes.push(isNegative ? ZERO - length : ZERO + length);
    else bytes.push(length ^ mask, isNegative ? NEGATIVE_LONG : POSITIVE_LONG);
    return String.fromCharCode(...bytes.reverse());
  },
  unpack(cursor) {
    const { key, at } = cursor;
    const code = key.charCodeAt(at);
    if (!(code >= NEGATIVE_LONG && code <= POSITIVE_LONG)) return undefined;
    const mask = code < ZERO ? 0xff : 0;
    const isLong = code === NEGATIVE_LONG || code === POSITIVE_LONG;
    const start = at + (isLong ? 2 : 1);
    const length = isLong ? key.charCodeAt(at + 1) ^ mask : Math.abs(code - ZERO);
    if (isLong && length <= MAX_SHORT_BYTES) return undefined;
    if (length > 0 && key.charCodeAt(start) === mask) return undefined;
    let magnitude = 0n;
    for (let i = 0; i < length; i++)
      magnitude = (magnitude << 8n) | BigInt(key.charCodeAt(start + i) ^ mask);
    cursor.at = start + length;
    return code < ZERO ? -magnitude : magnitude;
  },
};

export const FLOAT_FORMAT: ElementFormat = {
  expected: "a number",
  pack(element) {
    if (typeof element !== "number" || Number.isNaN(element)) return undefined;
    // Adding 0 turns -0 into 0, which would otherwise be another key.
    double.setFloat64(0, element + 0);
    invertDouble(element < 0);
    return DOUBLE + keyFromBytes(doubleBytes);
  },
  unpack(cursor) {
    const { key, at } = cursor;
    if (key[at] !== DOUBLE) return undefined;
    for (let i = 0; i < 8; i++) doubleBytes[i] = key.charCodeAt(at + 1 + i);
    invertDouble(double.getUint8(0) < 0x80);
    cursor.at += 9;
    const element = double.getFloat64(0);
    return Number.isNaN(element) || Object.is(element, -0) ? undefined : element;
  },
};

export const BOOLEAN_FORMAT: ElementFormat = {
  expected: "true or false",
  pack: (element) => (element === true ? TRUE : element === false ? FALSE : undefined),
  unpack(cursor) {
    const code = cursor.key[cursor.at++];
    return code === TRUE ? true : code === FALSE ? false : undefined;
  },
};

const terminated = (code: string, content: string): string =>
  `${code}${content.includes("\0") ? content.replaceAll("\0", "\0\xff") : content}\0`;

function readTerminated(code: string, cursor: Cursor): string | undefined {
  const { key, at } = cursor;
  if (key[at] !== code) return undefined;
  const firstZero = key.indexOf("\0", at + 1);
  let end = firstZero;
  while (end >= 0 && end + 1 < key.length && key[end + 1] === "\xff")
    end = key.indexOf("\0", end + 2);
  if (end < 0) return undefined;
  cursor.at = end + 1;
  const content = key.slice(at + 1, end);
  return end === firstZero ? content : content.replaceAll("\0\xff", "\0");
}

function invertDouble(isNegative: boolean): void {
  double.setInt32(0, double.getInt32(0) ^ (isNegative ? -1 : 1 << 31));
  if (isNegative) double.setInt32(4, ~double.getInt32(4));
}
