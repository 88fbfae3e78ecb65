/** The keys and ranges that a transaction has read, in bounded memory. */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { hullOf, type KeyRange } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";

const MAX_BYTES = 4 << 20;
/** Counted for each range besides its two keys. */
const RANGE_BYTES = 64;

/**
 * Beyond `maxBytes`, neighbouring ranges are joined in pairs. The set then also holds the keys
 * between them, but it never loses a key.
 */
export class ReadSet {
  readonly #maxBytes: number;
  /** Disjoint, by start key. */
  #ranges: tree.Tree<KeyRange> = tree.empty();
  #bytes = 0;
  /**
   * Not yet in `#ranges`. A scan adds a longer range with each row, which only replaces this one.
   */
  #latest: KeyRange | undefined;

  constructor(maxBytes: number = MAX_BYTES) {
    this.#maxBytes = maxBytes;
  }

  get bytes(): number {
    this.#flush();
    return this.#bytes;
  }

  /** Disjoint, in key order. */
  ranges(): readonly KeyRange[] {
    this.#flush();
    return Array.from(tree.entries(this.#ranges), ([, range]) => range);
  }

  has(key: Key): boolean {
    return this.rangeOf(key) !== undefined;
  }

  rangeOf(key: Key): KeyRange | undefined {
    this.#flush();
    const range = tree.floor(this.#ranges, key);
    return range !== undefined && (range.end === EMPTY_KEY || key < range.end) ? range : undefined;
  }

  add(range: KeyRange): void {
    if (this.#latest !== undefined && !covers(range, this.#latest)) this.#flush();
    this.#latest = range;
  }

  #flush(): void {
    const range = this.#latest;
    if (range === undefined) return;
    this.#latest = undefined;
    const before = tree.floor(this.#ranges, range.start);
    const touches = before !== undefined && (before.end === EMPTY_KEY || range.start <= before.end);
    const covered = tree.entries(this.#ranges, touches ? before.start : range.start, range.end);
    const old = Array.from(covered, ([, one]) => one);
    this.#replace(old, hullOf([range, ...old]));
    while (this.#bytes > this.#maxBytes && this.#ranges.size > 1) this.#joinPairs();
  }

  #joinPairs(): void {
    const all = this.ranges();
    for (let i = 0; i + 1 < all.length; i += 2) {
      const pair = all.slice(i, i + 2);
      this.#replace(pair, hullOf(pair));
    }
  }

  #replace(old: readonly KeyRange[], range: KeyRange): void {
    const edit = tree.edit(this.#ranges);
    for (const one of old) {
      edit.remove(one.start);
      this.#bytes -= sizeOf(one);
    }
    edit.set(range.start, range);
    this.#bytes += sizeOf(range);
    this.#ranges = edit.done();
  }
}

const covers = (outer: KeyRange, inner: KeyRange): boolean =>
  outer.start <= inner.start &&
  (outer.end === EMPTY_KEY || (inner.end !== EMPTY_KEY && outer.end >= inner.end));

const sizeOf = ({ start, end }: KeyRange): number => RANGE_BYTES + start.length + end.length;
