/**
 * A Flajolet-Martin sketch, from which TiDB estimates the number of distinct values. TiDB only
 * merges sketches, so any hash will do; but it stores those of partitions, so this one must stay.
 */
import type { FMSketch } from "../../protocol/gen/tipb.ts";
import type { Meter } from "../meter.ts";

const ENTRY_BYTES = 40;
const FIRST_CAPACITY = 8;
const TWO_32 = 0x1_0000_0000;

/** A hash of 52 bits. `seed` may be an earlier hash. */
export function hashBytes(bytes: Uint8Array, start: number, end: number, seed: number = 0): number {
  let low = seed ^ 0x811c_9dc5;
  let high = (seed / TWO_32) ^ 0x2545_f491;
  for (let at = start; at < end; at++) {
    low = Math.imul(low ^ bytes[at]!, 0x0100_0193);
    high = Math.imul(((high << 13) | (high >>> 19)) ^ low, 0x5bd1_e995);
  }
  return (mix(high) >>> 12) * TWO_32 + (mix(low ^ mix(high + 1)) >>> 0);
}

function mix(word: number): number {
  const once = Math.imul(word ^ (word >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return twice ^ (twice >>> 16);
}

/** Keeps the hashes whose low bits are zero. A `Set` would allocate each of them on the heap. */
export class DistinctSketch {
  readonly #maxSize: number;
  readonly #meter: Meter;
  #mask = 0;
  /** The first `#size` are the hashes, in the order of their arrival. */
  #hashes = new Float64Array(FIRST_CAPACITY);
  #size = 0;
  /** A hash table with linear probing, at most half full. An entry is an index plus one. */
  #slots = new Int32Array(2 * FIRST_CAPACITY);

  constructor(maxSize: number, meter: Meter) {
    this.#maxSize = Math.max(maxSize, 1);
    this.#meter = meter;
  }

  add(hash: number): void {
    if ((hash & this.#mask) !== 0) return;
    const before = this.#size;
    this.#insert(hash);
    if (this.#size > this.#maxSize) {
      this.#mask = (this.#mask << 1) | 1;
      this.#rebuild(this.#hashes.length);
    }
    if (this.#size === this.#hashes.length) this.#rebuild(2 * this.#size);
    this.#meter.hold(ENTRY_BYTES * (this.#size - before));
  }

  toMessage(): FMSketch {
    return {
      mask: BigInt(this.#mask >>> 0),
      hashset: Array.from(this.#hashes.subarray(0, this.#size), (hash) => BigInt(hash)),
    };
  }

  #insert(hash: number): void {
    const hashes = this.#hashes;
    const slots = this.#slots;
    const last = slots.length - 1;
    // The low bits of the kept hashes are all alike.
    let at = mix(hash ^ (hash / TWO_32)) & last;
    for (; slots[at] !== 0; at = (at + 1) & last) if (hashes[slots[at]! - 1] === hash) return;
    hashes[this.#size++] = hash;
    slots[at] = this.#size;
  }

  /** Drops the hashes that the mask excludes. `capacity` is a power of two. */
  #rebuild(capacity: number): void {
    const [hashes, size] = [this.#hashes, this.#size];
    this.#hashes = new Float64Array(capacity);
    this.#slots = new Int32Array(2 * capacity);
    this.#size = 0;
    for (let i = 0; i < size; i++) if ((hashes[i]! & this.#mask) === 0) this.#insert(hashes[i]!);
  }
}
