/**
 * Sets of range tombstones. A memtable keeps them as a tree from start to end, a table as an
 * ascending array. The ranges are disjoint; an empty end is no bound.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { Bounds } from "../view.ts";

export const NO_RANGE_TOMBSTONES: readonly KeyRange[] = Object.freeze([]);

/** Whether `key` lies in one of the ranges. */
export function isRangeDeleted(rangeTombstones: Tree<Key>, key: Key): boolean {
  const end = tree.floor(rangeTombstones, key);
  return end !== undefined && (end === EMPTY_KEY || key < end);
}

/** Whether one of the ranges holds all of [start, end). */
export const coverAll = (rangeTombstones: readonly KeyRange[], { start, end }: KeyRange): boolean =>
  rangeTombstones.some(
    (tombstone) =>
      tombstone.start <= start &&
      (tombstone.end === EMPTY_KEY || (end !== EMPTY_KEY && end <= tombstone.end)),
  );

/** Whether `key` lies in one of the ranges. */
export function isRangeDeletedIn(rangeTombstones: readonly KeyRange[], key: Key): boolean {
  if (rangeTombstones.length === 0) return false;
  const tombstone = rangeTombstoneAt(rangeTombstones, key);
  return tombstone !== undefined && (tombstone.end === EMPTY_KEY || key < tombstone.end);
}

/** The last range that starts at or before `key`: the only one that can contain it. */
export const rangeTombstoneAt = (
  rangeTombstones: readonly KeyRange[],
  key: Key,
): KeyRange | undefined => rangeTombstones[lastFrom(rangeTombstones, key)];

/** Adds [start, end), merging it with the ranges that it overlaps or touches. */
export function withRangeTombstone(rangeTombstones: Tree<Key>, start: Key, end: Key): Tree<Key> {
  if (end !== EMPTY_KEY && start >= end) return rangeTombstones;
  const edit = tree.edit(rangeTombstones);
  let from = start;
  let to = end;
  const before = tree.seekBefore(rangeTombstones, start);
  if (start !== EMPTY_KEY && before.valid && reaches(before.value, start)) {
    from = before.key;
    to = furthest(to, before.value);
  }
  for (const cursor = tree.seek(rangeTombstones, start); cursor.valid; cursor.next()) {
    if (to !== EMPTY_KEY && cursor.key > to) break;
    edit.remove(cursor.key);
    to = furthest(to, cursor.value);
  }
  assert(
    from <= start && (to === EMPTY_KEY || (end !== EMPTY_KEY && end <= to)),
    "a merged range tombstone covers the new one",
  );
  edit.set(from, to);
  return edit.done();
}

/** The ranges that overlap `bounds`, ascending. */
export function rangeTombstonesWithin(
  rangeTombstones: Tree<Key>,
  { lower, upper }: Bounds,
): readonly KeyRange[] {
  if (rangeTombstones.size === 0) return NO_RANGE_TOMBSTONES;
  const within: KeyRange[] = [];
  const before = lower === EMPTY_KEY ? undefined : tree.seekBefore(rangeTombstones, lower);
  if (before?.valid === true && (before.value === EMPTY_KEY || before.value > lower)) {
    within.push({ start: before.key, end: before.value });
  }
  for (const cursor = tree.seek(rangeTombstones, lower); cursor.valid; cursor.next()) {
    if (upper !== EMPTY_KEY && cursor.key >= upper) break;
    within.push({ start: cursor.key, end: cursor.value });
  }
  return within;
}

/** The union of `a` and `b`, ascending. Overlapping and adjacent ranges are merged. */
export function unite(a: readonly KeyRange[], b: readonly KeyRange[]): readonly KeyRange[] {
  if (a.length + b.length < 2) return a.length === 0 ? b : a;
  const all = [...a, ...b].sort((x, y) => (x.start < y.start ? -1 : x.start > y.start ? 1 : 0));
  const united: KeyRange[] = [];
  let { start, end } = all[0]!;
  for (const next of all) {
    if (reaches(end, next.start)) {
      end = furthest(end, next.end);
    } else {
      united.push({ start, end });
      ({ start, end } = next);
    }
  }
  united.push({ start, end });
  return united;
}

/** Looks up keys in a set of ranges. It caches its position, so nearby keys need no search. */
export class RangeTombstoneFinder {
  private readonly rangeTombstones: readonly KeyRange[];
  private at = -1;

  constructor(rangeTombstones: readonly KeyRange[]) {
    this.rangeTombstones = rangeTombstones;
  }

  /** The range that `key` lies in. */
  covering(key: Key): KeyRange | undefined {
    const { rangeTombstones } = this;
    const here = rangeTombstones[this.at];
    const behind = rangeTombstones[this.at + 1];
    const isHere =
      (here === undefined || here.start <= key) && (behind === undefined || key < behind.start);
    if (!isHere) this.at = lastFrom(rangeTombstones, key);
    const tombstone = rangeTombstones[this.at];
    if (tombstone === undefined || (tombstone.end !== EMPTY_KEY && key >= tombstone.end))
      return undefined;
    return tombstone;
  }

  /** The range with start < `key` <= end. An empty `key` means the end of the key space. */
  coveringBefore(key: Key): KeyRange | undefined {
    const { rangeTombstones } = this;
    if (key === EMPTY_KEY) {
      const last = rangeTombstones.at(-1);
      return last?.end === EMPTY_KEY ? last : undefined;
    }
    const at = lastFrom(rangeTombstones, key);
    const tombstone =
      rangeTombstones[at]?.start === key ? rangeTombstones[at - 1] : rangeTombstones[at];
    return tombstone === undefined || !reaches(tombstone.end, key) ? undefined : tombstone;
  }
}

/** Whether a range that ends at `end` overlaps or touches one that starts at `start`. */
const reaches = (end: Key, start: Key): boolean => end === EMPTY_KEY || end >= start;

const furthest = (a: Key, b: Key): Key =>
  a === EMPTY_KEY || b === EMPTY_KEY ? EMPTY_KEY : a > b ? a : b;

/** The index of the last range that starts at or before `key`; -1 where there is none. */
function lastFrom(rangeTombstones: readonly KeyRange[], key: Key): number {
  let low = 0;
  let high = rangeTombstones.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (rangeTombstones[middle]!.start <= key) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
