/** Checks a table that a snapshot sends as it is, without decoding its blocks. */
import { crc32 } from "../../../base/checksum.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import {
  damageOf,
  OpenTable,
  readBytes,
  readPartition,
  readSectionsOf,
  type TableReader,
} from "../../table/open-table.ts";
import { isSealed } from "../../table/seal.ts";
import type { ReadAhead } from "../../table/stream.ts";
import type { TableDamage, TableMeta } from "../../table/types.ts";
import { verifyTable } from "../../table/verify.ts";

const READ_BYTES = 512 << 10;

/**
 * The table with the CRC-32 of its file, for the receiver to check. Every block is checked too, so
 * that the CRC does not vouch for corrupt bytes.
 */
export function* withChecksum(
  table: TableMeta,
  disk: DiskReader,
  ahead: ReadAhead,
): Generator<readonly DiskOperation[], TableMeta | TableDamage, void> {
  const crc = yield* checkedCrc(table, disk, ahead);
  if (crc !== undefined && (table.crc32 === 0 || table.crc32 === crc))
    return { ...table, crc32: crc };
  const detail = "the file cannot be read";
  return (
    verifyTable(disk, table)[0] ?? damageOf(table, { offset: 0, reason: "unreadable", detail })
  );
}

/** Undefined if a section of the file is unreadable or corrupt. */
function* checkedCrc(
  meta: TableMeta,
  disk: DiskReader,
  ahead: ReadAhead,
): Generator<readonly DiskOperation[], number | undefined, void> {
  const sections = readSectionsOf(disk, meta);
  if (!sections.ok) return undefined;
  const table = new OpenTable(meta, sections.value);
  const { file, seed, xxh32, index } = table;
  const dataSize = index.offsets[index.count]!;
  const tail = readBytes(disk, file, dataSize, meta.size - dataSize);
  if (!tail.ok) return undefined;
  // This second read can differ from the first, and it is the one that the CRC covers.
  const held = readerOf(tail.value, dataSize, xxh32);
  if (!readSectionsOf(held, meta).ok) return undefined;
  const crcOf = disk.crc32 ?? crc32;
  let crc = 0;
  for (let section = 0; section < table.partitionCount; section++) {
    const partition = table.directory && readPartition(held, table, section);
    if (partition?.ok === false) return undefined;
    const { offsets, count } = (partition?.value ?? table).index;
    for (let from = 0, to = 0; from < count; from = to) {
      const start = offsets[from]!;
      do to += 1;
      while (to < count && offsets[to + 1]! - start <= READ_BYTES);
      const length = offsets[to]! - start;
      ahead.reserve(length);
      const read = disk.readInto(file, start, length, ahead.bytes);
      if (!read.ok || read.length < length) return undefined;
      for (let i = from; i < to; i++) {
        const at = offsets[i]!;
        if (!isSealed(ahead.bytes, at - start, offsets[i + 1]! - start, seed, at, xxh32))
          return undefined;
      }
      crc = crcOf(ahead.bytes, 0, length, crc);
      yield [];
    }
  }
  return crcOf(tail.value, 0, tail.value.length, crc);
}

/** Reads the `bytes` that a file has from `start` on. */
function readerOf(bytes: Uint8Array, start: number, xxh32: TableReader["xxh32"]): TableReader {
  const section = (offset: number, length: number): Uint8Array =>
    bytes.subarray(offset - start, offset - start + length);
  return {
    xxh32,
    read: (_, offset, length) => ({ ok: true, bytes: section(offset, length).slice() }),
    readInto(_, offset, length, into) {
      const found = section(offset, length);
      into.set(found);
      return { ok: true, length: found.length };
    },
  };
}
