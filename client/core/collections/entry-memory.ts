/**
 * Remembers the entries of records with several of them. A pass over an index meets such a record
 * once for each entry, so computing them each time would take the square of their number.
 *
 * It keeps a fingerprint of 53 bits for each entry. So it takes a stale entry for one of the
 * record's at most 1,000 others about once in 10^13 times, and never takes a right one for stale.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Entries } from "./entries.ts";

/** Enough for about four million entries. The entries of further records are computed each time. */
const MAX_BYTES = 32 << 20;
/** An estimate of the heap that a record takes besides its name and its fingerprints. */
const RECORD_BYTES = 256;
/** Computing fewer entries again costs about as much as remembering them. */
const MIN_ENTRIES = 4;

export class EntryMemory {
  readonly #fingerprints = new Map<string, Float64Array>();
  #bytes = 0;

  /** Whether `compute` returns `entry`. The same `name` must always have the same entries. */
  has(name: string, entry: Key, compute: () => Entries): boolean {
    const known = this.#fingerprints.get(name);
    if (known !== undefined) return known.includes(fingerprintOf(entry));
    const entries = compute();
    if (entries.size >= MIN_ENTRIES && this.#bytes < MAX_BYTES) {
      const fingerprints = Float64Array.from([...entries].map(fingerprintOf));
      this.#fingerprints.set(name, fingerprints);
      this.#bytes += RECORD_BYTES + name.length + fingerprints.byteLength;
    }
    return entries.has(entry);
  }
}

/** Two multiplicative hashes with different odd factors, joined into a safe integer. */
export function fingerprintOf(key: Key): number {
  let [low, high] = [0x811c9dc5, key.length];
  for (let at = 0; at < key.length; at++) {
    const byte = key.charCodeAt(at);
    low = Math.imul(low ^ byte, 0x9e3779b1);
    low ^= low >>> 15;
    high = Math.imul(high ^ byte, 0x85ebca6b);
    high ^= high >>> 13;
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}
