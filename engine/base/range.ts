/** Ranges of keys: [start, end), where an empty end is no bound. */
import { EMPTY_KEY, type Key } from "./bytes.ts";

export interface KeyRange {
  /** Inclusive. */
  readonly start: Key;
  /** Exclusive; empty: no bound. */
  readonly end: Key;
}

export const EVERYWHERE: KeyRange = { start: EMPTY_KEY, end: EMPTY_KEY };

/** Whether no key lies in the range. */
export const isEmptyRange = ({ start, end }: KeyRange): boolean =>
  end !== EMPTY_KEY && start >= end;

/** `range` without what lies outside `bounds`. */
export function within(range: KeyRange, bounds: KeyRange): KeyRange {
  const start = range.start > bounds.start ? range.start : bounds.start;
  if (range.end === EMPTY_KEY) return { start, end: bounds.end };
  const isBeyond = bounds.end !== EMPTY_KEY && bounds.end < range.end;
  const end = isBeyond ? bounds.end : range.end;
  // An end at or below the start must not come to mean "no bound".
  return { start, end: end < start ? start : end };
}

/** The least range that covers all of `ranges`; an empty range if there are none. */
export function hullOf(ranges: readonly KeyRange[]): KeyRange {
  let { start, end } = ranges[0] ?? { start: "\0" as Key, end: "\0" as Key };
  for (const range of ranges) {
    if (range.start < start) ({ start } = range);
    if (end !== EMPTY_KEY && (range.end === EMPTY_KEY || range.end > end)) ({ end } = range);
  }
  return { start, end };
}
