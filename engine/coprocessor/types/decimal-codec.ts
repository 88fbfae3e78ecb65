/**
 * The two binary forms of a decimal.
 *
 * In rows, keys and constants: precision (1 byte), scale (1), then big-endian groups of nine digits
 * (4 bytes), counted from the point; the outermost groups take only the bytes that they need. A
 * negative value has all bits of the groups inverted. The first bit is inverted once more.
 *
 * In chunks (40 bytes): integer digits, scale, result scale and sign (1 byte each), then nine
 * little-endian 32-bit words of nine digits, aligned at the point.
 */
import {
  MAX_DIGITS,
  MAX_SCALE,
  MAX_WORDS,
  WORD_DIGITS,
  decimal,
  integerDigits,
  powerOfTen,
  unitsAt,
  wordsFor,
} from "./decimal.ts";
import type { Decimal } from "./decimal.ts";
import { invalid, outOfRange } from "./errors.ts";
import {
  absInt,
  addInts,
  divideInts,
  multiplyInts,
  negateInt,
  remainderOfInts,
} from "./integer.ts";
import type { Int } from "./integer.ts";

export const CHUNK_DECIMAL_SIZE = 40;
const GROUP_BYTES: readonly number[] = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];

const bytesFor = (digits: number): number =>
  Math.floor(digits / WORD_DIGITS) * 4 + GROUP_BYTES[digits % WORD_DIGITS]!;

/** The digits in the next group, when `left` digits of the number remain. */
const groupDigits = (left: number, scale: number): number =>
  left > scale ? (left - scale) % WORD_DIGITS || WORD_DIGITS : Math.min(left, WORD_DIGITS);

/** The size of the encoded decimal at `offset`, including precision and scale. */
export function decimalSize(bytes: Uint8Array, offset: number): number {
  const precision = bytes[offset] ?? 0;
  const scale = bytes[offset + 1] ?? 0;
  if (precision === 0 || precision > MAX_DIGITS || scale > precision) {
    throw invalid(`invalid decimal precision ${precision} and scale ${scale}`);
  }
  const size = 2 + bytesFor(precision - scale) + bytesFor(scale);
  if (offset + size > bytes.length) throw invalid("an encoded decimal is incomplete");
  return size;
}

export function decodeDecimal(bytes: Uint8Array, offset: number): Decimal {
  const end = offset + decimalSize(bytes, offset);
  const scale = bytes[offset + 1]!;
  const start = offset + 2;
  const mask = bytes[start]! < 0x80 ? 0xff : 0;
  let units: Int = 0;
  for (let at = start, left = bytes[offset]!; at < end;) {
    const digits = groupDigits(left, scale);
    let group = 0;
    for (const stop = at + GROUP_BYTES[digits]!; at < stop; at++) {
      group = group * 256 + (bytes[at]! ^ mask ^ (at === start ? 0x80 : 0));
    }
    if (group >= powerOfTen(digits)) throw invalid("an encoded decimal has invalid digits");
    units = addInts(multiplyInts(units, powerOfTen(digits)), group);
    left -= digits;
  }
  return decimal(mask === 0 ? units : negateInt(units), scale);
}

/** By default with the digits that `d` has. Further fraction digits are cut off. */
export function encodeDecimal(
  d: Decimal,
  precision: number = Math.max(1, integerDigits(d) + d.scale),
  scale: number = Math.min(d.scale, MAX_SCALE),
): Uint8Array {
  const units = unitsAt(d, scale);
  const text = String(absInt(units)).padStart(precision, "0");
  if (text.length > precision) throw outOfRange("DECIMAL", `(${precision}, ${scale})`);
  const bytes = [precision, scale];
  for (let at = 0; at < precision;) {
    const digits = groupDigits(precision - at, scale);
    const group = Number(text.slice(at, at + digits)) ^ (units < 0 ? -1 : 0);
    for (let i = GROUP_BYTES[digits]! - 1; i >= 0; i--) bytes.push((group >> (8 * i)) & 0xff);
    at += digits;
  }
  bytes[2] = bytes[2]! ^ 0x80;
  return Uint8Array.from(bytes);
}

export function writeChunkDecimal(d: Decimal, view: DataView, offset: number): void {
  const digits = Math.max(integerDigits(d), d.scale === 0 ? 1 : 0);
  const fractionWords = wordsFor(d.scale);
  const used = wordsFor(digits) + fractionWords;
  if (used > MAX_WORDS) throw outOfRange("DECIMAL", `(${digits + d.scale}, ${d.scale})`);
  view.setUint8(offset, digits);
  view.setUint8(offset + 1, d.scale);
  view.setUint8(offset + 2, d.resultScale);
  view.setUint8(offset + 3, d.units < 0 ? 1 : 0);
  let rest = absInt(unitsAt(d, fractionWords * WORD_DIGITS));
  for (let i = MAX_WORDS - 1; i >= 0; i--) {
    view.setInt32(offset + 4 + 4 * i, i < used ? Number(remainderOfInts(rest, 1e9)) : 0, true);
    if (i < used) rest = divideInts(rest, 1e9);
  }
}
