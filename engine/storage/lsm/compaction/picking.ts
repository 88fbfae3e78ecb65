/**
 * The compaction picker. It is a pure function of `Picking`, and tries these in order:
 *
 * 1. Drop, unread, the tables that a newer range tombstone covers.
 * 2. Divide a table that crosses the border of an expected snapshot (`excise.ts`).
 * 3. Move down the tables that overlap nothing in the next level (a trivial move).
 * 4. Compact the due level with the highest score. Level 0 is due by its depth or size; its oldest
 *    table is merged with all that it overlaps in levels 0 and 1. Level 1 is due whenever it has a
 *    table (`tiering.ts`), round-robin by key. All levels are due when the upper ones are too large
 *    relative to the last.
 * 5. Purge a marked table (`purge.ts`).
 * 6. Compress a table that has entered the last level uncompressed, as those of a snapshot may.
 * 7. If the store is idle, merge the runs above the last level. A depth of two then also makes
 *    level 0 due.
 */
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import { COLUMN_FAMILIES } from "../../types.ts";
import type { TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import { cutsFor } from "./cuts.ts";
import { dueLevels } from "./due-levels.ts";
import {
  LAST,
  deepest,
  gatherAll,
  gatherDue,
  gatherWhenIdle,
  hasTombstones,
  isBottom,
  overlapsRun,
  overlapping,
  rangeOf,
} from "./tiering.ts";
import type { Gathered } from "./tiering.ts";
import type { Pointer, Pointers } from "../manifest/edit.ts";
import { coveredAbove, hidden } from "../hidden.ts";
import { firstFrom, meets } from "../run.ts";
import type { LsmConfig } from "../config.ts";
import type { Overlaps, Version } from "../types.ts";
import { crosses, tablesIn } from "../excise.ts";
import { dataBytes, hullOf, rangesMeet, tablesAt, totalBytes } from "../version.ts";
import type { Leaving, Placed } from "../version.ts";
import { deletedRanges, overlapsOf } from "./purge.ts";
import { needsCompression, optionsAt } from "../../table/compression.ts";

/** Merges tables of several levels into one run, in the lowest of those levels or below it. */
export interface Merge {
  readonly type: "merge";
  readonly cf: ColumnFamily;
  readonly fromLevel: number;
  readonly toLevel: number;
  /** Newest first. */
  readonly runs: readonly (readonly TableMeta[])[];
  /** The same tables and their levels. */
  readonly leaving: readonly Leaving[];
  readonly hull: KeyRange;
  readonly bottom: boolean;
  readonly covered: readonly KeyRange[];
  /** Keys at which output tables must end (`cuts.ts`). */
  readonly cuts: readonly Key[];
  readonly pointers: readonly Pointer[];
  readonly purge?: Overlaps;
}

export type Choice =
  | Merge
  /** A trivial move: tables change level without being rewritten. */
  | {
      readonly type: "move";
      /** The tables with their new levels. */
      readonly tables: readonly Placed[];
      readonly leaving: readonly Leaving[];
    }
  /** Tables that newer range tombstones cover entirely. */
  | { readonly type: "drop"; readonly leaving: readonly Leaving[] };

/** All that a choice depends on. */
export interface Picking {
  readonly version: Version;
  readonly pointers: Pointers;
  /** Compactions that are running, or whose version edit is not durable yet. */
  readonly running: readonly Merge[];
  /** Tables that cannot be read. */
  readonly damaged: ReadonlySet<number>;
  /** There have been no writes for a while. */
  readonly isStoreIdle: boolean;
  readonly config: LsmConfig;
  readonly toPurge?: readonly TableMeta[];
  /** The ranges that will be excised. */
  readonly excised?: readonly KeyRange[];
  /** Merges with more input are skipped. Purges and moves are not limited. */
  readonly maxMergeBytes?: number;
}

/** The most urgent compaction that does not conflict with the running ones. */
export function nextCompaction(picking: Picking): Choice | undefined {
  if (picking.running.some(({ purge }) => purge !== undefined)) return undefined;
  const busy = busyTables(picking.running);
  const leaving = COLUMN_FAMILIES.flatMap((cf) => hidden(picking.version, cf, busy));
  if (leaving.length > 0) return { type: "drop", leaving };
  const division = nextDivision(picking);
  if (division !== undefined) return division;
  for (const cf of COLUMN_FAMILIES) {
    const choice = trivialMoves(picking, cf, busy);
    if (choice !== undefined) return choice;
  }
  for (const { cf, level, all } of dueLevels(picking, busy)) {
    const choice = level === 0 ? fromLevelZero(picking, cf) : fromLevel(picking, cf, level, all);
    if (choice !== undefined) return choice;
  }
  return (
    nextPurge(picking) ??
    nextCompression(picking) ??
    (picking.isStoreIdle ? idleCompaction(picking) : undefined)
  );
}

function nextDivision(picking: Picking): Merge | undefined {
  for (const range of picking.excised ?? []) {
    for (const { level, table } of tablesIn(picking.version, range)) {
      if (!crosses(table, range) || !fits(picking, [table])) continue;
      if (!isBlocked(picking, table.cf, level, level, rangeOf(table), [table]))
        return rewriting(picking, table, level, level);
    }
  }
  return undefined;
}

function nextPurge(picking: Picking): Merge | undefined {
  const { version, running, damaged, toPurge = [] } = picking;
  if (running.length > 0) return undefined;
  for (const table of toPurge) {
    const purge = damaged.has(table.number) ? undefined : overlapsOf(version, table);
    if (purge === undefined) continue;
    const merge = rewriting(picking, table, purge.level, purge.level);
    return { ...merge, bottom: purge.older.length === 0, covered: deletedRanges(purge), purge };
  }
  return undefined;
}

/** Starts only while nothing runs, so that a series of them cannot keep a purge waiting. */
function nextCompression(picking: Picking): Merge | undefined {
  const { version, running, damaged, config } = picking;
  if (running.length > 0) return undefined;
  const options = optionsAt(config, LAST);
  for (const cf of COLUMN_FAMILIES) {
    const table = tablesAt(version, cf, LAST).find(
      (one) => needsCompression(one, options) && !damaged.has(one.number) && fits(picking, [one]),
    );
    if (table !== undefined) return rewriting(picking, table, LAST, LAST);
  }
  return undefined;
}

const fits = ({ maxMergeBytes = Infinity }: Picking, inputs: readonly TableMeta[]): boolean =>
  totalBytes(inputs) <= maxMergeBytes;

export const busyTables = (running: readonly Merge[]): ReadonlySet<number> =>
  new Set(running.flatMap(({ leaving }) => leaving.map(({ number }) => number)));

/** Trivial moves for the tables of one level that overlap nothing in the next, deepest first. */
function trivialMoves(
  picking: Picking,
  cf: ColumnFamily,
  busy: ReadonlySet<number>,
): Choice | undefined {
  const { version } = picking;
  for (let level = LAST - 1; level > 0; level--) {
    const tables: Placed[] = [];
    const under = tablesAt(version, cf, level + 1);
    for (const table of tablesAt(version, cf, level)) {
      if (overlapsRun(table, under) || busy.has(table.number)) continue;
      const range = rangeOf(table);
      const toLevel = deepest(version, cf, level, range);
      if (isBlocked(picking, cf, level, toLevel, range, [table])) continue;
      if (mayMove(picking, table, toLevel)) tables.push({ level: toLevel, table });
      else if (tables.length === 0 && fits(picking, [table])) {
        return rewriting(picking, table, level, LAST);
      }
    }
    if (tables.length === 0) continue;
    const leaving = tables.map(({ table: { number } }) => ({ cf, level, number }));
    return { type: "move", tables, leaving };
  }
  return undefined;
}

/** A table is rewritten for the last level if that drops tombstones, or compresses it. */
const mayMove = ({ config }: Picking, table: TableMeta, toLevel: number): boolean =>
  toLevel < LAST || !(hasTombstones(table) || needsCompression(table, optionsAt(config, LAST)));

/** The merge of one table. */
const rewriting = (
  { version }: Picking,
  table: TableMeta,
  level: number,
  toLevel: number,
): Merge => {
  const { cf } = table;
  const hull = rangeOf(table);
  return {
    type: "merge",
    cf,
    fromLevel: level,
    toLevel,
    runs: [[table]],
    leaving: [{ cf, level, number: table.number }],
    hull,
    bottom: toLevel === LAST,
    covered: coveredAbove(version, cf, level, hull, [table]),
    cuts: [],
    pointers: [],
  };
};

/** An idle compaction of runs above the last level. */
function idleCompaction(picking: Picking): Choice | undefined {
  const { version } = picking;
  for (const cf of COLUMN_FAMILIES) {
    for (let level = 1; level < LAST - 1; level++) {
      for (const table of tablesAt(version, cf, level)) {
        const gathered = gatherWhenIdle(version, cf, level, table);
        const choice = gathered.runs.length > 1 ? mergeOf(picking, cf, gathered, []) : undefined;
        if (choice !== undefined) return choice;
      }
    }
  }
  return undefined;
}

/** Picks the oldest available level 0 table, with all that it overlaps transitively. */
function fromLevelZero(picking: Picking, cf: ColumnFamily): Choice | undefined {
  const newest = tablesAt(picking.version, cf, 0);
  const seen = new Set<number>();
  for (const seed of newest.toReversed()) {
    if (seen.has(seed.number)) continue;
    let group = connected(newest, seed);
    for (const { number } of group) seen.add(number);
    // The oldest tables of a group can go down without the newer ones.
    while (group.length > 1 && !fits(picking, group)) group = group.slice(1);
    const choice = intoLevelOne(picking, cf, group);
    if (choice !== undefined) return choice;
  }
  return undefined;
}

/** The tables that overlap `seed` transitively, in their original order (newest first). */
function connected(tables: readonly TableMeta[], seed: TableMeta): readonly TableMeta[] {
  let group: readonly TableMeta[] = [seed];
  for (;;) {
    const { start, end } = hullOf(group);
    const grown = tables.filter((table) => meets(table, start, end));
    if (grown.length === group.length) return grown;
    group = grown;
  }
}

/** Picks the first available table from the level's compaction pointer on, with runs below it. */
function fromLevel(
  picking: Picking,
  cf: ColumnFamily,
  level: number,
  all: boolean,
): Choice | undefined {
  const { version, pointers, config } = picking;
  const run = tablesAt(version, cf, level);
  const begin = firstFrom(run, pointers[cf][level] ?? EMPTY_KEY);
  for (let i = 0; i < run.length; i++) {
    const table = run[(begin + i) % run.length]!;
    const gathered = all
      ? gatherAll(version, cf, level, table)
      : gatherDue(version, cf, level, table, config.levelGrowth);
    const key: Key = gathered.hull.end;
    const choice = mergeOf(picking, cf, gathered, [{ cf, level, key }]);
    if (choice !== undefined) return choice;
  }
  return undefined;
}

/** Merges level 0 tables with those that they overlap in level 1, or lower if there are none. */
function intoLevelOne(
  picking: Picking,
  cf: ColumnFamily,
  upper: readonly TableMeta[],
): Choice | undefined {
  const { version } = picking;
  const hull = hullOf(upper);
  const lower = overlapping(tablesAt(version, cf, 1), hull);
  const [table] = upper;
  if (upper.length === 1 && lower.length === 0 && table !== undefined) {
    const level = deepest(version, cf, 0, hull);
    if (isBlocked(picking, cf, 0, level, hull, upper)) return undefined;
    // Rewrite a table that spans a cut. Moving it would tie the ranges on both sides together.
    const isWide = cutsOf(picking, cf, level, hull, upper).length > 0;
    if (!isWide && mayMove(picking, table, level)) {
      const leaving = [{ cf, level: 0, number: table.number }];
      return { type: "move", tables: [{ level, table }], leaving };
    }
  }
  const runs = upper.map((one) => [one]);
  const levels = upper.map(() => 0);
  const gathered =
    lower.length === 0
      ? { runs, levels, hull }
      : { runs: [...runs, lower], levels: [...levels, 1], hull: hullOf([...upper, ...lower]) };
  return mergeOf(picking, cf, gathered, []);
}

/** The merge of these inputs; undefined if they are too large or blocked. */
function mergeOf(
  picking: Picking,
  cf: ColumnFamily,
  { runs, levels, hull }: Gathered,
  pointers: readonly Pointer[],
): Choice | undefined {
  const { version } = picking;
  const fromLevel = levels[0]!;
  const toLevel = deepest(version, cf, levels.at(-1)!, hull);
  const inputs = runs.flat();
  if (!fits(picking, inputs)) return undefined;
  if (isBlocked(picking, cf, fromLevel, toLevel, hull, inputs)) return undefined;
  const leaving = runs.flatMap((run, i) =>
    run.map(({ number }) => ({ cf, level: levels[i]!, number })),
  );
  const bottom = isBottom(version, cf, toLevel, hull);
  const covered = coveredAbove(version, cf, levels.at(-1)!, hull, inputs);
  const cuts = cutsOf(picking, cf, toLevel, hull, inputs);
  const what = { cf, fromLevel, toLevel, runs, leaving, hull, bottom, covered, cuts, pointers };
  return { type: "merge", ...what };
}

const cutsOf = (
  { version, config }: Picking,
  cf: ColumnFamily,
  level: number,
  hull: KeyRange,
  inputs: readonly TableMeta[],
): readonly Key[] => {
  const leaving = new Set(inputs.map(({ number }) => number));
  return cutsFor(version, cf, level, hull, dataBytes(inputs), config.tableBytes, leaving);
};

/** Whether an input is corrupt, or a running compaction overlaps these levels and this range. */
const isBlocked = (
  { running, damaged }: Picking,
  cf: ColumnFamily,
  fromLevel: number,
  toLevel: number,
  range: KeyRange,
  tables: readonly TableMeta[],
): boolean =>
  tables.some(({ number }) => damaged.has(number)) ||
  running.some(
    (other) =>
      other.cf === cf &&
      other.fromLevel <= toLevel &&
      fromLevel <= other.toLevel &&
      rangesMeet(other.hull, range),
  );
