/**
 * Sorted runs: disjoint, ascending tables of one family, which form one source. Each level from 1
 * on is a run, and so is a single table.
 */
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { TableMeta } from "../table/types.ts";

export type Run = readonly TableMeta[];

/** Whether everything in the table, range tombstones too, lies before `key`. */
export const endsBefore = (table: TableMeta, key: Key): boolean =>
  table.largestExclusive
    ? table.largest !== EMPTY_KEY && table.largest <= key
    : table.largest < key;

/** Whether the table may hold something in [start, end). */
export const meets = (table: TableMeta, start: Key, end: Key): boolean =>
  (end === EMPTY_KEY || table.smallest < end) && !endsBefore(table, start);

/** Whether the table may hold `key`. */
export const spans = (table: TableMeta, key: Key): boolean =>
  table.smallest <= key && !endsBefore(table, key);

/** The first index in [from, to) whose table does not end before `key`; else `to`. */
export function firstReaching(
  run: Run,
  key: Key,
  from: number = 0,
  to: number = run.length,
): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (endsBefore(run[middle]!, key)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The first index in [from, to) whose table starts at or after `key`; else `to`. */
export function firstFrom(run: Run, key: Key, from: number = 0, to: number = run.length): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (run[middle]!.smallest < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The only table of the run that may hold `key`. */
export function tableOf(run: Run, key: Key): TableMeta | undefined {
  const table = run[firstReaching(run, key)];
  return table !== undefined && table.smallest <= key ? table : undefined;
}

/** The tables of the run that overlap the range. */
export function overlapping(run: Run, { start, end }: KeyRange): Run {
  const first = firstReaching(run, start);
  return run.slice(first, end === EMPTY_KEY ? run.length : firstFrom(run, end));
}

/** Whether no table of the run overlaps the range. */
export function isFree(run: Run, { start, end }: KeyRange): boolean {
  const first = run[firstReaching(run, start)];
  return first === undefined || (end !== EMPTY_KEY && first.smallest >= end);
}

/** Whether the table overlaps the run. */
export function overlapsRun(table: TableMeta, run: Run): boolean {
  const first = run[firstReaching(run, table.smallest)];
  return first !== undefined && !endsBefore(table, first.smallest);
}

/** The run without `left`, which it need not have, and with `fresh`; undefined if they overlap. */
export function changedRun(
  run: Run,
  left: readonly TableMeta[],
  fresh: readonly TableMeta[],
): Run | undefined {
  if (left.length + fresh.length === 0) return run;
  const tables = run.slice();
  // From the end, so that the removal of a long range shifts few tables.
  for (const table of left.toReversed()) {
    const at = firstFrom(tables, table.smallest);
    if (tables[at] === table) tables.splice(at, 1);
  }
  for (const table of fresh) {
    const at = firstFrom(tables, table.smallest);
    const before = tables[at - 1];
    const behind = tables[at];
    if (before !== undefined && !endsBefore(before, table.smallest)) return undefined;
    if (behind !== undefined && !endsBefore(table, behind.smallest)) return undefined;
    tables.splice(at, 0, table);
  }
  return tables;
}

/** At most `count` tables at even distances; the run itself if it has no more. */
export const thinned = (run: Run, count: number): Run =>
  run.length <= count
    ? run
    : Array.from({ length: count }, (_, i) => run[Math.floor((i * run.length) / count)]!);
