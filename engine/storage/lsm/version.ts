/** Versions: the set of durable tables in each level, and how a version edit changes it. */
import { assert } from "../../base/assert.ts";
import { EMPTY_KEY, keyAfter } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { KeyRange } from "../../base/range.ts";
import { COLUMN_FAMILIES } from "../types.ts";
import { needsCompression } from "../table/compression.ts";
import type { TableMeta } from "../table/types.ts";
import type { ColumnFamily } from "../types.ts";
import { changedRun, endsBefore, overlapping, overlapsRun } from "./run.ts";
import type { Run } from "./run.ts";
import type { Levels, LevelSum, Version } from "./types.ts";
import { StoredBytes, UncompressedBytes } from "../../base/sizes.ts";

/** Levels of a family: 0 and the runs below it. */
export const LEVELS = 7;

/** A table and its level. */
export interface Placed {
  readonly level: number;
  readonly table: TableMeta;
}

/** A table that an edit removes, and its level. */
export interface Leaving {
  readonly cf: ColumnFamily;
  readonly level: number;
  readonly number: number;
}

/** The tables of a level: of level 0 newest first, of others ascending. */
export const tablesAt = (version: Version, cf: ColumnFamily, level: number): readonly TableMeta[] =>
  version.levels[cf][level] ?? [];

/** All tables, level by level. */
export function* allTables(version: Version): IterableIterator<Placed> {
  for (const cf of COLUMN_FAMILIES) {
    for (const [level, run] of version.levels[cf].entries()) {
      for (const table of run) yield { level, table };
    }
  }
}

export const totalBytes = (tables: readonly TableMeta[]): StoredBytes =>
  StoredBytes(tables.reduce((sum, { size }) => sum + size, 0));

/** The table's size without compression. Compactions and splits go by it. */
export const dataSizeOf = ({ size, summary }: TableMeta): UncompressedBytes =>
  summary?.dataSize ?? UncompressedBytes(size);

export const dataBytes = (tables: readonly TableMeta[]): UncompressedBytes =>
  UncompressedBytes(tables.reduce((sum, table) => sum + dataSizeOf(table), 0));

/** Where the table ends, exclusively; empty: no bound. */
export const endOf = ({ largest, largestExclusive }: TableMeta): Key =>
  largestExclusive ? largest : keyAfter(largest);

/** The smallest range that contains all of these tables. There must be at least one. */
export function hullOf(tables: readonly TableMeta[]): KeyRange {
  assert(tables.length > 0, "a hull has a table");
  let { smallest: start } = tables[0]!;
  let end = endOf(tables[0]!);
  for (const table of tables) {
    if (table.smallest < start) start = table.smallest;
    const own = endOf(table);
    if (end !== EMPTY_KEY && (own === EMPTY_KEY || own > end)) end = own;
  }
  return { start, end };
}

/** Whether two ranges have a key in common. */
export const rangesMeet = (a: KeyRange, b: KeyRange): boolean =>
  (a.end === EMPTY_KEY || b.start < a.end) && (b.end === EMPTY_KEY || a.start < b.end);

/** Whether the table lies wholly in the range. */
export const liesWithin = (table: TableMeta, { start, end }: KeyRange): boolean =>
  table.smallest >= start && (end === EMPTY_KEY || endsWithin(table, end));

const endsWithin = (table: TableMeta, end: Key): boolean =>
  table.largestExclusive
    ? table.largest !== EMPTY_KEY && table.largest <= end
    : endsBefore(table, end);

const NO_TABLES: Run = Object.freeze([]);

const NO_SUM: LevelSum = Object.freeze({
  bytes: StoredBytes(0),
  dataBytes: UncompressedBytes(0),
  withRangeTombstones: NO_TABLES,
  byNumber: idMap.empty<TableMeta>(),
  movable: NO_TABLES,
  compressible: NO_TABLES,
});

/** What an edit does to one level. */
interface Change {
  readonly left: readonly TableMeta[];
  readonly fresh: readonly TableMeta[];
}

const isCompressible = (table: TableMeta): boolean => needsCompression(table, "zstd");

/** The sum of `level` after the changes of all levels, which have led to `runs`. */
function sumAfter(
  sum: LevelSum,
  level: number,
  runs: readonly Run[],
  changes: readonly Change[],
): LevelSum {
  if (runs[level]!.length === 0) return NO_SUM;
  const { left, fresh } = changes[level]!;
  const isLast = level === LEVELS - 1;
  const movable = level === 0 || isLast ? NO_TABLES : movableAfter(sum, level, runs, changes);
  if (left.length + fresh.length === 0 && movable === sum.movable) return sum;
  const byNumber = idMap.edit(sum.byNumber);
  for (const { number } of left) byNumber.remove(number);
  for (const table of fresh) byNumber.set(table.number, table);
  const comes = fresh.filter(({ rangeTombstones }) => rangeTombstones.length > 0);
  const stays = sum.withRangeTombstones.filter((table) => !left.includes(table));
  return {
    bytes: StoredBytes(sum.bytes - totalBytes(left) + totalBytes(fresh)),
    dataBytes: UncompressedBytes(sum.dataBytes - dataBytes(left) + dataBytes(fresh)),
    withRangeTombstones: [...comes, ...stays],
    byNumber: byNumber.done(),
    movable,
    compressible:
      level === 0 ? NO_TABLES : changedRun(sum.compressible, left, fresh.filter(isCompressible))!,
  };
}

/** Only the new tables, and those above a change of the next level, have to be examined. */
function movableAfter(
  { movable }: LevelSum,
  level: number,
  runs: readonly Run[],
  changes: readonly Change[],
): Run {
  const { left, fresh } = changes[level]!;
  const below = changes[level + 1];
  const above = (run: Run, tables: Run = NO_TABLES): Run =>
    run.length === 0 ? run : tables.flatMap((table) => overlapping(run, hullOf([table])));
  const examined = [...new Set([...fresh, ...above(runs[level]!, below?.left)])];
  const free = examined.filter((table) => !overlapsRun(table, runs[level + 1] ?? NO_TABLES));
  return changedRun(movable, [...left, ...above(movable, below?.fresh)], free)!;
}

function sumsOf(runs: readonly Run[]): readonly LevelSum[] {
  const changes = runs.map((fresh) => ({ left: NO_TABLES, fresh }));
  return runs.map((_, level) => sumAfter(NO_SUM, level, runs, changes));
}

/** The version of these levels; a family that is not named has no tables. */
export function versionOf({
  default: values = [],
  lock = [],
  write = [],
}: Partial<Levels>): Version {
  return {
    levels: { default: values, lock, write },
    sums: { default: sumsOf(values), lock: sumsOf(lock), write: sumsOf(write) },
  };
}

export const sumAt = (version: Version, cf: ColumnFamily, level: number): LevelSum =>
  version.sums[cf][level] ?? NO_SUM;

/** The table with this number, if the version has it. */
export function tableNumbered({ sums }: Version, number: number): TableMeta | undefined {
  for (const cf of COLUMN_FAMILIES) {
    for (const { byNumber } of sums[cf]) {
      const table = idMap.get(byNumber, number);
      if (table !== undefined) return table;
    }
  }
  return undefined;
}

/**
 * `version` without `removed` and with `added`. Level 0 tables are given newest first, and go on
 * top. Returns an error message if a removed table is missing, or if tables of a run would overlap.
 */
export function withTables(
  version: Version,
  removed: readonly Leaving[],
  added: readonly Placed[],
): Version | string {
  if (removed.length + added.length === 0) return version;
  const levels = { ...version.levels };
  const sums = { ...version.sums };
  for (const cf of COLUMN_FAMILIES) {
    const leaving = removed.filter((leaver) => leaver.cf === cf);
    const coming = added.filter(({ table }) => table.cf === cf);
    if (leaving.length + coming.length === 0) continue;
    const runs: Run[] = [];
    const changes: Change[] = [];
    for (let level = 0; level < LEVELS; level++) {
      const gone = new Set<TableMeta>();
      for (const { number } of leaving.filter((leaver) => leaver.level === level)) {
        const table = idMap.get(sumAt(version, cf, level).byNumber, number);
        if (table === undefined) return `table ${number} is not in level ${level} of ${cf}`;
        gone.add(table);
      }
      const left = [...gone];
      const fresh = coming.filter((comer) => comer.level === level).map(({ table }) => table);
      const before = tablesAt(version, cf, level);
      const run =
        level === 0
          ? [...fresh, ...before.filter((table) => !gone.has(table))]
          : changedRun(before, left, fresh);
      if (run === undefined) return `tables of level ${level} of ${cf} overlap`;
      runs.push(run);
      changes.push({ left, fresh });
    }
    levels[cf] = runs;
    sums[cf] = runs.map((_, level) => sumAfter(sumAt(version, cf, level), level, runs, changes));
  }
  return { levels, sums };
}
