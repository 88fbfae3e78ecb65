/** Versions: the set of durable tables in each level, and how a version edit changes it. */
import { EMPTY_KEY, keyAfter } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { COLUMN_FAMILIES } from "../types.ts";
import type { TableMeta } from "../table/types.ts";
import type { ColumnFamily } from "../types.ts";
import { endsBefore, firstFrom } from "./run.ts";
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

const NO_SUM: LevelSum = Object.freeze({
  bytes: StoredBytes(0),
  dataBytes: UncompressedBytes(0),
  withRangeTombstones: Object.freeze([]),
});

const sumOf = (tables: readonly TableMeta[]): LevelSum => withSum(NO_SUM, [], tables);

/** A level's totals after `left` are removed and `fresh` are added. */
function withSum(
  { bytes, dataBytes: data, withRangeTombstones }: LevelSum,
  left: readonly TableMeta[],
  fresh: readonly TableMeta[],
): LevelSum {
  const comes = fresh.filter(({ rangeTombstones }) => rangeTombstones.length > 0);
  const stays = withRangeTombstones.filter((table) => !left.includes(table));
  return {
    bytes: StoredBytes(bytes - totalBytes(left) + totalBytes(fresh)),
    dataBytes: UncompressedBytes(data - dataBytes(left) + dataBytes(fresh)),
    withRangeTombstones: [...comes, ...stays],
  };
}

/** The version of these levels; a family that is not named has no tables. */
export function versionOf({
  default: values = [],
  lock = [],
  write = [],
}: Partial<Levels>): Version {
  return {
    levels: { default: values, lock, write },
    sums: { default: values.map(sumOf), lock: lock.map(sumOf), write: write.map(sumOf) },
  };
}

export const sumAt = (version: Version, cf: ColumnFamily, level: number): LevelSum =>
  version.sums[cf][level] ?? NO_SUM;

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
    const runs = Array.from({ length: LEVELS }, (_, level) => tablesAt(version, cf, level));
    const ownSums = runs.map((_, level) => sumAt(version, cf, level));
    for (const level of new Set([...leaving, ...coming].map((one) => one.level))) {
      const numbers = new Set(
        leaving.filter((leaver) => leaver.level === level).map(({ number }) => number),
      );
      const fresh = coming.filter((comer) => comer.level === level).map(({ table }) => table);
      const { kept, left } = parted(runs[level]!, numbers);
      if (numbers.size > 0) return `table ${[...numbers][0]} is not in level ${level} of ${cf}`;
      const run = level === 0 ? [...fresh, ...kept] : merged(kept, fresh);
      if (run === undefined) return `tables of level ${level} of ${cf} overlap`;
      runs[level] = run;
      ownSums[level] = withSum(ownSums[level]!, left, fresh);
    }
    levels[cf] = runs;
    sums[cf] = ownSums;
  }
  return { levels, sums };
}

/** Takes the tables with these numbers out of the run, and their numbers out of the set. */
function parted(run: Run, numbers: Set<number>): { kept: TableMeta[]; left: readonly TableMeta[] } {
  const kept: TableMeta[] = [];
  const left: TableMeta[] = [];
  let i = 0;
  for (; i < run.length && numbers.size > 0; i++) {
    const table = run[i]!;
    (numbers.delete(table.number) ? left : kept).push(table);
  }
  return { kept: kept.concat(run.slice(i)), left };
}

/** Inserts `fresh` into the run `kept`; undefined if tables overlap. */
function merged(kept: TableMeta[], fresh: readonly TableMeta[]): Run | undefined {
  for (const table of fresh) {
    const at = firstFrom(kept, table.smallest);
    const before = kept[at - 1];
    const behind = kept[at];
    if (before !== undefined && !endsBefore(before, table.smallest)) return undefined;
    if (behind !== undefined && !endsBefore(table, behind.smallest)) return undefined;
    kept.splice(at, 0, table);
  }
  return kept;
}
