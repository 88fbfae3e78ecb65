/**
 * Ranges of the `write` family in which a scan has found records, but no value. Later scans
 * seek past them, so the deleted keys at the head of a queue are read once, and not by every scan
 * until GC and compactions have removed them. A store keeps them in memory only.
 *
 * Every change of the family must be reported, except GC, which makes no key visible.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";
import { maxTimestamp, physicalOf, type Timestamp } from "../../base/timestamp.ts";
import type { KvOperation } from "../../storage/types.ts";
import { afterVersions, decodeKey, keyOfVersion } from "../keys.ts";

export const MAX_EMPTY_RANGES = 1024;
const MAX_SUSPENDED = 16;

/** A range that holds no value. Unlike other ranges, it always has an upper bound. */
export interface EmptyRange extends KeyRange {
  /** No record in it is newer than this, and no read at or after it finds a value. */
  readonly emptyTs: Timestamp;
  /** The lowest `emptyTs` of the ranges that were merged into it. */
  readonly oldestTs: Timestamp;
  /** The read timestamp of the last scan that has added to it or to an adjacent range. */
  readonly usedTs: Timestamp;
  /** Whether a write has made that bound. */
  readonly isStartCut: boolean;
  readonly isEndCut: boolean;
}

export interface SuspendedScan {
  readonly ticket: Ticket;
  readonly reverse: boolean;
}

export interface EmptyRanges {
  /** Ascending and disjoint. */
  readonly ranges: readonly EmptyRange[];
  /** For suspended scans, the keys ahead of them that have not changed since their snapshots. */
  readonly unchanged: readonly (KeyRange & SuspendedScan)[];
}

export const NO_EMPTY_RANGES: EmptyRanges = { ranges: [], unchanged: [] };

/** The index of the first range that ends after `key`. */
export function indexAfter(ranges: readonly EmptyRange[], key: Key): number {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ranges[middle]!.end > key) high = middle;
    else low = middle + 1;
  }
  return low;
}

export function afterOperation(state: EmptyRanges, operation: KvOperation): EmptyRanges {
  if (operation.cf !== "write" || state.ranges.length + state.unchanged.length === 0) return state;
  if (operation.type === "delete_range") return afterChange(state, operation);
  const stored = operation.key;
  const index = indexAfter(state.ranges, stored);
  const range = state.ranges[index];
  const isInRange = range !== undefined && range.start <= stored;
  if (!isInRange && !state.unchanged.some((one) => contains(one, stored))) return state;
  const key = keyOfVersion(stored);
  const next = afterVersions(key);
  // A raw write may have any key.
  if (decodeKey(key) === undefined) return afterChange(state, { start: key, end: next });
  const unchanged = state.unchanged.map((one) => {
    if (!contains(one, stored)) return one;
    return one.reverse ? { ...one, start: next } : { ...one, end: key };
  });
  if (!isInRange) return { ranges: state.ranges, unchanged };
  // What lies between two writes is usually small, and would displace useful ranges.
  const subranges = [
    { ...range, end: key, isEndCut: true },
    { ...range, start: next, isStartCut: true },
  ].filter(
    (subrange) => subrange.start < subrange.end && !(subrange.isStartCut && subrange.isEndCut),
  );
  return { ranges: state.ranges.toSpliced(index, 1, ...subranges), unchanged };
}

/** Forgets all that overlaps `changed`. */
export function afterChange(state: EmptyRanges, changed: KeyRange): EmptyRanges {
  const isApart = (range: KeyRange): boolean =>
    (range.end !== EMPTY_KEY && range.end <= changed.start) ||
    (changed.end !== EMPTY_KEY && changed.end <= range.start);
  return { ranges: state.ranges.filter(isApart), unchanged: state.unchanged.filter(isApart) };
}

/** Sets the keys about which `scan` may still report. */
export function withUnchanged(
  state: EmptyRanges,
  scan: SuspendedScan,
  range: KeyRange,
): EmptyRanges {
  const others = state.unchanged.filter((one) => one.ticket !== scan.ticket);
  if (others.length >= MAX_SUSPENDED) return state;
  const own = { start: range.start, end: range.end, ...scan };
  return { ranges: state.ranges, unchanged: [...others, own] };
}

/** Adds a range that a scan at `readTs` has found empty, and that has not changed since. */
export function withEmpty(state: EmptyRanges, found: KeyRange, readTs: Timestamp): EmptyRanges {
  const { ranges } = state;
  const next = indexAfter(ranges, found.start);
  // A long scan reports one range for each slice, and they must not use up the limit.
  const from = ranges[next - 1]?.end === found.start ? next - 1 : next;
  const subranges: EmptyRange[] = [];
  let [at, to] = [found.start, from];
  const fillTo = (end: Key): void => {
    const times = { emptyTs: readTs, oldestTs: readTs, usedTs: readTs };
    if (at < end)
      append(subranges, { start: at, end, ...times, isStartCut: false, isEndCut: false });
  };
  for (; to < ranges.length && ranges[to]!.start < found.end; to++) {
    const known = ranges[to]!;
    fillTo(known.start);
    append(subranges, { ...known, usedTs: readTs });
    at = known.end;
  }
  fillTo(found.end);
  const all = [...ranges.slice(0, from), ...subranges, ...ranges.slice(to)];
  return { ranges: all.length > MAX_EMPTY_RANGES ? recent(all) : all, unchanged: state.unchanged };
}

/**
 * A scan cannot use a range that was found after its own timestamp. So only ranges of about the
 * same age are merged: an older scan then reads little more than what was deleted since it began.
 */
function append(subranges: EmptyRange[], range: EmptyRange): void {
  const last = subranges.at(-1);
  if (last !== undefined) {
    const ageOf = (ts: Timestamp): number => physicalOf(range.usedTs) - physicalOf(ts);
    const emptyTs = maxTimestamp(last.emptyTs, range.emptyTs);
    const oldestTs = last.oldestTs < range.oldestTs ? last.oldestTs : range.oldestTs;
    if (oldestTs === emptyTs || ageOf(oldestTs) < 2 * ageOf(emptyTs)) {
      const { start, isStartCut } = last;
      subranges[subranges.length - 1] = { ...range, start, isStartCut, emptyTs, oldestTs };
      return;
    }
  }
  subranges.push(range);
}

/** The half of the limit that was used last. */
const recent = (ranges: readonly EmptyRange[]): readonly EmptyRange[] =>
  ranges
    .toSorted((a, b) => Number(b.usedTs - a.usedTs))
    .slice(0, MAX_EMPTY_RANGES / 2)
    .toSorted((a, b) => (a.start < b.start ? -1 : 1));

const contains = ({ start, end }: KeyRange, key: Key): boolean =>
  start <= key && (end === EMPTY_KEY || key < end);
