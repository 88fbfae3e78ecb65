/**
 * How far the range deletions of several chunks have come, so that a repeated `KvDeleteRange`
 * continues there. A leader keeps this in memory. Without it, a call deletes the same keys again.
 */
import { inRange, type Key } from "../../base/bytes.ts";
import type { RegionId, Term } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";

export const MAX_DELETED_RANGES = 64;

/** A region with unchanged bounds, under one leader. */
export interface LedRegion {
  readonly region: RegionId;
  readonly term: Term;
  readonly version: number;
}

/**
 * A range whose deletion is proposed, and to which nothing has been written since. The range always
 * has an upper bound.
 */
interface DeletedRange extends KeyRange, LedRegion {}

/** The oldest first. */
export type DeletedRanges = readonly DeletedRange[];

const isOf = (range: DeletedRange, { region, term, version }: LedRegion): boolean =>
  range.region === region && range.term === term && range.version === version;

export function withDeleted(
  ranges: DeletedRanges,
  led: LedRegion,
  subrange: KeyRange,
): DeletedRanges {
  const before = ranges.find((one) => isOf(one, led) && one.end === subrange.start);
  const joined = { ...led, start: before?.start ?? subrange.start, end: subrange.end };
  return [...ranges.filter((one) => one !== before), joined].slice(-MAX_DELETED_RANGES);
}

/**
 * `range` without its deleted beginning. A subrange of it remains, so each call commits an entry.
 */
export function restToDelete(ranges: DeletedRanges, led: LedRegion, range: KeyRange): KeyRange {
  const { start, end } = range;
  const deleted = ranges.find(
    (one) => isOf(one, led) && inRange(start, one.start, one.end) && inRange(one.end, start, end),
  );
  return deleted === undefined ? range : restToDelete(ranges, led, { start: deleted.end, end });
}

/** Ends each range before the first of `keys` in it. They are encoded, without timestamps. */
export function afterWrite(
  ranges: DeletedRanges,
  region: RegionId,
  keys: readonly Key[],
): DeletedRanges {
  if (!ranges.some((one) => one.region === region)) return ranges;
  return ranges.flatMap((one) => {
    let { end } = one;
    for (const key of keys) if (one.start <= key && key < end) end = key;
    if (end === one.end) return one;
    return end === one.start ? [] : { ...one, end };
  });
}

export const withoutRegion = (ranges: DeletedRanges, region: RegionId): DeletedRanges =>
  ranges.length === 0 ? ranges : ranges.filter((one) => one.region !== region);
