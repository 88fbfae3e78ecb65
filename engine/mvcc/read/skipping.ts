/**
 * One slice of a scan skips the known empty ranges (`empty-ranges.ts`), and finds more. A position
 * is the bound of the unread keys: the lower one, or in a reverse scan the exclusive upper one.
 */
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { ENTRY_WORK, type ReadBudget } from "../../storage/read-budget.ts";
import { afterVersions } from "../keys.ts";
import { type EmptyRange, indexAfter } from "./empty-ranges.ts";

/** A range is worth keeping if it saves this much work, or half of a slice. */
const MIN_WORK = 32 * ENTRY_WORK;

export interface ScanRanges {
  /** The ranges that are known to be empty in the scan's snapshot. */
  readonly known: readonly EmptyRange[];
  /** Out: empty at the scan's timestamp. */
  readonly found: KeyRange[];
}

export class Skipping {
  readonly #ranges: ScanRanges;
  readonly #readTs: Timestamp;
  readonly #budget: ReadBudget;
  readonly #reverse: boolean;
  /** The first known range, in scan order, that the scan has not passed. */
  #index: number;
  /** The position since which all keys were empty, and the work that was used until there. */
  #from: Key;
  #usedAtFrom: number;

  constructor(
    ranges: ScanRanges,
    readTs: Timestamp,
    budget: ReadBudget,
    from: Key,
    reverse: boolean,
  ) {
    this.#ranges = ranges;
    this.#readTs = readTs;
    this.#budget = budget;
    this.#reverse = reverse;
    const { known } = ranges;
    const index = indexAfter(known, from);
    this.#index = reverse ? Math.min(index, known.length - 1) : index;
    this.#from = from;
    this.#usedAtFrom = budget.used;
  }

  /** Moves `position` past the keys that are known to be empty. Positions must not go back. */
  skip(position: Key): Key {
    const { known } = this.#ranges;
    const reverse = this.#reverse;
    let at = position;
    for (; this.#index >= 0 && this.#index < known.length; this.#index += reverse ? -1 : 1) {
      const { start, end, emptyTs } = known[this.#index]!;
      const isPassed = reverse ? start >= at : end <= at;
      if (isPassed) continue;
      const isAhead = reverse ? end < at : start > at;
      if (isAhead || emptyTs > this.#readTs) break;
      at = reverse ? start : end;
    }
    return at;
  }

  /** After a forward `skip` to `position`: the start of the next known range, if there is one. */
  nextStart(position: Key): Key | undefined {
    const start = this.#ranges.known[this.#index]?.start;
    return start !== undefined && start > position ? start : undefined;
  }

  /** `key`, which the scan had reached with the work `used`, belongs to no empty range. */
  exclude(key: Key, used: number): void {
    this.endAt(this.#reverse ? afterVersions(key) : key, used);
    this.#from = this.#reverse ? key : afterVersions(key);
    // In reverse, the read of a key has already passed the tombstones below it.
    this.#usedAtFrom = this.#reverse ? used : this.#budget.used;
  }

  /** The empty keys end at `position`, which the scan has reached with the work `used`. */
  endAt(position: Key, used: number): void {
    const { limit, known } = this.#budget;
    // A slice that is repeated does not pay again for the tombstones that it has passed.
    const isWorthIt = used - this.#usedAtFrom >= Math.min(MIN_WORK, limit / 2) || known?.size;
    if (!isWorthIt) return;
    const [start, end] = this.#reverse ? [position, this.#from] : [this.#from, position];
    if (start < end) this.#ranges.found.push({ start, end });
  }
}
