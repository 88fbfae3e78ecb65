/** Opens a table: reads and validates its footer, filter, index and properties. */
import { keyAfter } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import type { Xxh32 } from "../../base/xxhash.ts";
import type { DiskReader, FileName, ReadFailure } from "../disk.ts";
import { decodeBlock } from "./block-reader.ts";
import type { Block } from "./block-reader.ts";
import type { Resident } from "./eviction.ts";
import type { EntryHead } from "./entry-head.ts";
import { tableFile } from "./file.ts";
import { isFilter } from "./filter.ts";
import { FOOTER_BYTES, decodeFooter, tableSeed } from "./footer.ts";
import { decodeIndex } from "./index-block.ts";
import type { TableIndex } from "./index-block.ts";
import { decodeDirectory, decodePartition, type Partition } from "./partitions.ts";
import { matchesMeta, decodeProperties } from "./properties.ts";
import type { Properties } from "./properties.ts";
import { type Buffers, unseal } from "./seal.ts";
import type { TableDamage, TableMeta } from "./types.ts";

export type TableReader = Pick<DiskReader, "read" | "readInto" | "xxh32">;

/** The offset and cause of a failed read: corruption or an I/O error. */
export type Flaw = Pick<TableDamage, "offset" | "reason" | "detail">;

export type Checked<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly flaw: Flaw };

/** A table's metadata blocks. In a partitioned table, `index` lists the partitions. */
export interface TableSections extends Partition {
  /** The checksum seed of its blocks. */
  readonly seed: number;
  /** The host's code for those checksums. */
  readonly xxh32: Xxh32 | undefined;
  /** The offset of each partition, and the end of the last. */
  readonly directory: Uint32Array | undefined;
  readonly properties: Properties;
}

/** Approximate memory of an open table besides its index and filter. */
const TABLE_OVERHEAD = 1300;
/** Memory of a block's slot in `blocks`, whether or not the block is cached. */
export const BLOCK_PLACE = 8;
/** An index and filter serve many blocks, so they outlast a block by this factor in the cache. */
const INDEX_CHANCES = 8;

/**
 * An open table or partition, with its cached blocks or partitions. An unpartitioned table acts as
 * its own single partition.
 */
export class OpenTable implements Resident {
  readonly meta: TableMeta;
  readonly file: FileName;
  readonly seed: number;
  readonly xxh32: Xxh32 | undefined;
  readonly index: TableIndex;
  readonly filter: Uint8Array | undefined;
  readonly filterSize: number;
  readonly directory: Uint32Array | undefined;
  readonly blocks: (Block | undefined)[];
  /** The cached parts of its blocks (`block-parts.ts`). */
  parts: (Block | undefined)[] | undefined = undefined;
  readonly partitions: (OpenTable | undefined)[];
  /** For a partition: its table, and its `ordinal` in that table. */
  readonly parent: OpenTable | undefined;
  readonly ordinal: number;
  weight: number;
  chances: number = INDEX_CHANCES;
  place = -1;

  constructor(
    meta: TableMeta,
    sections: Omit<TableSections, "properties">,
    parent?: OpenTable,
    ordinal: number = 0,
  ) {
    const { count, weight } = sections.index;
    const isDivided = sections.directory !== undefined;
    this.meta = meta;
    this.file = parent?.file ?? tableFile(meta.number);
    this.seed = sections.seed;
    this.xxh32 = sections.xxh32;
    this.index = sections.index;
    this.filter = sections.filter;
    this.filterSize = sections.filterSize;
    this.directory = sections.directory;
    this.blocks = Array<Block | undefined>(isDivided ? 0 : count).fill(undefined);
    this.partitions = Array<OpenTable | undefined>(isDivided ? count : 0).fill(undefined);
    this.parent = parent;
    this.ordinal = ordinal;
    const bytes = (sections.filter ?? sections.directory)?.buffer.byteLength ?? 0;
    this.weight = TABLE_OVERHEAD + bytes + weight + BLOCK_PLACE * count;
  }

  /** Counts a cache hit. */
  touch(): this {
    this.chances = INDEX_CHANCES;
    return this;
  }

  get partitionCount(): number {
    return Math.max(this.partitions.length, 1);
  }

  /** The partition in which `key` would be; the first if it is before all. */
  partitionOf(key: Key): number {
    return this.directory === undefined ? 0 : Math.max(this.index.find(key), 0);
  }

  /** Describes the key range that is lost with block or partition `ordinal`. */
  damageAt(ordinal: number, flaw: Flaw): TableDamage {
    const damage = damageOf(this.meta, flaw, this.index, ordinal);
    const end = this.index.start(ordinal + 1) ?? this.parent?.index.start(this.ordinal + 1);
    return end === undefined ? damage : { ...damage, end };
  }
}

/** Bytes of a partition in its file. */
export const partitionSize = ({ directory }: OpenTable, ordinal: number): number =>
  directory![ordinal + 1]! - directory![ordinal]!;

/** Reads a partition of a partitioned table, using `room` (borrowed) as the buffer. */
export function readPartition(
  disk: TableReader,
  table: OpenTable,
  ordinal: number,
  room: Uint8Array = new Uint8Array(partitionSize(table, ordinal)),
): Checked<OpenTable> {
  const { meta, seed, xxh32, index, directory } = table;
  const offset = directory![ordinal]!;
  const size = partitionSize(table, ordinal);
  const failure = fill(disk, table.file, offset, size, room);
  if (failure !== undefined) return failure;
  const section = unseal(room, seed, offset, xxh32, size);
  if (!section.ok) return flawed(offset, section.detail);
  const found = decodePartition(section.bytes.subarray(0, section.size), index, ordinal);
  if (found === undefined) return flawed(offset, "the partition does not match the table's index");
  const { index: own, filter, filterSize } = found;
  const sections = { seed, xxh32, index: own, filter, filterSize, directory: undefined };
  return { ok: true, value: new OpenTable(meta, sections, table, ordinal) };
}

interface Section {
  readonly bytes: Uint8Array;
  readonly size: number;
}

/** Reads all but the data blocks of a file of `fileSize` bytes. */
export function readSections(
  disk: TableReader,
  number: number,
  fileSize: number,
): Checked<TableSections> {
  const footerAt = fileSize - FOOTER_BYTES;
  if (footerAt < 0) return flawed(0, `a file of ${fileSize} bytes is too short for a table`);
  const file = tableFile(number);
  const footerBytes = readBytes(disk, file, footerAt, FOOTER_BYTES);
  if (!footerBytes.ok) return footerBytes;
  const read = decodeFooter(footerBytes.value, fileSize);
  if (!read.ok) {
    const { reason, detail } = read;
    return { ok: false, flaw: { offset: footerAt, reason, detail } };
  }
  const { dataSize, filterSize, indexSize, propertiesSize, partitionsSize = 0 } = read.footer;
  const seed = tableSeed(read.footer.number);
  const filterAt = dataSize + partitionsSize;
  const indexAt = filterAt + filterSize;
  const propertiesAt = indexAt + indexSize;
  // All three are read before any is checked, so that an attempt requests them at once.
  const filter = filterSize === 0 ? NO_FILTER : readSection(disk, file, filterAt, filterSize, seed);
  const indexSection = readSection(disk, file, indexAt, indexSize, seed);
  const propertiesSection = readSection(disk, file, propertiesAt, propertiesSize, seed);
  if (!filter.ok) return filter;
  const { bytes, size } = filter.value;
  const hasFilter = filter !== NO_FILTER && partitionsSize === 0;
  if (hasFilter && !isFilter(bytes, size)) return flawed(filterAt, "the Bloom filter is malformed");
  if (!indexSection.ok) return indexSection;
  const index = decodeIndex(indexSection.value.bytes, indexSection.value.size, dataSize);
  if (index === undefined) return flawed(indexAt, "the index does not match the data blocks");
  const directory =
    partitionsSize === 0
      ? undefined
      : decodeDirectory(bytes.subarray(0, size), index.count, dataSize, filterAt);
  if (partitionsSize > 0 && directory === undefined)
    return flawed(filterAt, "the directory does not match the partitions");
  if (!propertiesSection.ok) return propertiesSection;
  const properties = decodeProperties(propertiesSection.value.bytes, propertiesSection.value.size);
  if (properties === undefined) return flawed(propertiesAt, "the table properties are malformed");
  const value = {
    seed,
    xxh32: disk.xxh32,
    index,
    filter: hasFilter ? bytes : undefined,
    filterSize: hasFilter ? size : 0,
    directory,
    properties,
  };
  return { ok: true, value };
}

/** As `readSections`, and checks that the table's properties match `meta`. */
export function readSectionsOf(disk: TableReader, meta: TableMeta): Checked<TableSections> {
  const sections = readSections(disk, meta.number, meta.size);
  if (!sections.ok || matchesMeta(sections.value.properties, meta)) return sections;
  return flawed(meta.size - FOOTER_BYTES, "the table's properties do not match the manifest");
}

/** Reads data block `ordinal` into `room` (kept). */
export function readBlock(
  disk: TableReader,
  table: OpenTable,
  ordinal: number,
  head: EntryHead,
  room: Uint8Array = new Uint8Array(sealedSize(table.index, ordinal)),
  buffers?: Buffers,
): Checked<Block> {
  const offset = table.index.offsets[ordinal]!;
  const size = sealedSize(table.index, ordinal);
  return (
    fill(disk, table.file, offset, size, room) ?? openBlock(table, ordinal, head, room, buffers)
  );
}

/** Reads exactly `size` bytes into `room`. Returns why it could not. */
function fill(
  disk: TableReader,
  file: FileName,
  offset: number,
  size: number,
  room: Uint8Array,
): Checked<never> | undefined {
  const read = disk.readInto(file, offset, size, room);
  if (!read.ok) return unreadable(offset, read.reason);
  return read.length === size ? undefined : flawed(offset, "the file ends too early");
}

/** Verifies and decodes data block `ordinal`, whose on-disk bytes begin `sealed` (kept). */
export function openBlock(
  table: OpenTable,
  ordinal: number,
  head: EntryHead,
  sealed: Uint8Array,
  buffers?: Buffers,
): Checked<Block> {
  const offset = table.index.offsets[ordinal]!;
  const section = unseal(
    sealed,
    table.seed,
    offset,
    table.xxh32,
    sealedSize(table.index, ordinal),
    buffers,
  );
  if (!section.ok) return flawed(offset, section.detail);
  const block = decodeBlock(table.meta.number, ordinal, section, head);
  if (block === undefined)
    return flawed(offset, "the restart points of the block are out of order");
  return { ok: true, value: block };
}

/** Bytes of data block `ordinal` in its file. */
export const sealedSize = ({ offsets }: TableIndex, ordinal: number): number =>
  offsets[ordinal + 1]! - offsets[ordinal]!;

/**
 * Describes the key range lost with data block `ordinal`; without `index`, with the whole table.
 */
export function damageOf(
  meta: TableMeta,
  flaw: Flaw,
  index?: TableIndex,
  ordinal: number = 0,
): TableDamage {
  const { number, cf, largest, largestExclusive } = meta;
  const end = largestExclusive ? largest : keyAfter(largest);
  const from: Key = index?.start(ordinal) ?? meta.smallest;
  return {
    table: number,
    file: tableFile(number),
    offset: flaw.offset,
    cf,
    start: from,
    end: index?.start(ordinal + 1) ?? end,
    reason: flaw.reason,
    detail: flaw.detail,
  };
}

export const flawed = (offset: number, detail: string): Checked<never> => ({
  ok: false,
  flaw: { offset, reason: "corrupt", detail },
});

/** Not corruption: the read has not completed yet (`disk-reads.ts`). */
export const PENDING: Flaw = { offset: 0, reason: "unreadable", detail: "the read is pending" };

const unreadable = (offset: number, reason: ReadFailure): Checked<never> => ({
  ok: false,
  flaw:
    reason === "pending"
      ? PENDING
      : { offset, reason: "unreadable", detail: `read failed: ${reason}` },
});

/** Exactly `length` bytes of the file. */
export function readBytes(
  disk: TableReader,
  file: FileName,
  offset: number,
  length: number,
): Checked<Uint8Array> {
  const read = disk.read(file, offset, length);
  if (!read.ok) return unreadable(offset, read.reason);
  if (read.bytes.length !== length) return flawed(offset, "the file ends too early");
  return { ok: true, value: read.bytes };
}

function readSection(
  disk: TableReader,
  file: FileName,
  offset: number,
  size: number,
  seed: number,
): Checked<Section> {
  const bytes = readBytes(disk, file, offset, size);
  if (!bytes.ok) return bytes;
  const section = unseal(bytes.value, seed, offset, disk.xxh32);
  return section.ok ? { ok: true, value: section } : flawed(offset, section.detail);
}

const NO_FILTER: Checked<Section> = { ok: true, value: { bytes: new Uint8Array(0), size: 0 } };
