/** Whether reads can reach corrupt data, which a newer range tombstone may cover. */
import type { KeyRange } from "../../base/range.ts";
import type { TableDamage } from "../table/types.ts";
import { rangeTombstonesWithin, coverAll, NO_RANGE_TOMBSTONES, unite } from "./range-tombstones.ts";
import type { Stack, Version } from "./types.ts";

/**
 * Whether a reader of `stack` can reach `subrange` of the corrupt range. If the table is not in the
 * stack, no range tombstone is taken to cover it.
 */
export const isExposed = (stack: Stack, damage: TableDamage, subrange: KeyRange): boolean =>
  !coverAll(rangeTombstonesAbove(stack, damage, subrange), subrange);

/** Whether durable range tombstones cover all of `damage`, so that a compaction can drop it. */
export const isCovered = (version: Version, damage: TableDamage): boolean =>
  coverAll(withTablesAbove(NO_RANGE_TOMBSTONES, version, damage), damage);

/** The range tombstones of sources newer than the corrupt table. Some may lie outside the range. */
function rangeTombstonesAbove(
  { memtable, layers, version }: Stack,
  damage: TableDamage,
  { start, end }: KeyRange,
): readonly KeyRange[] {
  const { cf, table: number } = damage;
  const bounds = { lower: start, upper: end };
  let rangeTombstones = rangeTombstonesWithin(memtable.rangeTombstones[cf], bounds);
  for (const layer of layers) {
    if (layer.type === "memtable") {
      rangeTombstones = unite(
        rangeTombstones,
        rangeTombstonesWithin(layer.memtable.rangeTombstones[cf], bounds),
      );
      continue;
    }
    if (layer.tables.some((table) => table.number === number)) return rangeTombstones;
    for (const table of layer.tables)
      if (table.cf === cf) rangeTombstones = unite(rangeTombstones, table.rangeTombstones);
  }
  return withTablesAbove(rangeTombstones, version, damage);
}

function withTablesAbove(
  newer: readonly KeyRange[],
  version: Version,
  { cf, table: number }: TableDamage,
): readonly KeyRange[] {
  let rangeTombstones = newer;
  for (const [level, run] of version.levels[cf].entries()) {
    // Tables of level 0 come newest first; those of another level have no key in common.
    if (level > 0 && run.some((table) => table.number === number)) return rangeTombstones;
    for (const table of run) {
      if (table.number === number) return rangeTombstones;
      if (table.rangeTombstones.length > 0)
        rangeTombstones = unite(rangeTombstones, table.rangeTombstones);
    }
  }
  return NO_RANGE_TOMBSTONES;
}
