/**
 * Builds data blocks. Entries ascend, and each key omits the prefix that it shares with the
 * previous one. A restart point stores its whole key, so a reader can binary-search the restart
 * points and then scan one group. Entry heads (sizes and keys) are stored apart from values: a
 * search touches a fifth of the memory, and has fewer CPU cache misses.
 *
 * ```
 * block                                         head of an entry
 *  4             count of restarts               varint  bytes of the key shared with the one before
 *  8 × restarts  offsets of the first head       varint  bytes of the key that follow
 *                and the first value             varint  0 a tombstone, else size of the value + 1
 *  heads                                                 rest of the key
 *  values
 * ```
 *
 * A restart point shares nothing. Any other key shares the longest possible prefix, which readers
 * rely on. Integers are big-endian. `seal.ts` adds compression and the checksum.
 */
import { assert } from "../../base/assert.ts";
import { writeU32 } from "../../base/big-endian.ts";
import type { Key } from "../../base/bytes.ts";
import { MAX_VARINT_BYTES, writeVarint } from "../../base/varint.ts";
import { type EntryBytes, NO_VALUE, wordsOf } from "./entry-bytes.ts";

/** Where the restarts of a block start, and how many bytes each takes. */
export const RESTARTS_AT = 4;
export const RESTART_BYTES = 8;

/** Up to these sizes, a loop over bytes or over words copies faster than a call. */
const [SMALL_COPY, WORD_COPY] = [24, 288];
/** Initial capacity of the buffers for heads and values. */
const FIRST_ROOM = 512;

export class BlockBuilder {
  /** The number of entries so far. */
  count = 0;
  private readonly restartInterval: number;
  private readonly groupBytes: number;
  private heads: Uint8Array = new Uint8Array(FIRST_ROOM);
  private headsEnd = 0;
  private values: Uint8Array = new Uint8Array(FIRST_ROOM);
  private valueWords: DataView = wordsOf(this.values);
  private valuesEnd = 0;
  /** Two numbers per restart point: its offset in `heads`, and in `values`. */
  private readonly restarts: number[] = [];
  private sinceRestart = 0;
  /** The end of `values` at which the current group is full. */
  private groupEnd = 0;

  /** A group ends after `restartInterval` entries, or `groupBytes` of values. */
  constructor(restartInterval: number, groupBytes: number = 2 ** 29) {
    assert(restartInterval >= 1, "a restart is an entry");
    this.restartInterval = restartInterval;
    this.groupBytes = groupBytes;
  }

  get isEmpty(): boolean {
    return this.headsEnd === 0;
  }

  /** Size of the block if it were finished now. */
  get size(): number {
    return RESTARTS_AT + 4 * this.restarts.length + this.headsEnd + this.valuesEnd;
  }

  /** The key must be greater than the previous one, with which it has `common` bytes in common. */
  add(entry: EntryBytes, common: number): void {
    const isRestart =
      this.headsEnd === 0 ||
      this.sinceRestart === this.restartInterval ||
      this.valuesEnd >= this.groupEnd;
    if (isRestart) {
      this.restarts.push(this.headsEnd, this.valuesEnd);
      this.sinceRestart = 0;
      this.groupEnd = this.valuesEnd + this.groupBytes;
    }
    this.sinceRestart += 1;
    this.count += 1;
    const shared = isRestart ? 0 : common;
    const { keys, keyEnd, valueStart, valueEnd } = entry;
    const rest = entry.keyStart + shared;
    const most = this.headsEnd + 3 * MAX_VARINT_BYTES + keyEnd - rest;
    if (most > this.heads.length) this.heads = grown(this.heads, this.headsEnd, most);
    const { heads } = this;
    let at = writeVarint(shared, heads, this.headsEnd);
    at = writeVarint(keyEnd - rest, heads, at);
    at = writeVarint(valueEnd === NO_VALUE ? 0 : valueEnd - valueStart + 1, heads, at);
    for (let i = rest; i < keyEnd; i++) heads[at++] = keys[i]!;
    this.headsEnd = at;
    if (valueEnd !== NO_VALUE) this.addValue(entry);
  }

  /** Writes the `size` bytes of the block to `target` at `offset`, and starts a new one. */
  finish(target: Uint8Array, offset: number): void {
    const { headsEnd, valuesEnd, restarts } = this;
    const headsAt = RESTARTS_AT + 4 * restarts.length;
    const valuesAt = headsAt + headsEnd;
    let at = writeU32(restarts.length / 2, target, offset);
    for (let i = 0; i < restarts.length; i += 2) {
      at = writeU32(headsAt + restarts[i]!, target, at);
      at = writeU32(valuesAt + restarts[i + 1]!, target, at);
    }
    target.set(this.heads.subarray(0, headsEnd), offset + headsAt);
    target.set(this.values.subarray(0, valuesEnd), offset + valuesAt);
    this.count = 0;
    this.headsEnd = 0;
    this.valuesEnd = 0;
    restarts.length = 0;
  }

  private addValue({ values: source, valueWords, valueStart, valueEnd }: EntryBytes): void {
    const length = valueEnd - valueStart;
    let to = this.valuesEnd;
    if (to + length > this.values.length) {
      this.values = grown(this.values, to, to + length);
      this.valueWords = wordsOf(this.values);
    }
    this.valuesEnd += length;
    const { values, valueWords: words } = this;
    if (length > (valueWords === undefined ? SMALL_COPY : WORD_COPY))
      return values.set(valueWords ? source.subarray(valueStart, valueEnd) : source, to);
    let from = valueStart;
    if (valueWords !== undefined) {
      for (; from + 16 <= valueEnd; from += 16, to += 16) {
        words.setInt32(to, valueWords.getInt32(from, true), true);
        words.setInt32(to + 4, valueWords.getInt32(from + 4, true), true);
        words.setInt32(to + 8, valueWords.getInt32(from + 8, true), true);
        words.setInt32(to + 12, valueWords.getInt32(from + 12, true), true);
      }
      for (; from + 4 <= valueEnd; from += 4, to += 4)
        words.setInt32(to, valueWords.getInt32(from, true), true);
    }
    while (from < valueEnd) values[to++] = source[from++]!;
  }
}

/** A larger array of at least `needed` bytes that starts with `bytes[0, end)`. */
export function grown(bytes: Uint8Array, end: number, needed: number): Uint8Array {
  const longer = new Uint8Array(Math.max(needed, 2 * bytes.length));
  longer.set(bytes.subarray(0, end));
  return longer;
}

/** Length of the common prefix of two keys. */
export function sharedLength(a: Key, b: Key): number {
  const most = Math.min(a.length, b.length);
  let length = 0;
  while (length < most && a.charCodeAt(length) === b.charCodeAt(length)) length += 1;
  return length;
}
