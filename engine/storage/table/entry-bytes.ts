/**
 * An entry as ranges of buffers, so that a job handles it without a string or an object of its own.
 * Instances are reused, and are valid until their source moves on.
 */
import { EMPTY_BYTES, type Key, keyFromRange, writeKey } from "../../base/bytes.ts";
import { type Entry, TOMBSTONE } from "./types.ts";

/** A key buffer has this many bytes behind its last key, so that keys are copied in whole words. */
export const KEY_PADDING = 4;
/** The `valueEnd` of a tombstone. */
export const NO_VALUE = -1;

export const wordsOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

const NO_WORDS: DataView = wordsOf(EMPTY_BYTES);

/** A key in a buffer. */
export class KeyBytes {
  keys: Uint8Array = EMPTY_BYTES;
  /** A view of `keys`. */
  keyWords: DataView = NO_WORDS;
  keyStart = 0;
  keyEnd = 0;

  get key(): Key {
    return keyFromRange(this.keys, this.keyStart, this.keyEnd);
  }

  /** Writes `key` to the start of the buffer. */
  setKey(key: Key): this {
    this.reserveKeys(key.length, 0);
    this.keyStart = 0;
    this.keyEnd = writeKey(key, this.keys, 0);
    return this;
  }

  /** Copies the key of `from`, whose first `shared` bytes are at the start of the buffer. */
  copyKey(from: KeyBytes, shared: number): void {
    const { keyWords: source, keyStart } = from;
    const length = from.keyEnd - keyStart;
    this.reserveKeys(length, shared);
    const { keyWords } = this;
    for (let i = shared; i < length; i += 4)
      keyWords.setInt32(i, source.getInt32(keyStart + i, true), true);
    this.keyEnd = length;
  }

  /** Makes room for `size` bytes of keys, and keeps the first `kept`. */
  protected reserveKeys(size: number, kept: number): void {
    if (size + KEY_PADDING <= this.keys.length) return;
    const keys = new Uint8Array(2 * size + KEY_PADDING);
    keys.set(this.keys.subarray(0, kept));
    this.keys = keys;
    this.keyWords = wordsOf(keys);
  }
}

export class EntryBytes extends KeyBytes {
  values: Uint8Array = EMPTY_BYTES;
  /** A view of `values`; undefined if the value is all of them. */
  valueWords: DataView | undefined = undefined;
  valueStart = 0;
  valueEnd: number = NO_VALUE;

  /** A view of the value, or a tombstone. */
  get entry(): Entry {
    if (this.valueEnd === NO_VALUE) return TOMBSTONE;
    return this.values.subarray(this.valueStart, this.valueEnd);
  }

  /** Borrows `entry`. */
  set(key: Key, entry: Entry): this {
    this.values = entry === TOMBSTONE ? EMPTY_BYTES : entry;
    this.valueWords = undefined;
    this.valueStart = 0;
    this.valueEnd = entry === TOMBSTONE ? NO_VALUE : entry.length;
    return this.setKey(key);
  }
}

/** The length of the common prefix of two keys. */
export function sharedBytes(a: KeyBytes, b: KeyBytes): number {
  const { keyWords: aWords, keyStart: aStart } = a;
  const { keyWords: bWords, keyStart: bStart } = b;
  const most = Math.min(a.keyEnd - aStart, b.keyEnd - bStart);
  for (let i = 0; i < most; i += 4) {
    const difference = aWords.getInt32(aStart + i) ^ bWords.getInt32(bStart + i);
    if (difference !== 0) return Math.min(most, i + (Math.clz32(difference) >> 3));
  }
  return most;
}

/** Negative, zero or positive as the key of `a` is before, equal to or after that of `b`. */
export const compareKeys = (a: KeyBytes, b: KeyBytes): number => orderAt(a, b, sharedBytes(a, b));

/** As `compareKeys`, for keys whose common prefix has `shared` bytes. */
export function orderAt(a: KeyBytes, b: KeyBytes, shared: number): number {
  const aAt = a.keyStart + shared;
  const bAt = b.keyStart + shared;
  if (aAt < a.keyEnd && bAt < b.keyEnd) return a.keys[aAt]! - b.keys[bAt]!;
  return a.keyEnd - aAt - (b.keyEnd - bAt);
}
