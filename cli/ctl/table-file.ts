/** A table by what its own file says, without a manifest. */
import type { DiskReader } from "../../engine/storage/disk.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
import { readSections } from "../../engine/storage/table/open-table.ts";
import type { Checked } from "../../engine/storage/table/open-table.ts";
import type { TableMeta } from "../../engine/storage/table/types.ts";

/** What a manifest would say of the table that `disk` knows by `number`, but for its checksum. */
export function tableByItself(disk: DiskReader, number: number): Checked<TableMeta> {
  const size = disk.size(tableFile(number)) ?? 0;
  const sections = readSections(disk, number, size);
  return sections.ok
    ? { ok: true, value: { ...sections.value.properties, number, size, crc32: 0 } }
    : sections;
}
