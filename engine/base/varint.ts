/**
 * Unsigned variable-length integers (LEB128, as protobuf's): seven bits a byte, low ones first, the
 * top bit set on all bytes but the last. Values are safe integers, so a varint has 8 bytes at most.
 * Only the shortest form is read: a value has one encoding.
 */
import { assert } from "./assert.ts";

export const MAX_VARINT_BYTES = 8;

export type ReadVarint =
  | { readonly ok: true; readonly value: number; readonly next: number }
  /** The bytes end within it; or it is above 2^53 - 1; or a shorter form exists. */
  | { readonly ok: false; readonly reason: "truncated" | "too_large" | "not_shortest" };

/** How many bytes `value` takes. */
export function varintSize(value: number): number {
  if (value < 0x4000) return value < 0x80 ? 1 : 2;
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size += 1;
  return size;
}

/** Writes `value` at `offset` of `target`; returns the offset behind it. */
export function writeVarint(value: number, target: Uint8Array, offset: number): number {
  // Sizes of keys and values are nearly all of them, and this part is small enough to be inlined.
  if ((value & 0x7f) !== value || offset >= target.length) return writeLong(value, target, offset);
  target[offset] = value;
  return offset + 1;
}

function writeLong(value: number, target: Uint8Array, offset: number): number {
  if ((value & 0x3fff) === value && value >= 0x80 && offset + 2 <= target.length) {
    target[offset] = value | 0x80;
    target[offset + 1] = value >>> 7;
    return offset + 2;
  }
  assert(Number.isSafeInteger(value) && value >= 0, "a varint is a safe integer, not negative");
  let at = offset;
  let rest = value;
  while (rest >= 0x80) {
    target[at++] = (rest % 0x80) | 0x80;
    rest = Math.floor(rest / 0x80);
  }
  target[at++] = rest;
  assert(at <= target.length, "a varint fits where it is written");
  return at;
}

/** The varint at `offset` of `bytes`; `next` is the offset behind it. */
export function readVarint(bytes: Uint8Array, offset: number): ReadVarint {
  let value = 0;
  let unit = 1;
  for (let at = offset; at < bytes.length; at++) {
    const byte = bytes[at]!;
    if (at - offset === MAX_VARINT_BYTES) return { ok: false, reason: "too_large" };
    value += (byte & 0x7f) * unit;
    if (value > Number.MAX_SAFE_INTEGER) return { ok: false, reason: "too_large" };
    if (byte < 0x80) {
      if (byte === 0 && at > offset) return { ok: false, reason: "not_shortest" };
      return { ok: true, value, next: at + 1 };
    }
    unit *= 0x80;
  }
  return { ok: false, reason: "truncated" };
}
