/**
 * Tiered compaction: selects the runs that one compaction merges. Levels 1 to 5 hold sorted runs
 * above the last level, and a run moves down until it overlaps the next level. A run that stays in
 * level 1 therefore has no free level below it. It is merged with the next run and those that are
 * no larger than the input so far, or with all levels once the upper ones are large enough relative
 * to the last. An idle store merges the upper runs into one, to speed up reads.
 *
 * An entry is thus written about five times, whatever the size of the tree, whereas leveled
 * compaction with a fanout of ten writes it ten times per level. Table boundaries are aligned
 * across levels (`cuts.ts`), so a compaction covers a narrow key range and not a whole level.
 */
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import { endsBefore, firstReaching } from "../run.ts";
import type { Run } from "../run.ts";
import type { Version } from "../types.ts";
import { LEVELS, endOf, hullOf, tablesAt, dataBytes, dataSizeOf } from "../version.ts";

/** The bottommost level. */
export const LAST: number = LEVELS - 1;

/** An idle compaction takes a run of at most this many times the input so far. */
const IDLE_GROWTH = 8;

/** The input of one compaction: overlapping tables of several levels. */
export interface Gathered {
  /** Newest first. */
  readonly runs: readonly Run[];
  /** The level of each run. */
  readonly levels: readonly number[];
  readonly hull: KeyRange;
}

export const rangeOf = (table: TableMeta): KeyRange => ({
  start: table.smallest,
  end: endOf(table),
});

export const hasTombstones = ({ tombstones, rangeTombstones }: TableMeta): boolean =>
  tombstones > 0 || rangeTombstones.length > 0;

/** The tables of a sorted run that overlap the range. */
export function overlapping(run: Run, { start, end }: KeyRange): Run {
  const first = firstReaching(run, start);
  let behind = first;
  while (behind < run.length && begins(run[behind]!, end)) behind += 1;
  return run.slice(first, behind);
}

/** Whether no table of a sorted run overlaps the range. */
export function isFree(run: Run, { start, end }: KeyRange): boolean {
  const first = run[firstReaching(run, start)];
  return first === undefined || !begins(first, end);
}

/** Whether the table overlaps the run. Called for every table, so it allocates no range. */
export function overlapsRun(table: TableMeta, run: Run): boolean {
  const first = run[firstReaching(run, table.smallest)];
  return first !== undefined && !endsBefore(table, first.smallest);
}

const begins = (table: TableMeta, end: Key): boolean => end === EMPTY_KEY || table.smallest < end;

/** The deepest level to which the range can move from `level` without overlapping a table. */
export function deepest(
  version: Version,
  cf: ColumnFamily,
  level: number,
  range: KeyRange,
): number {
  let down = level;
  while (down < LAST && isFree(tablesAt(version, cf, down + 1), range)) down += 1;
  return down;
}

/** Whether no table below `level` overlaps the range. */
export const isBottom = (
  version: Version,
  cf: ColumnFamily,
  level: number,
  range: KeyRange,
): boolean => deepest(version, cf, level, range) === LAST;

/** `table` and everything that it overlaps, transitively, down to the last level. */
export const gatherAll = (
  version: Version,
  cf: ColumnFamily,
  level: number,
  table: TableMeta,
): Gathered => gather(version, cf, level, table, () => true);

/**
 * The input that moves `table` out of its level. It includes all lower levels if the upper runs
 * have reached 1 / `growth` of the lowest. Otherwise it includes the next run, and further ones
 * that are no larger than the input so far.
 */
export function gatherDue(
  version: Version,
  cf: ColumnFamily,
  level: number,
  table: TableMeta,
  growth: number,
): Gathered {
  const whole = gatherAll(version, cf, level, table);
  const sizes = whole.runs.map(dataBytes);
  const last = sizes.at(-1)!;
  const above = sizes.reduce((sum, size) => sum + size, 0) - last;
  if (above * growth >= last) return whole;
  return gather(version, cf, level, table, (size, soFar, _, runs) => runs === 1 || size <= soFar);
}

/** The input of an idle compaction: runs that are not much larger, and never the last level. */
export const gatherWhenIdle = (
  version: Version,
  cf: ColumnFamily,
  level: number,
  table: TableMeta,
): Gathered =>
  gather(
    version,
    cf,
    level,
    table,
    (size, soFar, down) => down < LAST && size <= IDLE_GROWTH * soFar,
  );

/**
 * Adds the overlapping runs below `table` while `joins` accepts them. It receives the run's size,
 * the size of the input so far, the run's level, and the number of runs so far.
 */
function gather(
  version: Version,
  cf: ColumnFamily,
  level: number,
  table: TableMeta,
  joins: (size: number, soFar: number, down: number, runs: number) => boolean,
): Gathered {
  const runs: Run[] = [[table]];
  const levels = [level];
  let hull = rangeOf(table);
  let soFar: number = dataSizeOf(table);
  for (let down = level + 1; down <= LAST; down++) {
    const run = overlapping(tablesAt(version, cf, down), hull);
    if (run.length === 0) continue;
    const size = dataBytes(run);
    if (!joins(size, soFar, down, runs.length)) break;
    runs.push(run);
    levels.push(down);
    hull = hullOf(runs.flat());
    soFar += size;
  }
  return { runs, levels, hull };
}
