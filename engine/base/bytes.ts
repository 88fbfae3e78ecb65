/**
 * Keys and byte strings. Inside the engine a key is a one-byte string: one character a byte, so its
 * `<` is unsigned byte order, it is immutable, and it is a `Map` key as it stands. Values are
 * `Uint8Array`. Keys are converted once, in the codecs.
 */
import { assert } from "./assert.ts";
import type { Brand } from "./ids.ts";
import { copiesNatively, readLatin1, writeLatin1 } from "./latin1.ts";

/** A byte string as one character (U+0000 to U+00FF) a byte. Compare with `<`. Never text. */
export type Key = Brand<string, "Key">;

/** The smallest key. As an exclusive upper bound it stands for "no bound". */
export const EMPTY_KEY: Key = "" as Key;
export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** Checks that every character of `text` is a byte. */
export function Key(text: string): Key {
  for (let i = 0; i < text.length; i++) {
    assert(text.charCodeAt(i) <= 0xff, "a key has one character a byte");
  }
  return text as Key;
}

const CHUNK = 4096;

/** The key with these bytes. Borrows `bytes`. */
export const keyFromBytes = (bytes: Uint8Array): Key => keyFromRange(bytes, 0, bytes.length);

/**
 * The key with the bytes of `bytes` from `start` to `end`. Borrows `bytes`.
 *
 * One call makes one flat string: 85 ns and 40 bytes for a key of 24. Strings joined of pieces are
 * made faster (54 ns) and cost more for ever after: they are trees of 136 bytes that every
 * comparison has to walk. `apply` on a subarray takes 141 ns.
 */
export function keyFromRange(bytes: Uint8Array, start: number, end: number): Key {
  if (copiesNatively(end - start, bytes)) return readLatin1(bytes, start, end) as Key;
  if (end - start > CHUNK) return longKey(bytes, start, end);
  const characters = Array<number>(end - start);
  for (let i = start; i < end; i++) characters[i - start] = bytes[i]!;
  return String.fromCharCode.apply(undefined, characters) as Key;
}

/** As `keyFromBytes`, for an array of numbers. A typed array would cost more than the key. */
export const keyFromCodes = (codes: number[]): Key =>
  codes.length > CHUNK
    ? keyFromBytes(Uint8Array.from(codes))
    : (String.fromCharCode.apply(undefined, codes) as Key);

function longKey(bytes: Uint8Array, start: number, end: number): Key {
  let text = "";
  for (let at = start; at < end; at += CHUNK) {
    text += keyFromRange(bytes, at, Math.min(at + CHUNK, end));
  }
  return text as Key;
}

/** The bytes of `key`, fresh. */
export function keyToBytes(key: Key): Uint8Array {
  const bytes = new Uint8Array(key.length);
  writeKey(key, bytes, 0);
  return bytes;
}

/** Writes the bytes of `key` into `target` from `offset` on; returns the offset behind them. */
export function writeKey(key: Key, target: Uint8Array, offset: number): number {
  const { length } = key;
  if (copiesNatively(length, target)) writeLatin1(key, target, offset);
  else for (let i = 0; i < length; i++) target[offset + i] = key.charCodeAt(i);
  return offset + length;
}

/**
 * The smallest key that is greater than every key starting with `key`; empty where there is none.
 */
export function prefixEnd(key: Key): Key {
  let length = key.length;
  while (length > 0 && key.charCodeAt(length - 1) === 0xff) length -= 1;
  if (length === 0) return EMPTY_KEY;
  return (key.slice(0, length - 1) + String.fromCharCode(key.charCodeAt(length - 1) + 1)) as Key;
}

/** A call into V8's runtime costs as much as comparing this many characters in a loop. */
const SHORT_PREFIX = 8;

/** As `startsWith`, which takes up to four times as long for a variable prefix. */
export function hasPrefix(key: Key, prefix: Key): boolean {
  if (key.length < prefix.length) return false;
  if (prefix.length > SHORT_PREFIX) return key.lastIndexOf(prefix, 0) === 0;
  for (let i = prefix.length - 1; i >= 0; i--)
    if (key.charCodeAt(i) !== prefix.charCodeAt(i)) return false;
  return true;
}

/** As `hasPrefix`, for the key in `bytes[start, end)`. */
export function hasPrefixAt(
  bytes: Uint8Array,
  start: number,
  end: number,
  prefix: Uint8Array,
): boolean {
  if (end - start < prefix.length) return false;
  for (let i = 0; i < prefix.length; i++) if (bytes[start + i] !== prefix[i]) return false;
  return true;
}

/** The smallest key greater than `key`. */
export const keyAfter = (key: Key): Key => (key + "\0") as Key;

/** Whether `key` lies in [start, end), where an empty `end` is no bound. */
export const inRange = (key: Key, start: Key, end: Key): boolean =>
  key >= start && (end === EMPTY_KEY || key < end);

/** Negative, zero or positive as `a` is before, equal to or after `b` in unsigned byte order. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const difference = a[i]! - b[i]!;
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0;
}

/** Copies the chunks into one new array. */
export function concatBytes(chunks: readonly Uint8Array[]): Uint8Array {
  let size = 0;
  for (const chunk of chunks) size += chunk.length;
  const whole = new Uint8Array(size);
  let offset = 0;
  for (const chunk of chunks) {
    whole.set(chunk, offset);
    offset += chunk.length;
  }
  return whole;
}

/** `bytes` as lower-case hexadecimal, for messages to people. */
export const hex = (bytes: Uint8Array | Key): string =>
  (typeof bytes === "string" ? keyToBytes(bytes) : bytes).toHex();

/** Printable letters as they are, all other bytes as `\xNN`, as TiKV's tools print keys. */
export function escaped(bytes: Uint8Array | Key): string {
  const text: string = typeof bytes === "string" ? bytes : keyFromBytes(bytes);
  return text.replaceAll(/[^ -[\]-~]/g, (letter) =>
    letter === "\\" ? "\\\\" : `\\x${letter.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
}
