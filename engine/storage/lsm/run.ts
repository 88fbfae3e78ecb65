/**
 * Sorted runs: disjoint, ascending tables of one family, which form one source. Each level from 1
 * on is a run, and so is a single table.
 */
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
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
