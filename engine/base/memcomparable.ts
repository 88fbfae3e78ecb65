/**
 * The order-preserving codec of keys that something follows, as TiKV writes it. A bare key cannot
 * be followed by a suffix: "a" + suffix and "ab" + suffix would mix. Encoded, no key is a prefix of
 * another, and encoded keys order as the keys do, whatever comes behind them.
 *
 *   key      groups of 8 bytes, the last one padded with 00 to 8, each followed by a marker
 *   marker   FF less the number of padding bytes: FF means another group follows (a key of a
 *            multiple of 8 bytes ends in a group of padding alone: 00 x 8, F7)
 *   suffix   of a versioned key, 8 bytes: the timestamp, big-endian, each bit inverted, so that of
 *            one key the newest version comes first
 */
import { assert } from "./assert.ts";
import { highWord, joinWords, lowWord } from "./big-endian.ts";
import { type Key, keyAfter } from "./bytes.ts";

const GROUP = 8;
const GROUP_ENCODED = GROUP + 1;
const FULL = 0xff;

/** `[n]` is the padding and the marker of a last group with `n` bytes of padding. */
const ENDINGS: readonly string[] = Array.from(
  { length: GROUP + 1 },
  (_, padding) => "\0".repeat(padding) + String.fromCharCode(FULL - padding),
);
/** Length in bytes of a descending suffix. */
export const SUFFIX_BYTES = 8;
const MAX_U64 = 0xffff_ffff_ffff_ffffn;

export type DecodedKey =
  /** `end` is the offset behind the encoded key. */
  | { readonly ok: true; readonly key: Key; readonly end: number }
  /**
   * `offset` is that of the first byte that cannot be part of an encoded key; at the end, one is
   * missing.
   */
  | { readonly ok: false; readonly reason: "malformed_key"; readonly offset: number };

/**
 * `key` encoded. Slices of at most 8 characters joined: measured twice as fast as going through
 * bytes.
 */
export function encodeMemcomparable(key: Key): Key {
  let text = "";
  let at = 0;
  for (; at + GROUP <= key.length; at += GROUP) text += key.slice(at, at + GROUP) + ENDINGS[0]!;
  return (text + key.slice(at) + ENDINGS[GROUP - (key.length - at)]!) as Key;
}

/** The encoded key that begins at `offset` of `text`. */
export function decodeMemcomparable(text: Key, offset: number = 0): DecodedKey {
  let key = "";
  for (let at = offset; at + GROUP < text.length; at += GROUP_ENCODED) {
    const marker = text.charCodeAt(at + GROUP);
    if (marker === FULL) {
      key += text.slice(at, at + GROUP);
      continue;
    }
    const padding = FULL - marker;
    if (padding > GROUP) return { ok: false, reason: "malformed_key", offset: at + GROUP };
    const end = at + GROUP - padding;
    for (let i = end; i < at + GROUP; i++) {
      if (text.charCodeAt(i) !== 0) return { ok: false, reason: "malformed_key", offset: i };
    }
    return { ok: true, key: (key + text.slice(at, end)) as Key, end: at + GROUP_ENCODED };
  }
  return { ok: false, reason: "malformed_key", offset: text.length };
}

/** Whether `text` is an encoded key, with or without a suffix. Transactions store no others. */
export function isEncodedKey(text: Key): boolean {
  const decoded = decodeMemcomparable(text);
  return decoded.ok && (text.length === decoded.end || text.length === decoded.end + SUFFIX_BYTES);
}

/** As `isEncodedKey`, for a range of bytes. */
export function isEncodedKeyAt(bytes: Uint8Array, start: number, end: number): boolean {
  const keyEnd = encodedKeyEnd(bytes, start, end);
  return keyEnd === end || keyEnd === end - SUFFIX_BYTES;
}

/** The offset behind the encoded key that `bytes[start, end)` begins with; beyond `end` if none. */
export function encodedKeyEnd(bytes: Uint8Array, start: number, end: number): number {
  // Scans call this for each record, and the bundle does not inline named constants.
  let marker = start + 8;
  while (marker < end && bytes[marker] === 0xff) marker += 9;
  if (marker >= end || bytes[marker]! < 0xf7) return end + 1;
  let padding = 0;
  for (let at = marker - (0xff - bytes[marker]!); at < marker; at++) padding |= bytes[at]!;
  return padding === 0 ? marker + 1 : end + 1;
}

/**
 * The first encoded key that is not before `text`, which may be a part of one, one with something
 * behind it, or anything else. As it begins none of the others, whatever follows those lies on one
 * side of it.
 */
export function ceilMemcomparable(text: Key): Key {
  const decoded = decodeMemcomparable(text);
  if (decoded.ok) {
    return decoded.end === text.length ? text : encodeMemcomparable(keyAfter(decoded.key));
  }
  let key = "";
  let at = 0;
  for (; text.charCodeAt(at + GROUP) === FULL; at += GROUP_ENCODED) {
    key += text.slice(at, at + GROUP);
  }
  // Zeros at the end of a group may be its padding: a shorter key may do, if its marker is enough.
  const marker = text.charCodeAt(at + GROUP);
  let group = text.slice(at, at + GROUP);
  while (group.endsWith("\0") && !(marker > FULL - GROUP + group.length - 1)) {
    group = group.slice(0, -1);
  }
  return encodeMemcomparable((key + group) as Key);
}

/** The suffix that puts greater values of `value`, an unsigned 64-bit integer, first. */
export function descendingSuffix(value: bigint): Key {
  assert(value >= 0n && value <= MAX_U64, "a suffix is of an unsigned 64-bit integer");
  const high = ~highWord(value);
  const low = ~lowWord(value);
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    low >>> 24,
    (low >>> 16) & 0xff,
    (low >>> 8) & 0xff,
    low & 0xff,
  ) as Key;
}

/**
 * The value whose descending suffix begins at `offset` of `text`; undefined where `text` is too
 * short.
 */
export function readDescendingSuffix(text: Key, offset: number): bigint | undefined {
  if (text.length < offset + SUFFIX_BYTES) return undefined;
  const word = (at: number): number =>
    ~(
      (text.charCodeAt(at) << 24) |
      (text.charCodeAt(at + 1) << 16) |
      (text.charCodeAt(at + 2) << 8) |
      text.charCodeAt(at + 3)
    ) >>> 0;
  return joinWords(word(offset), word(offset + 4));
}
