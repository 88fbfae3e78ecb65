/**
 * Tables that a snapshot sends as they are: those that lie within the region, with nothing under
 * them and no range tombstone over them. The rest of the region is merged into tables above them.
 */
import { crc32 } from "../../../base/checksum.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import { tableFile } from "../../table/file.ts";
import { damageOf } from "../../table/open-table.ts";
import type { TableDamage, TableMeta } from "../../table/types.ts";
import { verifyTable } from "../../table/verify.ts";
import { overlapsRun, rangeOf } from "../compaction/tiering.ts";
import type { ExtractJob, LsmConfig } from "../types.ts";
import { liesWithin, rangesMeet } from "../version.ts";

type Family = ExtractJob["families"][number];

/** A table below this part of a full one is merged, so that a snapshot has few files. */
const LEAST_PART = 1 / 16;
const READ_BYTES = 1 << 20;

export function withReused(family: Family, range: KeyRange, { tableBytes }: LsmConfig): Family {
  const { cf, runs } = family;
  // Locks are few. Their table keeps the list of a snapshot's tables from being empty.
  if (cf === "lock") return family;
  const rangeTombstones = runs.flat().flatMap((table) => table.rangeTombstones);
  const reused = runs.flatMap((run, at) =>
    run.filter(
      (table) =>
        table.size >= LEAST_PART * tableBytes &&
        liesWithin(table, range) &&
        !runs.slice(at + 1).some((older) => overlapsRun(table, older)) &&
        !rangeTombstones.some((deleted) => rangesMeet(deleted, rangeOf(table))),
    ),
  );
  return {
    cf,
    runs: runs
      .map((run) => run.filter((table) => !reused.includes(table)))
      .filter((run) => run.length > 0),
    reused: reused.sort((a, b) => (a.smallest < b.smallest ? -1 : 1)),
  };
}

/**
 * The table with the CRC-32 of its file, for the receiver to check. A table that has none yet is
 * verified after the CRC is computed, so that the CRC does not vouch for corrupt bytes.
 */
export function* withChecksum(
  table: TableMeta,
  disk: DiskReader,
): Generator<readonly DiskOperation[], TableMeta | TableDamage, void> {
  const buffer = new Uint8Array(Math.min(READ_BYTES, table.size));
  let [offset, crc] = [0, 0];
  while (offset < table.size) {
    const length = Math.min(READ_BYTES, table.size - offset);
    const read = disk.readInto(tableFile(table.number), offset, length, buffer);
    if (!read.ok || read.length < length) break;
    crc = crc32(buffer, 0, length, crc);
    offset += length;
    yield [];
  }
  if (offset === table.size && crc === table.crc32) return table;
  const [damage] = verifyTable(disk, table);
  if (damage !== undefined) return damage;
  if (offset === table.size) return { ...table, crc32: crc };
  return damageOf(table, { offset, reason: "unreadable", detail: "the file cannot be read" });
}
