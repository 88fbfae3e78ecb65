/** One slice of a forward scan skips the known empty ranges (`empty-ranges.ts`), and finds more. */
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { ENTRY_WORK, type ReadBudget } from "../../storage/read-budget.ts";
import { type EmptyRange, indexAfter } from "./empty-ranges.ts";

/** A range is worth keeping if it saves this much work, or half of a slice. */
const MIN_WORK = 32 * ENTRY_WORK;

export interface ScanRanges {
  /** As of the scan's snapshot. */
  readonly known: readonly EmptyRange[];
  /** Out: empty at the scan's timestamp. */
  readonly found: KeyRange[];
}

export class Skipping {
  readonly #ranges: ScanRanges;
  readonly #readTs: Timestamp;
  readonly #budget: ReadBudget;
  /** The first known range that the scan has not passed. */
  #index: number;
  /** The empty keys before the scan's position begin here, at this much used work. */
  #start: Key;
  #usedAtStart: number;

  constructor(ranges: ScanRanges, readTs: Timestamp, budget: ReadBudget, lower: Key) {
    this.#ranges = ranges;
    this.#readTs = readTs;
    this.#budget = budget;
    this.#index = indexAfter(ranges.known, lower);
    this.#start = lower;
    this.#usedAtStart = budget.used;
  }

  /** The first key at or after `key` that is not known to be empty. Keys must not decrease. */
  skip(key: Key): Key {
    const { known } = this.#ranges;
    let at = key;
    for (; this.#index < known.length; this.#index++) {
      const range = known[this.#index]!;
      if (range.end <= at) continue;
      if (range.start > at || range.emptyTs > this.#readTs) break;
      at = range.end;
    }
    return at;
  }

  /** The empty keys end at `end`, which the scan has reached with the work `used`. */
  endAt(end: Key, used: number): void {
    const { limit, known } = this.#budget;
    // A slice that is repeated does not pay again for the tombstones that it has passed.
    const isWorthIt = used - this.#usedAtStart >= Math.min(MIN_WORK, limit / 2) || known?.size;
    if (isWorthIt && this.#start < end) this.#ranges.found.push({ start: this.#start, end });
  }

  beginAt(start: Key): void {
    this.#start = start;
    this.#usedAtStart = this.#budget.used;
  }
}
