/** The keys and ranges that a transaction has read, in bounded memory. */
import { EMPTY_KEY, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { hullOf, type KeyRange } from "../../../engine/base/range.ts";
import { unionOf } from "../../../engine/base/range-set.ts";
import * as tree from "../../../engine/base/tree.ts";
import { KeyLog } from "./key-log.ts";

const MAX_BYTES = 4 << 20;
/** The log may take so many times `maxBytes`: by default 16 MiB, or 700,000 keys of 20 bytes. */
const LOG_FACTOR = 4;
/** Counted for each range besides its two keys. */
const RANGE_BYTES = 64;
/** Inserting one range costs as much as rebuilding the tree costs for so many. */
const INSERTION_COST = 8;

/**
 * Beyond `maxBytes`, neighbouring ranges are joined. The set then also holds the keys between them,
 * but it loses no key that is still needed. Most transactions never ask for their reads in order,
 * so new ones wait in lists until somebody does, or until the lists have `maxBytes` too.
 * Single keys first wait in a log, so that a transaction that writes nothing need not sort them.
 */
export class ReadSet {
  readonly #maxBytes: number;
  readonly #mayForget: (key: Key) => boolean;
  /** Disjoint, by start key. */
  #ranges: tree.Tree<KeyRange> = tree.empty();
  #bytes = 0;
  /** Not yet in `#keys`. */
  #log = new KeyLog();
  /** Not yet in `#ranges`. */
  #keys: Key[] = [];
  /** Not yet in `#ranges`. A scan adds a longer range with each row, which replaces the last. */
  #added: KeyRange[] = [];
  /** The size of `#keys`, and of `#added` without its last range. */
  #waitingBytes = 0;

  /** When its lists are full, it first drops the single keys that it `mayForget`. */
  constructor(maxBytes: number = MAX_BYTES, mayForget: (key: Key) => boolean = () => false) {
    this.#maxBytes = maxBytes;
    this.#mayForget = mayForget;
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
    const hasRanges = this.#ranges.size > 0 || this.#added.length > 0;
    return !hasRanges && this.#keys.every(test) && this.#log.every(test);
  }

  addKey(key: Key): void {
    this.#log.push(key);
    if (this.#log.bytes > LOG_FACTOR * this.#maxBytes) this.#emptyLog();
  }

  add(range: KeyRange): void {
    const last = this.#added.at(-1);
    if (last !== undefined && covers(range, last)) this.#added[this.#added.length - 1] = range;
    else {
      this.#added.push(range);
      if (last !== undefined) this.#wait(sizeOf(last));
    }
  }

  #emptyLog(): void {
    const log = this.#log;
    if (log.bytes === 0) return;
    this.#log = new KeyLog();
    log.every((key) => {
      this.#keys.push(key);
      this.#wait(sizeOfKey(key));
      return true;
    });
  }

  #wait(bytes: number): void {
    this.#waitingBytes += bytes;
    if (this.#waitingBytes <= this.#maxBytes) return;
    this.#keys = this.#keys.filter((key) => {
      if (!this.#mayForget(key)) return true;
      this.#waitingBytes -= sizeOfKey(key);
      return false;
    });
    // If that has freed little, the next few reads would fill the lists again.
    if (this.#waitingBytes > this.#maxBytes / 2) this.#flush();
  }

  #flush(): void {
    this.#emptyLog();
    if (this.#keys.length + this.#added.length === 0) return;
    // Strings sort faster than ranges, whose sort then has only a few runs to merge.
    const keys = this.#keys.sort().map((key) => ({ start: key, end: keyAfter(key) }));
    const waiting = [...keys, ...this.#added];
    [this.#keys, this.#added, this.#waitingBytes] = [[], [], 0];
    const isFew = INSERTION_COST * waiting.length < this.#ranges.size;
    if (isFew) for (const range of waiting) this.#insert(range);
    if (!isFew || this.#bytes > this.#maxBytes) this.#rebuild([...this.ranges(), ...waiting]);
  }

  #insert(range: KeyRange): void {
    const before = tree.floor(this.#ranges, range.start);
    const touches = before !== undefined && (before.end === EMPTY_KEY || range.start <= before.end);
    const covered = tree.entries(this.#ranges, touches ? before.start : range.start, range.end);
    const old = Array.from(covered, ([, one]) => one);
    const hull = hullOf([range, ...old]);
    const edit = tree.edit(this.#ranges);
    for (const one of old) edit.remove(one.start);
    edit.set(hull.start, hull);
    this.#ranges = edit.done();
    this.#bytes += sizeOf(hull) - sizeOfAll(old);
  }

  #rebuild(ranges: readonly KeyRange[]): void {
    let all = unionOf(ranges);
    while ((this.#bytes = sizeOfAll(all)) > this.#maxBytes && all.length > 1)
      all = joinNearest(all);
    const edit = tree.edit(tree.empty<KeyRange>());
    for (const range of all) edit.set(range.start, range);
    this.#ranges = edit.done();
  }
}

/**
 * Closes the half of the gaps whose two sides share the longest prefix. The other gaps are more
 * likely to hold unrelated data, which may be busy, or outside the user's grants.
 */
function joinNearest(all: readonly KeyRange[]): readonly KeyRange[] {
  const shared = Int32Array.from(all.slice(1), ({ start }, i) => sharedLength(all[i]!.end, start));
  const median = shared.toSorted()[shared.length >> 1]!;
  const joined = [all[0]!];
  for (const [i, length] of shared.entries()) {
    const next = all[i + 1]!;
    joined.push(length < median ? next : { start: joined.pop()!.start, end: next.end });
  }
  return joined;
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
const sizeOfKey = (key: Key): number => RANGE_BYTES + 2 * key.length + 1;
const sizeOfAll = (ranges: readonly KeyRange[]): number =>
  ranges.reduce((bytes, range) => bytes + sizeOf(range), 0);
