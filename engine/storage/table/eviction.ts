/**
 * Cache eviction by the generalised CLOCK algorithm. Entries form a ring; a hand goes around it,
 * counts down their `chances`, and evicts those without any. Blocks that were read only once, as by
 * a long scan, go first.
 */
import { assert } from "../../base/assert.ts";

/** A cache entry. */
export interface Resident {
  /** Bytes of memory it takes. */
  readonly weight: number;
  /** How often the hand will skip it. Set on a cache hit. */
  chances: number;
  /** The resident's place on the ring, or -1. Only the ring writes this field. */
  place: number;
}

export class EvictionRing<R extends Resident> {
  /** The sum of all weights. */
  weight = 0;
  private readonly ring: R[] = [];
  private hand = 0;

  add(resident: R): void {
    assert(resident.place < 0, "a cache item is added once");
    // Wrap the hand first, or the new entry would be the next victim.
    if (this.hand >= this.ring.length) this.hand = 0;
    resident.place = this.ring.length;
    this.ring.push(resident);
    this.weight += resident.weight;
  }

  remove(resident: R): void {
    const { place } = resident;
    assert(this.ring[place] === resident, "a cache item is at its recorded place");
    const last = this.ring.pop()!;
    if (last !== resident) {
      this.ring[place] = last;
      last.place = place;
    }
    // The moved entry is often new. Behind the hand, it stays for a whole round.
    if (place === this.hand) this.hand += 1;
    resident.place = -1;
    this.weight -= resident.weight;
  }

  /** The next entry to evict; the caller removes it. */
  victim(): R {
    assert(this.ring.length > 0, "the ring is not empty");
    for (;;) {
      if (this.hand >= this.ring.length) this.hand = 0;
      const resident = this.ring[this.hand]!;
      if (resident.chances === 0) return resident;
      resident.chances -= 1;
      this.hand += 1;
    }
  }
}
