/**
 * Tiered compaction: selects the runs that one compaction merges. Levels 1 to 5 hold sorted runs
 * above the last level, and a run moves down until it overlaps the next level. A run that stays in
 * level 1 therefore has no free level below it. It is merged with the next run and those that are
 * no larger than the input so far, or with all levels once the upper ones are large enough relative
 * to the last. An idle store merges small upper runs into one, to speed up reads.
 *
 * An entry is thus written about five times, whatever the size of the tree, whereas leveled
 * compaction with a fanout of ten writes it ten times per level. Table boundaries are aligned
 * across levels (`cuts.ts`), so a compaction covers a narrow key range and not a whole level.
 */
import type { KeyRange } from "../../../base/range.ts";
import type { TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import { type LsmConfig, smallMergeBytes } from "../config.ts";
import { isFree, overlapping, thinned } from "../run.ts";
import type { Run } from "../run.ts";
import type { Version } from "../types.ts";
import { LEVELS, endOf, hullOf, sumAt, tablesAt, dataBytes, dataSizeOf } from "../version.ts";

/** The bottommost level. */
export const LAST: number = LEVELS - 1;

/** The runs that an idle store merges are together no larger than so many full tables. */
const IDLE_TABLES = 4;
/** An idle compaction takes a run of at most this many times the input so far. */
const IDLE_GROWTH = 8;
/** A due compaction takes a further run of at most this many times the input so far. */
const MAX_GROWTH = 8;
const SIZED_TABLES = 256;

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

/** The size of a run. That of a long one is estimated: a small table can span a whole level. */
function approximateBytes(run: Run): number {
  const some = thinned(run, SIZED_TABLES);
  return (dataBytes(some) * run.length) / some.length;
}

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
 * have reached 1 / `levelGrowth` of the lowest. Otherwise it includes the next run, and further
 * ones that are no larger than the input so far.
 *
 * A next run of n times the table's size has been rewritten about n / 2 times to get so large. So
 * further runs may then be n / 2 times the input. That frees a level for the small runs to come.
 * Levels from `floor` on stay out.
 */
export function gatherDue(
  version: Version,
  cf: ColumnFamily,
  level: number,
  table: TableMeta,
  config: LsmConfig,
  floor: number = LEVELS,
): Gathered {
  const whole = gather(version, cf, level, table, (_size, _soFar, down) => down < floor);
  const sizes = whole.runs.map(approximateBytes);
  const last = sizes.at(-1)!;
  const above = sizes.reduce((sum, size) => sum + size, 0) - last;
  if (above * config.levelGrowth >= last) return whole;
  const [own = 0, next = 0] = sizes;
  const factor =
    next <= smallMergeBytes(config) ? 1 : Math.min(Math.max(next / own / 2, 1), MAX_GROWTH);
  return gather(
    version,
    cf,
    level,
    table,
    (size, soFar, down, runs) =>
      down < floor && (runs === 1 || size <= (down < LAST ? factor : 1) * soFar),
  );
}

/**
 * The number of levels, from level 0 on, that an idle store merges. A merge saves a read one
 * filter or one seek for each run, however large that is, so only small runs are worth it.
 */
export function idleLevels(version: Version, cf: ColumnFamily, config: LsmConfig): number {
  let room = Math.max(IDLE_TABLES * config.tableBytes, smallMergeBytes(config));
  let level = 0;
  while (level < LAST && (room -= sumAt(version, cf, level).dataBytes) >= 0) level += 1;
  return level;
}

/** The input of an idle compaction: runs of the first `levels` that are not much larger. */
export const gatherWhenIdle = (
  version: Version,
  cf: ColumnFamily,
  level: number,
  table: TableMeta,
  levels: number,
): Gathered =>
  gather(
    version,
    cf,
    level,
    table,
    (size, soFar, down) => down < levels && size <= IDLE_GROWTH * soFar,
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
    const size = approximateBytes(run);
    if (!joins(size, soFar, down, runs.length)) break;
    runs.push(run);
    levels.push(down);
    hull = hullOf(runs.flatMap((one) => [one[0]!, one.at(-1)!]));
    soFar += size;
  }
  return { runs, levels, hull };
}
