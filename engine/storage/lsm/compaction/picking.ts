/**
 * The compaction picker. It is a pure function of `Picking`, and tries these in order:
 *
 * 1. Drop, unread, the tables that a newer range tombstone covers.
 * 2. Divide a table that crosses the border of an expected snapshot (`excise.ts`).
 * 3. Move down the tables that overlap nothing in the next level (a trivial move).
 * 4. Compact the due level with the highest score. Level 0 is due by its depth or size; its oldest
 *    table is merged with all that it overlaps in levels 0 and 1. Level 1 is due whenever it has a
 *    table (`tiering.ts`), round-robin by key. All levels are due when the upper ones are too large
 *    relative to the last. Then make room above unreadable tables (`unreadable.ts`).
 * 5. Purge a marked table (`purge.ts`).
 * 6. Take the tables of a sorted load from level 0 to the last level (`level-zero.ts`).
 * 7. Compress a table that lacks the codec of its level, because it was moved there or is older.
 * 8. If the store is idle, merge the newest runs as far as they are small. A depth of two then also
 *    makes a small level 0 due.
 */
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import { COLUMN_FAMILIES } from "../../types.ts";
import type { ColumnFamily } from "../../types.ts";
import { dueLevels } from "./due-levels.ts";
import {
  LAST,
  deepest,
  gatherAll,
  gatherDue,
  gatherWhenIdle,
  idleLevels,
  rangeOf,
} from "./tiering.ts";
import { hidden } from "../hidden.ts";
import { firstFrom } from "../run.ts";
import { crosses, tablesIn } from "./excise.ts";
import { tablesAt, sumAt } from "../version.ts";
import type { Placed } from "../version.ts";
import { deletedRanges, overlapsOf } from "./purge.ts";
import { needsCompression } from "../../table/compression.ts";
import {
  type Choice,
  fits,
  isBlocked,
  mayMove,
  type Merge,
  mergeOf,
  type Picking,
  rewriting,
} from "./choices.ts";
import { fromLevelZero, fromSortedLoad } from "./level-zero.ts";
import { aroundUnreadable } from "./unreadable.ts";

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
    const choice =
      level === 0
        ? (fromSortedLoad(picking, cf) ?? fromLevelZero(picking, cf))
        : fromLevel(picking, cf, level, all);
    if (choice !== undefined) return choice;
  }
  return (
    aroundUnreadable(picking) ??
    nextPurge(picking) ??
    nextSortedLoad(picking) ??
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
function nextSortedLoad(picking: Picking): Choice | undefined {
  if (picking.running.length > 0) return undefined;
  for (const cf of COLUMN_FAMILIES) {
    const choice = fromSortedLoad(picking, cf);
    if (choice !== undefined) return choice;
  }
  return undefined;
}

/** Starts only while nothing runs, for the same reason. */
function nextCompression(picking: Picking): Merge | undefined {
  const { version, running, damaged, config } = picking;
  if (running.length > 0) return undefined;
  for (let level = LAST; level > 0; level--) {
    const codec = config.codecs[level]!;
    for (const cf of codec === "none" ? [] : COLUMN_FAMILIES) {
      const table = sumAt(version, cf, level).compressible.find(
        (one) => needsCompression(one, codec) && !damaged.has(one.number) && fits(picking, [one]),
      );
      if (table !== undefined) return rewriting(picking, table, level, level);
    }
  }
  return undefined;
}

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
    for (const table of sumAt(version, cf, level).movable) {
      if (busy.has(table.number)) continue;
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

/** An idle compaction of small runs above the last level. */
function idleCompaction(picking: Picking): Choice | undefined {
  const { version } = picking;
  for (const cf of COLUMN_FAMILIES) {
    const levels = idleLevels(version, cf, picking.config);
    for (let level = 1; level < levels - 1; level++) {
      for (const table of tablesAt(version, cf, level)) {
        const gathered = gatherWhenIdle(version, cf, level, table, levels);
        const choice = gathered.runs.length > 1 ? mergeOf(picking, cf, gathered, []) : undefined;
        if (choice !== undefined) return choice;
      }
    }
  }
  return undefined;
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
      : gatherDue(version, cf, level, table, config);
    const key: Key = gathered.hull.end;
    const choice = mergeOf(picking, cf, gathered, [{ cf, level, key }]);
    if (choice !== undefined) return choice;
  }
  return undefined;
}
