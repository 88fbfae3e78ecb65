/**
 * Excision: a snapshot's tables replace all tables of its range in one version edit, and enter the
 * lowest levels (docs/design/regions.md#bulk-data). That needs tables that end at the range's
 * borders. While the snapshot is received, jobs therefore end their tables there, and compactions
 * divide the tables that cross them.
 */
import { EMPTY_KEY, type Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { TableMeta } from "../../table/types.ts";
import { COLUMN_FAMILIES } from "../../types.ts";
import { deepest, hasTombstones, LAST, rangeOf } from "./tiering.ts";
import { isFree, meets, overlapping } from "../run.ts";
import type { TreeState } from "../state.ts";
import type { Version } from "../types.ts";
import { liesWithin, type Placed, rangesMeet, tablesAt } from "../version.ts";

/** The ranges of the snapshots that are being received, or that wait for their edit. */
export const excisedRanges = ({ expected, layers }: TreeState): readonly KeyRange[] => [
  ...expected.map(({ range }) => range),
  ...layers.flatMap((layer) => (layer.type === "ingested" ? (layer.replaces ?? []) : [])),
];

/** Ascending. */
export const bordersOf = (ranges: readonly KeyRange[]): readonly Key[] =>
  [...new Set(ranges.flatMap(({ start, end }) => [start, end]))]
    .filter((key) => key !== EMPTY_KEY)
    .sort((a, b) => (a < b ? -1 : 1));

export const crosses = (table: TableMeta, range: KeyRange): boolean =>
  meets(table, range.start, range.end) && !liesWithin(table, range);

/** The tables that overlap `range`. */
export const tablesIn = ({ levels }: Version, range: KeyRange): readonly Placed[] =>
  COLUMN_FAMILIES.flatMap((cf) =>
    levels[cf].flatMap((run, level) => {
      const tables =
        level === 0
          ? run.filter((table) => meets(table, range.start, range.end))
          : overlapping(run, range);
      return tables.map((table) => ({ level, table }));
    }),
  );

/** Whether the tree is still working to end its tables at the borders of this expected snapshot. */
export function isDividing(now: TreeState, number: number): boolean {
  const expected = now.expected.find((one) => one.number === number);
  if (expected === undefined || now.stalled) return false;
  const { range, since } = expected;
  const { flush, compactions } = now;
  if (flush.type === "running" && flush.ticket < since) return true;
  if (flush.type === "ready" && flush.tables.some((table) => crosses(table, range))) return true;
  if (compactions.some(({ ticket, merge }) => ticket < since && rangesMeet(merge.hull, range)))
    return true;
  // A table that is corrupt, or for which the disk has no room, is never divided.
  const isStuck = now.settled && compactions.length === 0;
  return !isStuck && tablesIn(now.version, range).some(({ table }) => crosses(table, range));
}

/**
 * The levels of a snapshot's tables in an empty range. Of those that overlap, the newer comes
 * first. Undefined if more overlap than there are levels.
 */
export function snapshotLevels(tables: readonly TableMeta[]): readonly Placed[] | undefined {
  const placed: Placed[] = [];
  for (const table of tables.toReversed()) {
    const { start, end } = rangeOf(table);
    let level = hasTombstones(table) ? LAST - 1 : LAST;
    for (const older of placed) {
      if (older.table.cf === table.cf && meets(older.table, start, end))
        level = Math.min(level, older.level - 1);
    }
    if (level === 0) return undefined;
    placed.push({ level, table });
  }
  return placed;
}

/** The lowest level for a table that adds to the data: above all that it overlaps. */
export function levelAbove({ version, compactions }: TreeState, table: TableMeta): number {
  const { cf } = table;
  const range = rangeOf(table);
  if (tablesAt(version, cf, 0).some((one) => !isFree([one], range))) return 0;
  let level = deepest(version, cf, 0, range);
  // The output of a running compaction may take any part of its range.
  for (const { merge } of compactions) {
    if (merge.cf === cf && rangesMeet(merge.hull, range))
      level = Math.min(level, Math.max(0, merge.fromLevel - 1));
  }
  return level;
}
