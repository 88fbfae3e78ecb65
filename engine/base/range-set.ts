/** Sets of keys as ascending, disjoint ranges. */
import { EMPTY_KEY, type Key } from "./bytes.ts";
import { EVERYWHERE, type KeyRange, isEmptyRange } from "./range.ts";

export const compareStarts = (a: KeyRange, b: KeyRange): number =>
  a.start < b.start ? -1 : a.start > b.start ? 1 : 0;

/** The subranges of `bounds` that none of `ranges` covers. These may overlap, in any order. */
export function gapsIn(bounds: KeyRange, ranges: readonly KeyRange[]): readonly KeyRange[] {
  const gaps: KeyRange[] = [];
  let from = bounds.start;
  for (const { start, end } of ranges.toSorted(compareStarts)) {
    if (bounds.end !== EMPTY_KEY && start >= bounds.end) break;
    if (start > from) gaps.push({ start: from, end: start });
    if (end === EMPTY_KEY) return gaps;
    if (end > from) from = end;
  }
  const rest = { start: from, end: bounds.end };
  return isEmptyRange(rest) ? gaps : [...gaps, rest];
}

/** The keys of `ranges`, which may overlap, in any order. */
export const unionOf = (ranges: readonly KeyRange[]): readonly KeyRange[] =>
  gapsIn(EVERYWHERE, gapsIn(EVERYWHERE, ranges));

/** The members of `set` that share a key with `range`. */
export function intersecting<T extends KeyRange>(set: readonly T[], range: KeyRange): readonly T[] {
  let low = 0;
  let high = set.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { end } = set[middle]!;
    if (end !== EMPTY_KEY && end <= range.start) low = middle + 1;
    else high = middle;
  }
  while (high < set.length && (range.end === EMPTY_KEY || set[high]!.start < range.end)) high += 1;
  return set.slice(low, high);
}

export const keyRangeOf = (region: { readonly startKey: Key; readonly endKey: Key }): KeyRange => ({
  start: region.startKey,
  end: region.endKey,
});
