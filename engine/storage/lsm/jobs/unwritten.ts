/**
 * Snapshots without room for a copy. The extraction only describes its tables, with their sizes and
 * checksums. The same job over the range of one table then gives that table's bytes.
 */
import type { DiskReader } from "../../disk.ts";
import type { TableDamage, TableMeta } from "../../table/types.ts";
import type { ExtractJob } from "../types.ts";
import { runJob } from "./job.ts";

export type BuiltTable =
  | { readonly ok: true; readonly bytes: Uint8Array }
  | { readonly ok: false; readonly damage: TableDamage | undefined };

export function buildTable(source: ExtractJob, table: TableMeta, disk: DiskReader): BuiltTable {
  // An extracted table range-deletes exactly its subrange.
  const { start, end } = table.rangeTombstones[0]!;
  const families = source.families.filter(({ cf }) => cf === table.cf);
  const task = { start, end, families, firstNumber: table.number, numbers: 1, isUnwritten: false };
  const slices = runJob({ ...source, ...task }, disk);
  const bytes = new Uint8Array(table.size);
  let size = 0;
  for (;;) {
    const slice = slices.next();
    if (slice.done === true) {
      if (!slice.value.ok) return { ok: false, damage: slice.value.failure.damage };
      return size === table.size ? { ok: true, bytes } : { ok: false, damage: undefined };
    }
    for (const operation of slice.value) {
      if (operation.type !== "append") continue;
      if (size + operation.bytes.length > table.size) return { ok: false, damage: undefined };
      bytes.set(operation.bytes, size);
      size += operation.bytes.length;
    }
  }
}
