/**
 * Purge compactions: one table is rewritten in its own level without its obsolete entries.
 * Overlapping tables are only read, so a purge needs no more free space than the table's size.
 *
 * A purge runs alone. Two at once could each drop a tombstone because the other table has one.
 */
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { ColumnFamily } from "../../types.ts";
import { type Entry, type TableMeta, TOMBSTONE } from "../../table/types.ts";
import { isRangeDeletedIn, NO_RANGE_TOMBSTONES, unite } from "../range-tombstones.ts";
import type { TableReader } from "../memtable/stack.ts";
import { meets, overlapping, type Run, tableOf } from "../run.ts";
import type { Overlaps, Version } from "../types.ts";
import { tableNumbered } from "../version.ts";
import { rangeOf } from "./tiering.ts";

/** The level of `table` and the tables that overlap it; undefined if it has left the version. */
export function overlapsOf(version: Version, table: TableMeta): Overlaps | undefined {
  const range = rangeOf(table);
  const newer: Run[] = [];
  const older: Run[] = [];
  let found: number | undefined;
  for (const [level, tables] of version.levels[table.cf].entries()) {
    const runs: readonly Run[] =
      level === 0
        ? tables.filter((one) => meets(one, range.start, range.end)).map((one) => [one])
        : [overlapping(tables, range)];
    for (const run of runs) {
      if (tableOf(run, table.smallest)?.number === table.number) found = level;
      else if (run.length > 0) (found === undefined ? newer : older).push(run);
    }
  }
  return found === undefined ? undefined : { level: found, newer, older };
}

/**
 * True if no read depends on the entry: a newer table overrides it, or it is a tombstone with no
 * value below it. The result is invalid if `tables` reports corruption afterwards.
 */
export function isObsolete(
  { newer, older }: Overlaps,
  tables: Pick<TableReader, "get">,
  key: Key,
  isTombstone: boolean,
): boolean {
  if (newestEntry(newer, tables, key) !== undefined) return true;
  return isTombstone && (newestEntry(older, tables, key) ?? TOMBSTONE) === TOMBSTONE;
}

/** The union of the range tombstones of the newer tables. */
export const deletedRanges = ({ newer }: Overlaps): TableMeta["rangeTombstones"] =>
  newer.flat().reduce((all, table) => unite(all, table.rangeTombstones), NO_RANGE_TOMBSTONES);

/** Whether a purge that was picked from `version` looks up keys in the table with this number. */
export function consults(
  version: Version,
  { cf, hull }: { readonly cf: ColumnFamily; readonly hull: KeyRange },
  number: number,
): boolean {
  const table = tableNumbered(version, number);
  return table?.cf === cf && meets(table, hull.start, hull.end);
}

function newestEntry(
  runs: readonly Run[],
  tables: Pick<TableReader, "get">,
  key: Key,
): Entry | undefined {
  for (const run of runs) {
    const table = tableOf(run, key);
    if (table === undefined) continue;
    const entry = tables.get(table, key);
    if (entry !== undefined) return entry;
    if (isRangeDeletedIn(table.rangeTombstones, key)) return TOMBSTONE;
  }
  return undefined;
}
