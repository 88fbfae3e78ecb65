/** Verifies the checksums of a table a slice at a time, without the block cache. */
import { assert } from "../../base/assert.ts";
import {
  damageOf,
  OpenTable,
  readBytes,
  readPartition,
  readSectionsOf,
  type TableReader,
} from "./open-table.ts";
import { isSealed } from "./seal.ts";
import type { TableDamage, TableMeta } from "./types.ts";

export interface TablePosition {
  readonly meta: TableMeta;
  /** Absent until the table's index has been read. */
  readonly table?: OpenTable;
  readonly partition: number;
  readonly block: number;
  /** After a failed read, the blocks before this offset are read singly. */
  readonly singlyUntil?: number;
}

export interface VerifiedSlice {
  /** Undefined at the end of the table. */
  readonly next: TablePosition | undefined;
  readonly damage: readonly TableDamage[];
  readonly bytes: number;
}

/** Reads the table's index, or at least one block and otherwise at most `maxBytes`. */
export function verifySlice(disk: TableReader, at: TablePosition, maxBytes: number): VerifiedSlice {
  const { table, partition, block, singlyUntil = 0 } = at;
  if (table === undefined) return verifyIndex(disk, at);
  const following =
    partition + 1 < table.partitionCount
      ? { ...at, partition: partition + 1, block: 0 }
      : undefined;
  const read = table.directory && readPartition(disk, table, partition);
  if (read?.ok === false)
    return { next: following, damage: [table.damageAt(partition, read.flaw)], bytes: 0 };
  const blocks = read?.value ?? table;
  const { offsets, count } = blocks.index;
  assert(block < count, "a position names a block");
  const start = offsets[block]!;
  const limit = start < singlyUntil ? start : start + maxBytes;
  let end = block + 1;
  while (end < count && offsets[end + 1]! <= limit) end += 1;
  const bytes = offsets[end]! - start;
  const next = end < count ? { ...at, block: end } : following;
  const data = readBytes(disk, table.file, start, bytes);
  if (!data.ok) {
    return end === block + 1
      ? { next, damage: [blocks.damageAt(block, data.flaw)], bytes }
      : { next: { ...at, singlyUntil: start + bytes }, damage: [], bytes };
  }
  const damage: TableDamage[] = [];
  for (let i = block; i < end; i++) {
    const offset = offsets[i]!;
    if (
      isSealed(data.value, offset - start, offsets[i + 1]! - start, table.seed, offset, table.xxh32)
    )
      continue;
    const detail = "the block does not match its checksum";
    damage.push(blocks.damageAt(i, { offset, reason: "corrupt", detail }));
  }
  return { next, damage, bytes };
}

function verifyIndex(disk: TableReader, at: TablePosition): VerifiedSlice {
  const sections = readSectionsOf(disk, at.meta);
  if (!sections.ok)
    return { next: undefined, damage: [damageOf(at.meta, sections.flaw)], bytes: 0 };
  const table = new OpenTable(at.meta, sections.value);
  return {
    next: table.index.count === 0 ? undefined : { ...at, table },
    damage: [],
    bytes: table.weight,
  };
}
