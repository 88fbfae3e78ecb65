/** The integer and float encodings of rows and keys. Callers check bounds. */
import { type Int, intOf } from "../types/integer.ts";
import type { ByteWriter } from "../../base/byte-writer.ts";

const TWO_32 = 0x1_0000_0000;
const SIGN = 1 << 31;

export const bigEndianWord = (b: Uint8Array, at: number): number =>
  (b[at]! << 24) | (b[at + 1]! << 16) | (b[at + 2]! << 8) | b[at + 3]!;

export const littleEndianWord = (b: Uint8Array, at: number): number =>
  b[at]! | (b[at + 1]! << 8) | (b[at + 2]! << 16) | (b[at + 3]! << 24);

/** `high` and `low` are int32. */
export function intOfWords(high: number, low: number, unsigned: boolean): Int {
  if (high === 0 && low >= 0) return low;
  const top = unsigned ? high >>> 0 : high;
  const value = top * TWO_32 + (low >>> 0);
  return Number.isSafeInteger(value) ? value : (BigInt(top) << 32n) + BigInt(low >>> 0);
}

/** Eight big-endian bytes with the sign bit inverted. `unsigned` reinterprets the result. */
export const readOrderedInt = (b: Uint8Array, at: number, unsigned: boolean = false): Int =>
  intOfWords(bigEndianWord(b, at) ^ SIGN, bigEndianWord(b, at + 4), unsigned);

/** Eight big-endian bytes: all inverted if the value is negative, else only the sign bit. */
export function readOrderedFloat(b: Uint8Array, at: number, scratch: DataView): number {
  const high = bigEndianWord(b, at);
  const low = bigEndianWord(b, at + 4);
  scratch.setInt32(0, high < 0 ? high ^ SIGN : ~high);
  scratch.setInt32(4, high < 0 ? low : ~low);
  return scratch.getFloat64(0);
}

export function writeOrderedFloat(out: ByteWriter, value: number): void {
  const at = out.reserve(8);
  out.view.setFloat64(at, value);
  // By the sign bit, so that a result of -0 reaches TiDB as it does in a chunk.
  if (out.bytes[at]! < 0x80) out.bytes[at]! |= 0x80;
  else for (let i = at; i < at + 8; i++) out.bytes[i]! ^= 0xff;
}

export function varintEnd(b: Uint8Array, start: number): number {
  let at = start;
  while (at < start + 9 && b[at]! >= 0x80) at++;
  return at + 1;
}

export function readUvarint(b: Uint8Array, start: number): Int {
  const end = varintEnd(b, start);
  if (end - start <= 7) {
    let value = 0;
    for (let at = end - 1; at >= start; at--) value = value * 128 + (b[at]! & 0x7f);
    return value;
  }
  let value = 0n;
  for (let at = end - 1; at >= start; at--) value = (value << 7n) | BigInt(b[at]! & 0x7f);
  return intOf(BigInt.asUintN(64, value));
}

/** Zigzag-encoded. */
export function readVarint(b: Uint8Array, start: number): Int {
  const value = readUvarint(b, start);
  if (typeof value === "bigint") return intOf((value >> 1n) ^ -(value & 1n));
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

export function writeUvarint(out: ByteWriter, value: Int): void {
  let big = value;
  for (; typeof big === "bigint"; big = intOf(big >> 7n)) out.byte(Number(big & 0x7fn) | 0x80);
  let rest = big;
  for (; rest >= 0x80; rest = Math.floor(rest / 128)) out.byte(rest | 0x80);
  out.byte(rest);
}

export function writeVarint(out: ByteWriter, value: Int): void {
  if (typeof value === "number" && Math.abs(value) < TWO_32)
    writeUvarint(out, value < 0 ? -2 * value - 1 : 2 * value);
  else writeUvarint(out, intOf((BigInt(value) << 1n) ^ (value < 0 ? -1n : 0n)));
}

/** Eight little-endian bytes. */
export function setInt64(view: DataView, at: number, value: Int): void {
  if (typeof value === "bigint") return view.setBigUint64(at, value, true);
  view.setInt32(at, value | 0, true);
  view.setInt32(at + 4, Math.floor(value / TWO_32), true);
}
