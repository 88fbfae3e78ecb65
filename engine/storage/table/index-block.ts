/**
 * A table's index block: the size and the separator key of each data block.
 *
 * ```
 * index, one for each data block, in their order
 *  varint  bytes of the start shared with the start before
 *  varint  bytes of the start that follow
 *  varint  size of the data block, sealed
 *          rest of the start
 * ```
 *
 * A block's separator, its *start*, is the shortest prefix of its first key that is greater than
 * all keys before the block. The first block's start is its first key. A block's keys therefore lie
 * in [its start, next start). Data blocks are contiguous from offset 0.
 */
import { EMPTY_KEY, keyFromRange, prefixEnd } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { MAX_VARINT_BYTES, readVarint, writeVarint } from "../../base/varint.ts";
import { grown, sharedLength } from "./block.ts";

export class IndexBuilder {
  private bytes: Uint8Array = new Uint8Array(1024);
  private end = 0;
  private lastStart: Key = EMPTY_KEY;

  get size(): number {
    return this.end;
  }

  add(start: Key, size: number): void {
    const shared = sharedLength(this.lastStart, start);
    const most = this.end + 3 * MAX_VARINT_BYTES + start.length;
    if (most > this.bytes.length) this.bytes = grown(this.bytes, this.end, most);
    let at = writeVarint(shared, this.bytes, this.end);
    at = writeVarint(start.length - shared, this.bytes, at);
    at = writeVarint(size, this.bytes, at);
    for (let i = shared; i < start.length; i++) this.bytes[at++] = start.charCodeAt(i);
    this.end = at;
    this.lastStart = start;
  }

  finish(): Uint8Array {
    return this.bytes.subarray(0, this.end);
  }
}

/**
 * A decoded index. It uses one buffer, because there is a start key for every few KiB of data, and
 * a string for each would take three times the memory.
 */
export class TableIndex {
  /** Offset of each data block, followed by the end of the last. */
  readonly offsets: Uint32Array;
  readonly count: number;
  /** The common prefix of all start keys. */
  private readonly prefix: Key;
  private readonly prefixEnd: Key;
  /** The start keys without the prefix, concatenated. `places` has their offsets and the end. */
  private readonly rests: Uint8Array;
  private readonly places: Uint32Array;

  constructor(prefix: Key, rests: Uint8Array, places: Uint32Array, offsets: Uint32Array) {
    this.offsets = offsets;
    this.count = offsets.length - 1;
    this.prefix = prefix;
    this.prefixEnd = prefixEnd(prefix);
    this.rests = rests;
    this.places = places;
  }

  /** Approximate memory, in bytes. */
  get weight(): number {
    return this.prefix.length + this.rests.length + 8 * this.count;
  }

  /** The start key of a block; undefined past the last block. */
  start(ordinal: number): Key | undefined {
    const { prefix, rests, places } = this;
    if (ordinal >= this.count) return undefined;
    return (prefix + keyFromRange(rests, places[ordinal]!, places[ordinal + 1]!)) as Key;
  }

  /** Whether the start key of a block begins with `key`. */
  startsWith(ordinal: number, key: Key): boolean {
    const { prefix, rests, places } = this;
    const offset = places[ordinal]! - prefix.length;
    if (offset + key.length > places[ordinal + 1]!) return false;
    for (let i = key.length - 1; i >= 0; i--) {
      const byte = i < prefix.length ? prefix.charCodeAt(i) : rests[offset + i];
      if (byte !== key.charCodeAt(i)) return false;
    }
    return true;
  }

  /** The only block that can contain `key`; -1 if the key is before all blocks. */
  find(key: Key): number {
    const { count } = this;
    if (key < this.prefix) return -1;
    if (this.prefixEnd.length > 0 && key >= this.prefixEnd) return count - 1;
    let low = 0;
    let high = count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.isReached(middle, key)) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Whether the start of a block is at most `key`, which begins with the prefix. */
  private isReached(ordinal: number, key: Key): boolean {
    const { rests, places } = this;
    const end = places[ordinal + 1]!;
    let i = this.prefix.length;
    for (let at = places[ordinal]!; at < end; at++, i++) {
      if (i === key.length) return false;
      const difference = rests[at]! - key.charCodeAt(i);
      if (difference !== 0) return difference < 0;
    }
    return true;
  }
}

/**
 * Reads the index of data blocks that fill [from, dataSize); undefined if it is malformed. Borrows
 * `bytes`. A first pass finds the size of the result, because each buffer costs more than a pass.
 */
export function decodeIndex(
  bytes: Uint8Array,
  size: number,
  dataSize: number,
  from: number = 0,
): TableIndex | undefined {
  const entry = new IndexEntry(bytes);
  let [count, total, common, length, end, first] = [0, 0, 0, 0, from, 0];
  for (; entry.end < size; count++) {
    if (!entry.next() || entry.end > size || entry.shared > length) return undefined;
    length = entry.shared + entry.end - entry.start;
    if (count === 0) first = entry.start;
    common = count === 0 ? length : Math.min(common, entry.shared);
    total += length;
    end += entry.blockSize;
  }
  if (end !== dataSize) return undefined;

  const buffer = new ArrayBuffer(8 * (count + 1) + total - count * common);
  const offsets = new Uint32Array(buffer, 0, count + 1);
  const places = new Uint32Array(buffer, 4 * (count + 1), count + 1);
  const rests = new Uint8Array(buffer, 8 * (count + 1));
  offsets[0] = from;
  entry.end = 0;
  for (let i = 0, last = 0, to = 0; i < count; i++) {
    entry.next();
    const own = to;
    for (let k = common; k < entry.shared; k++) rests[to++] = rests[last + k - common]!;
    const differing = to;
    for (let at = entry.start + (i === 0 ? common : 0); at < entry.end; at++)
      rests[to++] = bytes[at]!;
    if (i > 0 && !isBelow(rests, last + differing - own, own, differing, to)) return undefined;
    places[i + 1] = to;
    offsets[i + 1] = offsets[i]! + entry.blockSize;
    last = own;
  }
  return new TableIndex(keyFromRange(bytes, first, first + common), rests, places, offsets);
}

/** Whether `bytes[a, aEnd)` sorts before `bytes[b, bEnd)`. */
function isBelow(bytes: Uint8Array, a: number, aEnd: number, b: number, bEnd: number): boolean {
  for (let i = 0; b + i < bEnd; i++) {
    if (a + i === aEnd) return true;
    const difference = bytes[a + i]! - bytes[b + i]!;
    if (difference !== 0) return difference < 0;
  }
  return false;
}

/** Iterates over the entries of an encoded index. */
class IndexEntry {
  shared = 0;
  blockSize = 0;
  /** The range of the unshared part of its start key. */
  start = 0;
  end = 0;
  private readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** False if a number is malformed. */
  next(): boolean {
    this.start = this.end;
    this.shared = this.number();
    const unshared = this.number();
    this.blockSize = this.number();
    this.end = this.start + unshared;
    return this.shared >= 0 && unshared >= 0 && this.blockSize >= 0;
  }

  /** Reads a varint; -1 if it is malformed. Nearly all varints here have one or two bytes. */
  private number(): number {
    const { bytes, start } = this;
    if (start + 1 < bytes.length) {
      const low = bytes[start]!;
      this.start = start + 1;
      if (low < 0x80) return low;
      const high = bytes[start + 1]!;
      this.start = start + 2;
      if (high > 0 && high < 0x80) return (high << 7) | (low & 0x7f);
    }
    const read = readVarint(bytes, start);
    if (!read.ok) return -1;
    this.start = read.next;
    return read.value;
  }
}
