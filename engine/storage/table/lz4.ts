/**
 * The LZ4 block format: sequences of literals and matches (copies from up to 64 KiB back).
 *
 * ```
 * sequence
 *  1     token: count of literals (high 4 bits), length of the copy less 4 (low 4 bits)
 *  0-n   where a count is 15: bytes to be added to it, up to and with one that is not 255
 *        literals
 *  2     distance of the copy, little-endian
 *  0-n   where a length is 15: as above
 * ```
 *
 * The last sequence has literals only. As the format demands, the last 5 bytes are literals and no
 * copy begins within the last 12. Bytes are compared and copied as words where there is room.
 */
import { wordsOf } from "./entry-bytes.ts";

const MIN_MATCH = 4;
const LAST_LITERALS = 5;
/** No copy begins within this many bytes of the end. */
const MATCH_MARGIN = 12;
const MAX_DISTANCE = 0xffff;
const HASH_BITS = 13;
const HASH_FACTOR = 0x9e3779b1 | 0;
/** After every 2^6 positions without a match, the search step grows by one. */
const SKIP_SHIFT = 6;
/** Positions stay below this, so that V8 keeps them as small integers. */
const LAST_PLACE = 2 ** 30;

/** Longer copies are faster by a call. */
const LOOP_BYTES = 128;

/** A block of this size never compresses to more than this. */
export const lz4Bound = (size: number): number => size + Math.ceil(size / 255) + 16;

/** Upper bound on the decompressed size: each length byte adds at most 255. */
export const lz4MostFrom = (size: number): number => 255 * size;

export class Lz4Compressor {
  /**
   * For each hash, the position at which it was last seen, plus one. Positions count on across
   * blocks, so values up to `before` are stale. Clearing the array for each block would cost more
   * than compressing a small one.
   */
  private readonly places: Int32Array = new Int32Array(1 << HASH_BITS);
  private before = 0;

  /** Compresses `source` into `target`, which has `lz4Bound` bytes. Returns the compressed size. */
  compress(source: Uint8Array, target: Uint8Array): number {
    const { places } = this;
    if (this.before + source.length >= LAST_PLACE) {
      places.fill(0);
      this.before = 0;
    }
    const { before } = this;
    this.before += source.length;
    const words = wordsOf(source);
    const output = wordsOf(target);
    const lastStart = source.length - MATCH_MARGIN;
    let anchor = 0;
    let at = 0;
    let out = 0;
    let tries = 1 << SKIP_SHIFT;
    while (at < lastStart) {
      const word = words.getInt32(at, true);
      const slot = Math.imul(word, HASH_FACTOR) >>> (32 - HASH_BITS);
      const candidate = places[slot]! - before - 1;
      places[slot] = before + at + 1;
      if (
        candidate < 0 ||
        at - candidate > MAX_DISTANCE ||
        words.getInt32(candidate, true) !== word
      ) {
        at += tries++ >>> SKIP_SHIFT;
        continue;
      }
      tries = 1 << SKIP_SHIFT;
      const length = matchLength(words, candidate, at, source.length - LAST_LITERALS - at);
      const literals = at - anchor;
      out = writeToken(literals, length - MIN_MATCH, target, out);
      if (literals > LOOP_BYTES) target.set(source.subarray(anchor, at), out);
      else copyWords(words, anchor, output, out, literals);
      out += literals;
      output.setUint16(out, at - candidate, true);
      out += 2;
      if (length - MIN_MATCH >= 15) out = writeLength(length - MIN_MATCH - 15, target, out);
      at += length;
      anchor = at;
    }
    out = writeToken(source.length - anchor, 0, target, out);
    target.set(source.subarray(anchor), out);
    return out + source.length - anchor;
  }
}

/**
 * Decompresses `source[start, end)` into all of `target`. False where the bytes are no LZ4 block of
 * exactly that size.
 */
export function lz4Decompress(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
): boolean {
  const size = target.length;
  const words = wordsOf(source);
  const output = wordsOf(target);
  let at = start;
  let out = 0;
  while (at < end) {
    const token = source[at++]!;
    let literals = token >>> 4;
    if (literals === 15) {
      let more = 255;
      while (more === 255 && at < end) literals += more = source[at++]!;
      if (more === 255) return false;
    }
    if (at + literals > end || out + literals > size) return false;
    if (literals > LOOP_BYTES || at + literals + 4 > end || out + literals + 4 > size)
      target.set(source.subarray(at, at + literals), out);
    else copyWords(words, at, output, out, literals);
    at += literals;
    out += literals;
    if (at === end) return out === size && (token & 15) === 0;
    if (at + 2 > end) return false;
    const distance = source[at]! | (source[at + 1]! << 8);
    at += 2;
    let length = (token & 15) + MIN_MATCH;
    if (length === 15 + MIN_MATCH) {
      let more = 255;
      while (more === 255 && at < end) length += more = source[at++]!;
      if (more === 255) return false;
    }
    if (distance === 0 || distance > out || out + length > size) return false;
    if (length > LOOP_BYTES && distance >= length)
      target.copyWithin(out, out - distance, out - distance + length);
    else if (distance >= 4 && out + length + 4 <= size)
      copyWords(output, out - distance, output, out, length);
    else for (let i = out; i < out + length; i++) target[i] = target[i - distance]!;
    out += length;
  }
  return false;
}

/** The end of the LZ4 block at `start` that decompresses to `size` bytes. It checks no copy. */
export function lz4End(source: Uint8Array, start: number, size: number): number | undefined {
  let at = start;
  const extended = (count: number): number => {
    let sum = count;
    for (let more = count === 15 ? 255 : 0; more === 255;) sum += more = source[at++] ?? 0;
    return sum;
  };
  for (let out = 0; at < source.length && out < size;) {
    const token = source[at++]!;
    const literals = extended(token >>> 4);
    at += literals;
    out += literals;
    if (out === size) return at;
    at += 2;
    out += extended(token & 15) + MIN_MATCH;
  }
  return undefined;
}

/** Copies `length` bytes, and up to three more. */
function copyWords(
  source: DataView,
  from: number,
  target: DataView,
  to: number,
  length: number,
): void {
  for (let i = 0; i < length; i += 4)
    target.setInt32(to + i, source.getInt32(from + i, true), true);
}

/** Length of the match between `candidate` and `at`, which is at most `most`. */
function matchLength(words: DataView, candidate: number, at: number, most: number): number {
  for (let length = MIN_MATCH; length < most; length += 4) {
    const difference = words.getInt32(candidate + length) ^ words.getInt32(at + length);
    if (difference !== 0) return Math.min(most, length + (Math.clz32(difference) >> 3));
  }
  return most;
}

/** Writes what precedes the literals of a sequence whose match has `4 + copyRest` bytes. */
function writeToken(count: number, copyRest: number, target: Uint8Array, offset: number): number {
  target[offset] = (Math.min(count, 15) << 4) | Math.min(copyRest, 15);
  return count < 15 ? offset + 1 : writeLength(count - 15, target, offset + 1);
}

function writeLength(rest: number, target: Uint8Array, offset: number): number {
  let out = offset;
  let left = rest;
  for (; left >= 255; left -= 255) target[out++] = 255;
  target[out++] = left;
  return out;
}
