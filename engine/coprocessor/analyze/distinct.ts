/**
 * A Flajolet-Martin sketch, from which TiDB estimates the number of distinct values. TiDB only
 * merges sketches, so any hash will do; but it stores those of partitions, so this one must stay.
 */
import type { FMSketch } from "../../protocol/gen/tipb.ts";
import type { Meter } from "../meter.ts";

const ENTRY_BYTES = 40;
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

export class DistinctSketch {
  readonly #hashes = new Set<number>();
  readonly #maxSize: number;
  readonly #meter: Meter;
  #mask = 0;

  constructor(maxSize: number, meter: Meter) {
    this.#maxSize = Math.max(maxSize, 1);
    this.#meter = meter;
  }

  add(hash: number): void {
    if ((hash & this.#mask) !== 0) return;
    const hashes = this.#hashes;
    const before = hashes.size;
    if (hashes.add(hash).size > this.#maxSize) {
      this.#mask = (this.#mask << 1) | 1;
      for (const kept of hashes) if ((kept & this.#mask) !== 0) hashes.delete(kept);
    }
    this.#meter.hold(ENTRY_BYTES * (hashes.size - before));
  }

  toMessage(): FMSketch {
    return {
      mask: BigInt(this.#mask >>> 0),
      hashset: Array.from(this.#hashes, (hash) => BigInt(hash)),
    };
  }
}
