/**
 * Reads data blocks (format: `block.ts`): point lookups, and decoding one restart group for a
 * cursor. A block has passed its checksum before it gets here, but its offsets and sizes are still
 * checked before they are followed.
 */
import { readU32 } from "../../base/big-endian.ts";
import { EMPTY_BYTES, keyFromCodes, keyFromRange } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { RESTARTS_AT, RESTART_BYTES } from "./block.ts";
import type { PartBounds } from "./block-parts.ts";
import type { Resident } from "./eviction.ts";
import type { Copies } from "./copies.ts";
import type { EntryHead } from "./entry-head.ts";

/** Results of a search in a block that found no entry. */
export const ABSENT = -1;
export const CORRUPT = -2;

/**
 * Approximate memory of a block besides its bytes: this object, a typed array and its buffer
 * (measured: about 430 bytes).
 */
const BLOCK_OVERHEAD = 430;

/** The same for the bounds of a part, and the list that holds it. */
const PART_OVERHEAD = 200;

const CACHE_LINE_BYTES = 64;
/** A larger block ends in a long value, which a scan may never look at. */
const PREFETCH_BYTES = 8 << 10;

/** Memory charged to the cache for a block whose array has this many bytes. */
export const blockWeight = (bytes: number): number => bytes + BLOCK_OVERHEAD;

/** A verified, decompressed data block, with its cache bookkeeping. */
export class Block implements Resident {
  readonly bytes: Uint8Array;
  /** Where the values end. */
  readonly valuesEnd: number;
  /** Number of restart points. Group `g` is the entries from restart point `g` up to the next. */
  readonly groups: number;
  readonly table: number;
  readonly ordinal: number;
  readonly weight: number;
  /** Set if this is only a part of a block. */
  readonly bounds: PartBounds | undefined;
  /** While the block is on probation, and has served lookups of this key alone. */
  onlyKey: Key | undefined = undefined;
  chances = 0;
  place = -1;
  /** The cost of copying the block or its values for readers so far; see `SHARED_FROM`. */
  copies = 0;
  /** While the block is cached: the list that holds the block at index `ordinal`. */
  siblings: (Block | undefined)[] | undefined = undefined;
  /** Cached from `bytes` at the first `view`, because their getters call into the V8 runtime. */
  private buffer: ArrayBufferLike | undefined = undefined;
  private byteOffset = 0;

  /** See `decodeBlock`. Keeps `bytes`. */
  constructor(
    table: number,
    ordinal: number,
    bytes: Uint8Array,
    valuesEnd: number,
    groups: number,
    bounds?: PartBounds,
  ) {
    this.table = table;
    this.ordinal = ordinal;
    this.weight = blockWeight(bytes.length) + (bounds === undefined ? 0 : PART_OVERHEAD);
    this.bounds = bounds;
    this.bytes = bytes;
    this.valuesEnd = valuesEnd;
    this.groups = groups;
  }

  /** A copy of the block, allocated from `copies`. */
  copied(copies: Copies): Block {
    const { table, ordinal, bytes, valuesEnd, groups } = this;
    return new Block(table, ordinal, copies.of(bytes, 0, valuesEnd), valuesEnd, groups);
  }

  /** A view of `length` bytes from `start` on. */
  view(start: number, length: number): Uint8Array {
    if (this.buffer === undefined)
      ({ buffer: this.buffer, byteOffset: this.byteOffset } = this.bytes);
    return new Uint8Array(this.buffer, this.byteOffset + start, length);
  }

  /**
   * Loads the block into the CPU cache. These loads overlap, whereas a scan would stall at each
   * value. The result has no meaning, but the caller must store it, or V8 removes the loads.
   */
  prefetch(): number {
    const { bytes } = this;
    const end = Math.min(this.valuesEnd, PREFETCH_BYTES);
    let bits = 0;
    for (let at = 0; at < end; at += CACHE_LINE_BYTES) bits |= bytes[at]!;
    return bits;
  }

  /** Where the heads of a group start. */
  headStart(group: number): number {
    return this.offsetAt(RESTARTS_AT + RESTART_BYTES * group);
  }

  headEnd(group: number): number {
    return group + 1 < this.groups ? this.headStart(group + 1) : this.valueStart(0);
  }

  /** Where the values of a group start. */
  valueStart(group: number): number {
    return this.offsetAt(RESTARTS_AT + RESTART_BYTES * group + 4);
  }

  valueEnd(group: number): number {
    return group + 1 < this.groups ? this.valueStart(group + 1) : this.valuesEnd;
  }

  /** The last group whose first key is at most `key`, or else the first. Uses `head`. */
  groupOf(key: Key, head: EntryHead): number {
    const { bytes } = this;
    let low = 1;
    let high = this.groups;
    while (low < high) {
      const middle = (low + high) >>> 1;
      head.read(bytes, this.headStart(middle), this.valuesEnd);
      if (head.compare(bytes, key, 0) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /**
   * Looks up `key`. If it is found, `head` describes its entry and the result is the offset of its
   * value, which lies within the block. Otherwise the result is `ABSENT` or `CORRUPT`.
   */
  find(key: Key, head: EntryHead): number {
    const group = this.groupOf(key, head);
    const { bytes } = this;
    const end = this.headEnd(group);
    let value = this.valueStart(group);
    // All entries so far are less than the key, and the last shares `matched` bytes with it.
    let matched = 0;
    for (let at = this.headStart(group); at < end; at = head.keyEnd) {
      if (!head.read(bytes, at, end)) return CORRUPT;
      // An entry that shares more than `matched` bytes with its predecessor is also less than the
      // key. One that shares fewer is greater.
      if (head.shared < matched) return ABSENT;
      if (head.shared === matched) {
        const order = head.compare(bytes, key, matched);
        if (order === 0) return value + head.valueSize <= this.valueEnd(group) ? value : CORRUPT;
        if (order > 0) return ABSENT;
        matched = head.matched;
      }
      value += head.valueSize;
    }
    return ABSENT;
  }

  /**
   * As `find`, for the first entry from `key` on. Its first `head.matched` bytes are those of
   * `key`.
   */
  ceiling(key: Key, head: EntryHead): number {
    const { bytes } = this;
    for (let group = this.groupOf(key, head); group < this.groups; group++) {
      const end = this.headEnd(group);
      let value = this.valueStart(group);
      let matched = 0;
      for (let at = this.headStart(group); at < end; at = head.keyEnd) {
        if (!head.read(bytes, at, end)) return CORRUPT;
        if (head.shared <= matched) {
          if (head.compare(bytes, key, head.shared) >= 0)
            return value + head.valueSize <= this.valueEnd(group) ? value : CORRUPT;
          if (head.shared < matched) return CORRUPT;
          matched = head.matched;
        }
        value += head.valueSize;
      }
    }
    return ABSENT;
  }

  private offsetAt(at: number): number {
    const { bytes } = this;
    return (
      ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
    );
  }
}

/**
 * Decodes `section` (kept) as data block `ordinal` of table `table`. Returns undefined if its
 * restart points are invalid. Uses `head`.
 */
export function decodeBlock(
  table: number,
  ordinal: number,
  section: { readonly bytes: Uint8Array; readonly size: number },
  head: EntryHead,
): Block | undefined {
  const { bytes, size } = section;
  if (size < RESTARTS_AT) return undefined;
  const groups = readU32(bytes, 0);
  const headsAt = RESTARTS_AT + RESTART_BYTES * groups;
  if (groups === 0 || headsAt >= size) return undefined;
  const block = new Block(table, ordinal, bytes, size, groups);
  if (block.headStart(0) !== headsAt) return undefined;
  const headsEnd = block.valueStart(0);
  if (headsEnd > size) return undefined;
  for (let group = 0; group < groups; group++) {
    const start = block.headStart(group);
    const end = block.headEnd(group);
    if (start >= end || end > headsEnd) return undefined;
    const value = block.valueStart(group);
    if (value < headsEnd || value > block.valueEnd(group)) return undefined;
    if (!head.read(bytes, start, end) || head.shared !== 0) return undefined;
  }
  return block;
}

/** Each entry of a group takes `STRIDE` numbers; the constants below are their positions. */
const STRIDE = 5;
const SHARED = 0;
const KEY_START = 1;
const KEY_END = 2;
const VALUE_START = 3;
/** -1 for a tombstone. */
const VALUE_END = 4;

/**
 * The offsets of the entries of one restart group. A cursor reuses one instance for all groups.
 * Keys are assembled only on demand.
 */
export class Group {
  count = 0;
  private bytes: Uint8Array = EMPTY_BYTES;
  private readonly places: number[] = [];

  /** Where the value starts. */
  valueStart(i: number): number {
    return this.places[STRIDE * i + VALUE_START]!;
  }

  /** Where the value of entry `i` ends; -1 for a tombstone. */
  valueEnd(i: number): number {
    return this.places[STRIDE * i + VALUE_END]!;
  }

  /** Sets `head` to that of entry `i`. */
  loadHead(i: number, head: EntryHead): void {
    const { places } = this;
    head.shared = places[STRIDE * i + SHARED]!;
    head.keyStart = places[STRIDE * i + KEY_START]!;
    head.keyEnd = places[STRIDE * i + KEY_END]!;
    head.isTombstone = this.valueEnd(i) < 0;
    head.valueSize = head.isTombstone ? 0 : this.valueEnd(i) - this.valueStart(i);
  }

  key(i: number): Key {
    const { places, bytes } = this;
    let at = STRIDE * i;
    let shared = places[at + SHARED]!;
    const start = places[at + KEY_START]!;
    const length = shared + places[at + KEY_END]! - start;
    if (shared === 0) return keyFromRange(bytes, start, start + length);
    // Collect the shared prefix from earlier entries, going back at most to the restart point.
    const key = Array<number>(length);
    for (let k = shared; k < length; k++) key[k] = bytes[start + k - shared]!;
    while (shared > 0) {
      at -= STRIDE;
      const own = places[at + SHARED]!;
      const ownStart = places[at + KEY_START]!;
      for (let k = own; k < shared; k++) key[k] = bytes[ownStart + k - own]!;
      shared = Math.min(shared, own);
    }
    return keyFromCodes(key);
  }

  /** Reads group `group` of `block`. False where its entries are not in order. */
  read(block: Block, group: number, head: EntryHead): boolean {
    const { bytes } = block;
    const { places } = this;
    const end = block.headEnd(group);
    const valueEnd = block.valueEnd(group);
    let value = block.valueStart(group);
    let place = 0;
    this.bytes = bytes;
    this.count = 0;
    for (let at = block.headStart(group); at < end; at = head.keyEnd) {
      if (!head.read(bytes, at, end)) return false;
      places[place + SHARED] = head.shared;
      places[place + KEY_START] = head.keyStart;
      places[place + KEY_END] = head.keyEnd;
      places[place + VALUE_START] = value;
      value += head.valueSize;
      places[place + VALUE_END] = head.isTombstone ? -1 : value;
      if (!this.ascends(this.count)) return false;
      this.count += 1;
      place += STRIDE;
    }
    return value === valueEnd;
  }

  /** The first entry >= `key` in the current group; `count` if there is none. */
  lowerBound(key: Key, head: EntryHead): number {
    const { bytes, places } = this;
    let matched = 0;
    for (let i = 0; i < this.count; i++) {
      const shared = places[STRIDE * i + SHARED]!;
      // `Block.find` makes the same test.
      if (shared < matched) return i;
      if (shared > matched) continue;
      head.keyStart = places[STRIDE * i + KEY_START]!;
      head.keyEnd = places[STRIDE * i + KEY_END]!;
      if (head.compare(bytes, key, matched) >= 0) return i;
      matched = head.matched;
    }
    return this.count;
  }

  /** Whether key `i` is greater than its predecessor, and shares the longest possible prefix. */
  private ascends(i: number): boolean {
    const { places, bytes } = this;
    let at = STRIDE * i;
    const shared = places[at + SHARED]!;
    if (i === 0) return shared === 0;
    const start = places[at + KEY_START]!;
    if (start === places[at + KEY_END]!) return false;
    at -= STRIDE;
    const before = places[at + SHARED]! + places[at + KEY_END]! - places[at + KEY_START]!;
    if (shared >= before) return shared === before;
    // The predecessor's first differing byte may be stored in an earlier entry.
    while (places[at + SHARED]! > shared) at -= STRIDE;
    return bytes[places[at + KEY_START]! + shared - places[at + SHARED]!]! < bytes[start]!;
  }
}
