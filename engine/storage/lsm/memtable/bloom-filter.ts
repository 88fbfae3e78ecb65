/**
 * Bloom filter over the memtable's keys. A lookup touches one cache line, where a descent through
 * the tree touches about a dozen.
 *
 * All versions of a memtable share one filter, as they share the arena. Bits are only ever set, so
 * an older version may see a false positive but never a false negative.
 */
import type { Key } from "../../../base/bytes.ts";
import { KeyHash, LINE_BYTES, filterAdd, lineHas, lineOf } from "../../table/filter.ts";

const BITS_PER_KEY = 12;
const PROBES = 6;
const FIRST_KEYS = 32;

/** Approximate memory per key: its hash, and its bits just after the filter has doubled. */
export const BLOOM_FILTER_BYTES = 12;

export class BloomFilter {
  private readonly hash: KeyHash = new KeyHash();
  /** Both halves of every key's hash, from which the filter is rebuilt when it grows. */
  private hashes: Int32Array = new Int32Array(2 * FIRST_KEYS);
  private count = 0;
  private lines = linesFor(FIRST_KEYS);
  private filter: Uint8Array = new Uint8Array(LINE_BYTES * linesFor(FIRST_KEYS));

  /** Adding a key twice costs memory twice. */
  add(key: Key): void {
    const { hash } = this;
    if (2 * this.count === this.hashes.length) this.grow();
    hash.of(key, key.length);
    this.hashes[2 * this.count] = hash.line;
    this.hashes[2 * this.count + 1] = hash.bits;
    this.count += 1;
    filterAdd(this.filter, lineOf(hash.line, this.lines), hash.bits, PROBES);
  }

  /** False only where the key was never added. */
  mayContain(key: Key, hash: KeyHash = this.hash): boolean {
    if (this.count === 0) return false;
    hash.of(key, key.length);
    return lineHas(this.filter, lineOf(hash.line, this.lines), hash.bits, PROBES);
  }

  /** Doubles the capacity. */
  private grow(): void {
    const { hashes, count } = this;
    this.hashes = new Int32Array(2 * hashes.length);
    this.hashes.set(hashes);
    this.lines = linesFor(2 * count);
    this.filter = new Uint8Array(LINE_BYTES * this.lines);
    for (let i = 0; i < count; i++) {
      filterAdd(this.filter, lineOf(hashes[2 * i]!, this.lines), hashes[2 * i + 1]!, PROBES);
    }
  }
}

const linesFor = (keys: number): number => Math.ceil((keys * BITS_PER_KEY) / (8 * LINE_BYTES));
