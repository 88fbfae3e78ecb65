/**
 * Maps each key to the items whose ranges contain it. Used for placement rules and region labels.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";

/** Keys are region boundaries. An empty end is no bound. */
export interface KeySpan {
  readonly startKey: Key;
  readonly endKey: Key;
}

/** One entry for the empty key and for each key at which a range starts or ends. */
export type RangeIndex<T> = Tree<readonly T[]>;

export const MAX_OVERLAP = 64;

export const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/** `select` orders and filters the items of a segment. Undefined if too many ranges overlap. */
function indexRanges<T extends KeySpan>(
  items: readonly T[],
  select: (overlapping: readonly T[]) => readonly T[],
): RangeIndex<T> | undefined {
  const sorted = items.toSorted((a, b) => compareText(a.startKey, b.startKey));
  const boundaries = new Set([EMPTY_KEY]);
  for (const { startKey, endKey } of sorted) boundaries.add(startKey).add(endKey);
  const index = tree.edit(tree.empty<readonly T[]>());
  let open: T[] = [];
  let next = 0;
  for (const key of [...boundaries].sort(compareText)) {
    open = open.filter(({ endKey }) => endKey === EMPTY_KEY || endKey > key);
    for (; sorted[next]?.startKey === key; next++) open.push(sorted[next]!);
    if (open.length > MAX_OVERLAP) return undefined;
    index.set(key, select(open));
  }
  return index.done();
}

/**
 * The index of `items`, given the index from before the `changed` ranges were added or removed.
 * Only the segments that those touch are rebuilt; `onSegment` is called for each, in key order.
 */
export function reindexRanges<T extends KeySpan>(
  before: RangeIndex<T>,
  items: readonly T[],
  changed: readonly KeySpan[],
  select: (overlapping: readonly T[]) => readonly T[],
  onSegment?: (key: Key, selected: readonly T[]) => void,
): RangeIndex<T> | undefined {
  const dirty = before.size === 0 ? [{ startKey: EMPTY_KEY, endKey: EMPTY_KEY }] : union(changed);
  const subrange = indexRanges(
    items.filter((item) => touchesAny(dirty, item)),
    select,
  );
  if (subrange === undefined) return undefined;
  const index = tree.edit(before);
  for (const { startKey, endKey } of dirty) {
    // The boundary at the end may appear or disappear too.
    const after = endKey === EMPTY_KEY ? endKey : (`${endKey}\0` as Key);
    index.removeRange(startKey, after);
    for (const [key, selected] of tree.entries(subrange, startKey, after)) {
      index.set(key, selected);
      onSegment?.(key, selected);
    }
  }
  return index.done();
}

const endsBefore = ({ endKey }: KeySpan, key: Key): boolean => endKey !== EMPTY_KEY && endKey < key;

/** In ascending order, with gaps between them. */
function union(spans: readonly KeySpan[]): readonly KeySpan[] {
  const merged: { startKey: Key; endKey: Key }[] = [];
  for (const { startKey, endKey } of spans.toSorted((a, b) =>
    compareText(a.startKey, b.startKey),
  )) {
    const last = merged.at(-1);
    if (last === undefined || endsBefore(last, startKey)) merged.push({ startKey, endKey });
    else if (endKey === EMPTY_KEY || endsBefore(last, endKey)) last.endKey = endKey;
  }
  return merged;
}

/** Whether `span` overlaps or adjoins one of a `union`. */
function touchesAny(spans: readonly KeySpan[], span: KeySpan): boolean {
  let low = 0;
  let high = spans.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (endsBefore(spans[middle]!, span.startKey)) low = middle + 1;
    else high = middle;
  }
  return low < spans.length && !endsBefore(span, spans[low]!.startKey);
}

export const itemsAt = <T>(index: RangeIndex<T>, key: Key): readonly T[] =>
  tree.floor(index, key) ?? [];

/** At most `limit` keys strictly inside `span` at which a range starts or ends. */
export function boundariesWithin<T>(
  index: RangeIndex<T>,
  span: KeySpan,
  limit: number,
): readonly Key[] {
  const keys: Key[] = [];
  if (index.size <= 1) return keys;
  for (const [key] of tree.entries(index, span.startKey, span.endKey)) {
    if (key !== span.startKey && keys.push(key) === limit) break;
  }
  return keys;
}

export const isEmptySpan = ({ startKey, endKey }: KeySpan): boolean =>
  endKey !== EMPTY_KEY && endKey <= startKey;
