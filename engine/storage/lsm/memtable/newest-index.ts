/**
 * A hash index of the newest version of each key in a memtable's `write` family. In a large
 * memtable, a tree search has CPU cache misses on some twenty nodes and strings. The index touches
 * one bucket and one arena record.
 *
 * All versions of a memtable share this index, like their arena. It is valid only for the version
 * whose `generation` equals its own. An edit takes the index over when it begins. Readers of the
 * earlier version then search the tree, as do the versions that a second edit of it produces.
 *
 * For each filter key, the index has the smallest key that was ever put or deleted. If that key is
 * deleted, its successor is unknown, so lookups return `UNSURE` until it or a smaller key is put.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import { EntryBytes } from "../../table/entry-bytes.ts";
import { KeyHash } from "../../table/filter.ts";
import { filterKeyLength } from "../../table/filter-key.ts";
import { keepWithKey, keptBeginsWith, keptPrecedes, pointTo } from "./arena.ts";
import type { Arena, Slot } from "./arena.ts";

/** Approximate memory per filter key. */
export const NEWEST_BYTES = 16;

/** Result: the memtable has no entry. */
export const NONE = 0;
/** Result: the caller must search the tree. */
export const UNSURE = -1;

const FIRST_BUCKETS = 32;
/** The maximum load factor. */
const MOST_TAKEN = 3 / 4;
/** A longer probe sequence indicates keys that were chosen to collide, and disables the index. */
const MOST_STEPS = 128;
const MAX_SLOT = 2 ** 31 - 1;

export class NewestIndex {
  /** Counts the edits that have changed it. */
  generation = 0;
  /** A lower bound of the upper 32 bits of all timestamps that were put. */
  oldestHigh: number = 2 ** 32 - 1;
  private readonly arena: Arena;
  private readonly hash: KeyHash = new KeyHash();
  private readonly kept: EntryBytes = new EntryBytes();
  /**
   * Two numbers each: a hash, and the slot of the newest version; negative where that is deleted, 0
   * where the bucket is empty.
   */
  private buckets: Int32Array = new Int32Array(2 * FIRST_BUCKETS);
  private count = 0;
  /** Whether the index is disabled. Every lookup then returns `UNSURE`. */
  private isOverrun = false;

  constructor(arena: Arena) {
    this.arena = arena;
  }

  /**
   * The slot of the newest version of the filter key that is the first `length` bytes of `key`; or
   * `NONE`, or `UNSURE`.
   */
  find(key: Key, length: number, hash: KeyHash = this.hash): Slot {
    if (this.isOverrun) return UNSURE;
    if (this.count === 0) return NONE;
    const bucket = this.bucketOf(key, length, hash);
    return this.isOverrun ? UNSURE : Math.max(this.buckets[bucket + 1]!, UNSURE);
  }

  /** Records a put of `key`, which is stored at `slot`. Returns whether its filter key is new. */
  put(key: Key, slot: Slot): boolean {
    assert(slot > 0, "a put has a value in the arena");
    if (slot > MAX_SLOT) this.isOverrun = true;
    if (this.isOverrun) {
      this.oldestHigh = 0;
      return false;
    }
    const { kept } = this;
    const length = filterKeyLength("write", key);
    // The copy in the arena is read in words, and so faster than the string.
    pointTo(this.arena, slot, kept, true);
    const high = length < key.length ? ~kept.keyWords.getInt32(kept.keyStart + length) >>> 0 : 0;
    if (high < this.oldestHigh) this.oldestHigh = high;
    this.hash.ofBytes(kept, length);
    const bucket = this.probe(key, length, this.hash);
    if (this.isOverrun) return false;
    const known = Math.abs(this.buckets[bucket + 1]!);
    if (known === NONE) {
      this.add(bucket, slot);
      return true;
    }
    if (!keptPrecedes(this.arena, known, key, length)) this.buckets[bucket + 1] = slot;
    return false;
  }

  /** Records that `key` was removed from the tree or replaced by a tombstone. */
  delete(key: Key): void {
    const length = filterKeyLength("write", key);
    const bucket = this.bucketOf(key, length, this.hash);
    if (this.isOverrun) return;
    const known = Math.abs(this.buckets[bucket + 1]!);
    if (known !== NONE && keptPrecedes(this.arena, known, key, length)) return;
    const slot = keepWithKey(this.arena, key, EMPTY_BYTES);
    if (slot > MAX_SLOT) this.isOverrun = true;
    else if (known === NONE) this.add(bucket, -slot);
    else this.buckets[bucket + 1] = -slot;
  }

  /** The bucket of the first `length` bytes of `key`, or the empty bucket for them. */
  private bucketOf(key: Key, length: number, hash: KeyHash): number {
    hash.of(key, length);
    return this.probe(key, length, hash);
  }

  /** As `bucketOf`, once `hash` is that of these bytes. */
  private probe(key: Key, length: number, hash: KeyHash): number {
    const { arena, buckets } = this;
    const mask = buckets.length - 2;
    let bucket = (hash.line << 1) & mask;
    for (let step = 1; step <= MOST_STEPS; step++) {
      const slot = buckets[bucket + 1]!;
      if (slot === NONE) return bucket;
      if (buckets[bucket] === hash.line) {
        const known = Math.abs(slot);
        if (keptBeginsWith(arena, known, key, length)) return bucket;
      }
      bucket = (bucket + 2 * step) & mask;
    }
    this.isOverrun = true;
    return bucket;
  }

  private add(bucket: number, slot: Slot): void {
    assert(this.buckets[bucket + 1] === NONE, "a new key takes an empty bucket");
    assert(slot !== NONE && Math.abs(slot) <= MAX_SLOT, "a slot fits its bucket");
    this.buckets[bucket] = this.hash.line;
    this.buckets[bucket + 1] = slot;
    this.count += 1;
    if (2 * this.count > MOST_TAKEN * this.buckets.length) this.grow();
  }

  /** Doubles the number of buckets. */
  private grow(): void {
    const before = this.buckets;
    const buckets = new Int32Array(2 * before.length);
    const mask = buckets.length - 2;
    for (let from = 0; from < before.length; from += 2) {
      if (before[from + 1] === NONE) continue;
      let bucket = (before[from]! << 1) & mask;
      for (let step = 1; buckets[bucket + 1] !== NONE; step++) bucket = (bucket + 2 * step) & mask;
      buckets[bucket] = before[from]!;
      buckets[bucket + 1] = before[from + 1]!;
    }
    this.buckets = buckets;
  }
}
