/**
 * One slice of a scan skips the known empty ranges (`empty-ranges.ts`), and finds more. A position
 * is the bound of the unread keys: the lower one, or in a reverse scan the exclusive upper one.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { ENTRY_WORK, type ReadBudget } from "../../storage/read-budget.ts";
import { afterVersions, startOfVersions } from "../keys.ts";
import { type EmptyRange, indexAfter } from "./empty-ranges.ts";
import type { Pairs } from "./pairs.ts";

/** A range is worth keeping if it saves the work of about 40 deleted keys, or half of a slice. */
const MIN_WORK = 16 * ENTRY_WORK;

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
  /** The work of the shortest range that is kept. */
  readonly #leastWork: number;
  /** The first known range, in scan order, that the scan has not passed. */
  #index: number | undefined;
  /** The position since which all keys were empty; undefined if that follows the last pair. */
  #from: Key | undefined;
  #usedAtFrom = 0;

  /** Uses the ranges that were empty at `readTs`. */
  constructor(ranges: ScanRanges, readTs: Timestamp, budget: ReadBudget, reverse: boolean) {
    this.#ranges = ranges;
    this.#readTs = readTs;
    this.#budget = budget;
    this.#reverse = reverse;
    this.#leastWork = Math.min(MIN_WORK, budget.limit / 2);
  }

  /** Moves `position` past the keys that are known to be empty. Positions must not go back. */
  skip(position: Key): Key {
    const { known } = this.#ranges;
    const reverse = this.#reverse;
    this.#index ??= Math.min(indexAfter(known, position), known.length - 1);
    let at = position;
    for (; this.#index >= 0 && this.#index < known.length; this.#index += reverse ? -1 : 1) {
      const { start, end, emptyTs } = known[this.#index]!;
      const isPassed = reverse ? start >= at : end <= at;
      if (isPassed || emptyTs > this.#readTs) continue;
      const isAhead = reverse ? end < at : start > at;
      if (isAhead) break;
      at = reverse ? start : end;
    }
    if (reverse || at === position) return at;
    // A range that ends among the versions of a key may have the delete that hides the older ones.
    const whole = startOfVersions(at);
    return whole > position ? whole : position;
  }

  /** After `skip`: the next position from which the scan can skip, if it precedes `bound`. */
  nextStop(bound: Key): Key {
    const range = this.#ranges.known[this.#index!];
    if (range === undefined) return bound;
    if (this.#reverse) return range.end > bound ? range.end : bound;
    return bound === EMPTY_KEY || range.start < bound ? range.start : bound;
  }

  /** Whether the empty keys so far are worth keeping as a range. */
  get isWorthIt(): boolean {
    return this.#budget.used - this.#usedAtFrom >= this.#leastWork;
  }

  /** The empty keys begin at `position`. Without one, they begin after the last pair. */
  beginAt(position: Key | undefined): void {
    this.#from = position;
    this.#usedAtFrom = this.#budget.used;
  }

  /** The empty keys end at `position`. `pairs` are those that the scan has found so far. */
  endAt(position: Key, pairs: Pairs): void {
    if (!this.isWorthIt) return;
    const from = this.#from ?? positionAfter(pairs.encodedKey(pairs.count - 1), this.#reverse);
    const [start, end] = this.#reverse ? [position, from] : [from, position];
    if (start < end) this.#ranges.found.push({ start, end });
  }
}

/** The position that follows the encoded key `key` in scan order. */
export const positionAfter = (key: Key, reverse: boolean): Key =>
  reverse ? key : afterVersions(key);
