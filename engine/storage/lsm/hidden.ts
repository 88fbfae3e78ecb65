/** Finds tables and ranges that are covered by the range tombstones of newer tables. */
import type { KeyRange } from "../../base/range.ts";
import type { TableMeta } from "../table/types.ts";
import type { ColumnFamily } from "../types.ts";
import { rangeTombstoneAt, NO_RANGE_TOMBSTONES, unite } from "./range-tombstones.ts";
import { overlapping, type Run } from "./run.ts";
import type { Version } from "./types.ts";
import { liesWithin, rangesMeet, sumAt } from "./version.ts";
import type { Leaving } from "./version.ts";

/** Whether all of the table lies in one of `rangeTombstones`, which are ascending and disjoint. */
function isHidden(table: TableMeta, rangeTombstones: readonly KeyRange[]): boolean {
  const tombstone = rangeTombstoneAt(rangeTombstones, table.smallest);
  return tombstone !== undefined && liesWithin(table, tombstone);
}

/** The tables of a sorted run that lie in one of `rangeTombstones`. */
const hiddenIn = (run: Run, rangeTombstones: readonly KeyRange[]): Run =>
  rangeTombstones.flatMap((range) =>
    overlapping(run, range).filter((table) => liesWithin(table, range)),
  );

/** The tables of `version` that lie entirely within one of the newer `rangeTombstones`. */
export function tablesWithin(
  version: Version,
  cf: ColumnFamily,
  rangeTombstones: readonly KeyRange[],
  busy: ReadonlySet<number>,
): readonly Leaving[] {
  if (rangeTombstones.length === 0) return [];
  return version.levels[cf].flatMap((run, level) =>
    (level === 0
      ? run.filter((table) => isHidden(table, rangeTombstones))
      : hiddenIn(run, rangeTombstones)
    )
      .filter((table) => !busy.has(table.number))
      .map(({ number }) => ({ cf, level, number })),
  );
}

/** The tables that range tombstones of newer tables in the version cover entirely. */
export function hidden(
  version: Version,
  cf: ColumnFamily,
  busy: ReadonlySet<number>,
): readonly Leaving[] {
  const leaving: Leaving[] = [];
  let rangeTombstones = NO_RANGE_TOMBSTONES;
  const look = (table: TableMeta, level: number): void => {
    if (!isHidden(table, rangeTombstones) || busy.has(table.number)) return;
    leaving.push({ cf, level, number: table.number });
  };
  for (const [level, run] of version.levels[cf].entries()) {
    const { withRangeTombstones } = sumAt(version, cf, level);
    // Tables of level 0 hide each other; those of another level have no key in common.
    const hiding = level === 0 && withRangeTombstones.length > 0 ? run : withRangeTombstones;
    if (level > 0) for (const table of hiddenIn(run, rangeTombstones)) look(table, level);
    for (const table of hiding) {
      if (level === 0) look(table, level);
      rangeTombstones = unite(rangeTombstones, table.rangeTombstones);
    }
  }
  return leaving;
}

/**
 * The range tombstones in `hull` of the tables above `level` that are not `merged`, where `level`
 * is the compaction's lowest input level. Each is either newer than an input run or disjoint from
 * it, so it covers no live entry.
 */
export function coveredAbove(
  version: Version,
  cf: ColumnFamily,
  level: number,
  hull: KeyRange,
  merged: readonly TableMeta[],
): readonly KeyRange[] {
  let covered = NO_RANGE_TOMBSTONES;
  for (let above = 0; above < level; above++) {
    for (const table of sumAt(version, cf, above).withRangeTombstones) {
      if (merged.includes(table)) continue;
      covered = unite(
        covered,
        table.rangeTombstones.filter((range) => rangesMeet(range, hull)),
      );
    }
  }
  return covered;
}
