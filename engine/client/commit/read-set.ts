/** The keys and ranges that a transaction has read, in bounded memory. */
import { EMPTY_KEY, type Key, keyAfter } from "../../base/bytes.ts";
import { hullOf, type KeyRange } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";

const MAX_BYTES = 4 << 20;
/** Counted for each range besides its two keys. */
const RANGE_BYTES = 64;

/**
 * Beyond `maxBytes`, neighbouring ranges are joined. The set then also holds the keys between them,
 * but it never loses a key. Most transactions never ask for their reads in order, so new ones wait
 * in a list until somebody does.
 */
export class ReadSet {
  readonly #maxBytes: number;
  /** Disjoint, by start key. */
  #ranges: tree.Tree<KeyRange> = tree.empty();
  #bytes = 0;
  /** Not yet in `#ranges`. */
  #keys: Key[] = [];
  /** Not yet in `#ranges`. A scan adds a longer range with each row, which replaces the last. */
  #added: KeyRange[] = [];
  /** The size of `#keys`, and of `#added` without its last range. */
  #waitingBytes = 0;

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

  /** True if it holds only single keys that pass `test`. It may deny that without cause. */
  hasOnlyKeys(test: (key: Key) => boolean): boolean {
    return this.#ranges.size === 0 && this.#added.length === 0 && this.#keys.every(test);
  }

  addKey(key: Key): void {
    this.#keys.push(key);
    this.#wait(RANGE_BYTES + 2 * key.length + 1);
  }

  add(range: KeyRange): void {
    const last = this.#added.at(-1);
    if (last !== undefined && covers(range, last)) this.#added[this.#added.length - 1] = range;
    else {
      this.#added.push(range);
      if (last !== undefined) this.#wait(sizeOf(last));
    }
  }

  #wait(bytes: number): void {
    this.#waitingBytes += bytes;
    if (this.#bytes + this.#waitingBytes > this.#maxBytes) this.#flush();
  }

  #flush(): void {
    if (this.#keys.length + this.#added.length === 0) return;
    for (const key of this.#keys) this.#insert({ start: key, end: keyAfter(key) });
    for (const range of this.#added) this.#insert(range);
    [this.#keys, this.#added, this.#waitingBytes] = [[], [], 0];
    while (this.#bytes > this.#maxBytes && this.#ranges.size > 1) this.#joinNearest();
  }

  #insert(range: KeyRange): void {
    const before = tree.floor(this.#ranges, range.start);
    const touches = before !== undefined && (before.end === EMPTY_KEY || range.start <= before.end);
    const covered = tree.entries(this.#ranges, touches ? before.start : range.start, range.end);
    const old = Array.from(covered, ([, one]) => one);
    this.#replace(old, hullOf([range, ...old]));
  }

  /**
   * Closes the half of the gaps whose two sides share the longest prefix. The other gaps are more
   * likely to hold unrelated data, which may be busy, or outside the user's grants.
   */
  #joinNearest(): void {
    const all = this.ranges();
    const gaps = all
      .slice(1)
      .map(({ start }, i) => ({ i, shared: sharedLength(all[i]!.end, start) }));
    gaps.sort((a, b) => b.shared - a.shared);
    const closed = new Set(gaps.slice(0, Math.ceil(gaps.length / 2)).map(({ i }) => i));
    for (let first = 0, last = 0; last < all.length; last++) {
      if (closed.has(last)) continue;
      const joined = all.slice(first, last + 1);
      if (joined.length > 1)
        this.#replace(joined, { start: all[first]!.start, end: all[last]!.end });
      first = last + 1;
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

function sharedLength(a: Key, b: Key): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

const sizeOf = ({ start, end }: KeyRange): number => RANGE_BYTES + start.length + end.length;
