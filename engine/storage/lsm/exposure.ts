/** Whether reads can reach corrupt data, which a newer range tombstone may cover. */
import type { KeyRange } from "../../base/range.ts";
import type { TableDamage } from "../table/types.ts";
import { rangeTombstonesWithin, coverAll, NO_RANGE_TOMBSTONES, unite } from "./range-tombstones.ts";
import type { Stack } from "./types.ts";

/**
 * Whether who reads `stack` may see what `damage` has made unknown, in a part of its span, [start,
 * end). Of a table that is not in the stack nothing is hidden.
 */
export const isExposed = (stack: Stack, damage: TableDamage, part: KeyRange): boolean =>
  !coverAll(rangeTombstonesAbove(stack, damage, part), part);

/** What sources that are newer than the damaged table range-delete, in and around [start, end). */
function rangeTombstonesAbove(
  { memtable, layers, version }: Stack,
  { cf, table: number }: TableDamage,
  { start, end }: KeyRange,
): readonly KeyRange[] {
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
  for (const [level, run] of version.levels[cf].entries()) {
    // Tables of level 0 come newest first; those of another level have no key in common.
    if (level > 0 && run.some((table) => table.number === number)) return rangeTombstones;
    for (const table of run) {
      if (table.number === number) return rangeTombstones;
      rangeTombstones = unite(rangeTombstones, table.rangeTombstones);
    }
  }
  return NO_RANGE_TOMBSTONES;
}
