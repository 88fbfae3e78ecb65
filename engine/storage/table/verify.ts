/** Verifies a whole table: its checksums, key order, index, filter and properties. */
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { type DiskReader, UNKNOWN_SIZE } from "../disk.ts";
import { filterKeyLength } from "./filter-key.ts";
import { Group } from "./block-reader.ts";
import type { Block } from "./block-reader.ts";
import { EntryHead } from "./entry-head.ts";
import { tableFile } from "./file.ts";
import { KeyHash, filterHas } from "./filter.ts";
import {
  damageOf,
  OpenTable,
  readBlock,
  readBytes,
  readPartition,
  readSectionsOf,
} from "./open-table.ts";
import type { Flaw } from "./open-table.ts";
import type { TableDamage, TableMeta } from "./types.ts";
import { NO_SIZE } from "../damage.ts";

/** Bytes of one read. */
const CHUNK = 1 << 20;

/** All corruption in the table; empty if it is intact. */
export function verifyTable(disk: DiskReader, meta: TableMeta): TableDamage[] {
  const whole = (offset: number, detail: string): TableDamage[] => [
    damageOf(meta, { offset, reason: "corrupt", detail }),
  ];
  const size = disk.size(tableFile(meta.number));
  if (size !== undefined && size > meta.size) {
    return whole(meta.size, `the file has ${size - meta.size} bytes more than the manifest says`);
  }
  const sections = readSectionsOf(disk, meta);
  if (!sections.ok) return [damageOf(meta, sections.flaw)];
  const blocks = new BlockVerifier(disk, meta, new OpenTable(meta, sections.value)).run();
  if (blocks.length > 0 || meta.crc32 === 0) return blocks;
  const crc = fileCrc(disk, meta);
  if (!crc.ok) return [damageOf(meta, crc.flaw)];
  return crc.value === meta.crc32
    ? []
    : whole(0, "the file does not match the manifest's checksum");
}

/** Whether the block of `key`, and all that leads to it, is intact now. It uses no cache. */
export function isReadableAt(disk: DiskReader, meta: TableMeta, key: Key): boolean {
  // The size of an encrypted file depends on its header.
  if (disk.lacksDescriptor?.(tableFile(meta.number)) === true) return false;
  if (disk.size(tableFile(meta.number)) !== meta.size) return false;
  const sections = readSectionsOf(disk, meta);
  if (!sections.ok) return false;
  const table = new OpenTable(meta, sections.value);
  const read = table.directory && readPartition(disk, table, table.partitionOf(key));
  if (read?.ok === false) return false;
  const partition = read?.value ?? table;
  if (partition.index.count === 0) return true;
  const ordinal = Math.max(partition.index.find(key), 0);
  return new BlockVerifier(disk, meta, partition).checkBlock(ordinal) === undefined;
}

function fileCrc(
  disk: DiskReader,
  meta: TableMeta,
): { ok: true; value: number } | { ok: false; flaw: Flaw } {
  const file = tableFile(meta.number);
  let crc = 0;
  for (let offset = 0; offset < meta.size; offset += CHUNK) {
    const length = Math.min(CHUNK, meta.size - offset);
    const bytes = readBytes(disk, file, offset, length);
    if (!bytes.ok) return bytes;
    crc = (disk.crc32 ?? crc32)(bytes.value, 0, length, crc);
  }
  return { ok: true, value: crc };
}

/** Checks the data blocks of one table. */
class BlockVerifier {
  private readonly disk: DiskReader;
  private readonly meta: TableMeta;
  private readonly table: OpenTable;
  /** The partition that is being checked. */
  private sections: OpenTable;
  private readonly head: EntryHead = new EntryHead();
  private readonly group: Group = new Group();
  private readonly hash: KeyHash = new KeyHash();
  private entries = 0;
  private tombstones = 0;
  private firstKey: Key = EMPTY_KEY;
  private lastKey: Key = EMPTY_KEY;

  constructor(disk: DiskReader, meta: TableMeta, table: OpenTable) {
    this.disk = disk;
    this.meta = meta;
    this.table = this.sections = table;
  }

  run(): TableDamage[] {
    const { meta, table } = this;
    const damage: TableDamage[] = [];
    for (let section = 0; section < table.partitionCount; section++) {
      const read = table.directory && readPartition(this.disk, table, section);
      if (read?.ok === false) {
        damage.push(table.damageAt(section, read.flaw));
        continue;
      }
      this.sections = read?.value ?? table;
      for (let ordinal = 0; ordinal < this.sections.index.count; ordinal++) {
        const flaw = this.checkBlock(ordinal);
        if (flaw !== undefined) damage.push(this.sections.damageAt(ordinal, flaw));
      }
    }
    if (damage.length > 0) return damage;
    const detail = this.checkTotals();
    return detail === undefined ? [] : [damageOf(meta, { offset: 0, reason: "corrupt", detail })];
  }

  checkBlock(ordinal: number): Flaw | undefined {
    const { index } = this.sections;
    const read = readBlock(this.disk, this.sections, ordinal, this.head);
    if (!read.ok) return read.flaw;
    const detail = this.checkEntries(read.value, ordinal);
    if (detail === undefined) return undefined;
    return { offset: index.offsets[ordinal]!, reason: "corrupt", detail };
  }

  /** Describes the first inconsistency in a block, if there is one. */
  private checkEntries(block: Block, ordinal: number): string | undefined {
    const { group, head } = this;
    const start = this.sections.index.start(ordinal)!;
    const next =
      this.sections.index.start(ordinal + 1) ??
      this.sections.parent?.index.start(this.sections.ordinal + 1);
    for (let number = 0; number < block.groups; number++) {
      if (!group.read(block, number, head)) return "the entries of the block are out of order";
      for (let i = 0; i < group.count; i++) {
        const key = group.key(i);
        if (this.entries === 0) this.firstKey = key;
        else if (key <= this.lastKey) return "the keys of the block do not ascend";
        if (key < start || (next !== undefined && key >= next)) {
          return "the block has a key outside its range in the index";
        }
        if (!this.filterHas(key)) return "the Bloom filter lacks a key of the block";
        this.lastKey = key;
        this.entries += 1;
        if (group.valueEnd(i) < 0) this.tombstones += 1;
      }
    }
    return undefined;
  }

  /** Describes a mismatch between the properties and the entries, if there is one. */
  private checkTotals(): string | undefined {
    const { meta } = this;
    if (this.entries !== meta.entries || this.tombstones !== meta.tombstones) {
      return `the table has ${this.entries} entries and not ${meta.entries}, or a wrong tombstone count`;
    }
    if (this.entries === 0) return undefined;
    const { largest } = meta;
    const isWithin = meta.largestExclusive
      ? largest === EMPTY_KEY || this.lastKey < largest
      : this.lastKey <= largest;
    return this.firstKey >= meta.smallest && isWithin
      ? undefined
      : "the table has a key that is not within its bounds";
  }

  private filterHas(key: Key): boolean {
    const { filter, filterSize } = this.sections;
    if (filter === undefined) return true;
    this.hash.of(key, filterKeyLength(this.meta.cf, key));
    return filterHas(filter, filterSize, this.hash);
  }
}

/** Tables that are missing or have the wrong size, and the damage of those `toVerify`. */
export function unusableTables(
  reader: DiskReader,
  named: ReadonlyMap<number, TableMeta>,
  toVerify: readonly number[],
): readonly TableDamage[] {
  const damage: TableDamage[] = [];
  for (const meta of named.values()) {
    const found = reader.size(tableFile(meta.number));
    if (found === meta.size) {
      if (toVerify.includes(meta.number)) damage.push(...verifyTable(reader, meta));
      continue;
    }
    if (found === UNKNOWN_SIZE) {
      damage.push(damageOf(meta, { offset: 0, reason: "unreadable", detail: NO_SIZE }));
      continue;
    }
    const detail =
      found === undefined
        ? "the table is missing"
        : `the table has ${found} bytes instead of ${meta.size}`;
    const offset = Math.min(found ?? 0, meta.size);
    damage.push(damageOf(meta, { offset, reason: "corrupt", detail }));
  }
  return damage;
}
