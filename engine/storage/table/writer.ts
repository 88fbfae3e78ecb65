/**
 * Builds a table from entries in ascending order: data blocks first, then the filter, index,
 * properties and footer. It does no I/O; the caller takes the bytes and appends them to the file.
 *
 * The formats are in `block.ts`, `filter.ts`, `index-block.ts`, `properties.ts`, `seal.ts` and
 * `footer.ts`.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES, EMPTY_KEY, keyFromRange } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { type Crc32, crc32 } from "../../base/checksum.ts";
import type { KeyRange } from "../../base/range.ts";
import type { ColumnFamily } from "../types.ts";
import { filterKeyBytes } from "./filter-key.ts";
import { BlockBuilder } from "./block.ts";
import type { BlockEntries } from "./block-entries.ts";
import { BlockBuffers, BlockWriter } from "./block-writer.ts";
import { EntryBytes, KeyBytes, NO_VALUE, orderAt, sharedBytes } from "./entry-bytes.ts";
import { FilterBuilder } from "./filter.ts";
import { FOOTER_BYTES, encodeFooter, tableSeed } from "./footer.ts";
import { IndexBuilder } from "./index-block.ts";
import { encodeDirectory, encodePartition } from "./partitions.ts";
import { encodeProperties } from "./properties.ts";
import { SEAL_BYTES } from "./seal.ts";
import type { Entry, TableMeta, TableOptions, ValueSummary } from "./types.ts";
import { BlockCompression } from "./compression.ts";
import { UncompressedBytes } from "../../base/sizes.ts";

/** Summarizes the values of one table. */
export interface Summarizer {
  /** Keys ascend. This one has `shared` bytes in common with the previous one. */
  add(entry: EntryBytes, shared: number): void;
  finish(): ValueSummary;
}

/** What successive writers share. One writer at a time may use it. */
export class WriterBuffers extends BlockBuffers {
  readonly builder: BlockBuilder;
  /**
   * Writers share the filter's builder, because it grows to a megabyte and would survive
   * young-generation GCs.
   */
  readonly filter: FilterBuilder | undefined;
  readonly entry: EntryBytes = new EntryBytes();

  constructor({ restartInterval, filterBits, blockBytes, compression }: TableOptions) {
    super();
    // The cache divides a block of zstd at its restart points (`block-parts.ts`).
    const groupBytes = compression === "zstd" ? blockBytes : undefined;
    this.builder = new BlockBuilder(restartInterval, groupBytes);
    this.filter = filterBits > 0 ? new FilterBuilder(filterBits) : undefined;
  }
}

export interface WriterResources {
  readonly buffers?: WriterBuffers;
  /** For tables that are sent to another store. Local reads rely on the checksums of blocks. */
  readonly crc32?: Crc32 | undefined;
  /** Without a summarizer the table gets no summary. */
  readonly summarizer?: Summarizer | undefined;
}

/** A finished table. */
export interface FinishedTable {
  /** The remaining bytes of the file, which `take` has not returned, in order. */
  readonly chunks: readonly Uint8Array[];
  readonly meta: TableMeta;
}

export class TableWriter {
  private readonly number: number;
  private readonly cf: ColumnFamily;
  private readonly compression: BlockCompression;
  private readonly block: BlockBuilder;
  private readonly partitionBlocks: number;
  /** The finished partitions, their total size, and the top-level index. */
  private readonly partitions: Uint8Array[] = [];
  private partitionBytes = 0;
  private top: IndexBuilder | undefined;
  /** Start key and offset of the current partition. */
  private first: { readonly start: Key; readonly offset: number } | undefined;
  private blocks = 0;
  private index: IndexBuilder = new IndexBuilder();
  private readonly filter: FilterBuilder | undefined;
  private readonly buffers: WriterBuffers;
  private readonly file: BlockWriter;
  private readonly summarizer: Summarizer | undefined;
  private readonly rangeTombstones: KeyRange[] = [];
  private entries = 0;
  private tombstones = 0;
  private smallest: Key = EMPTY_KEY;
  private readonly last: KeyBytes = new KeyBytes();
  /** Start key of the current block; undefined before its first entry. */
  private start: Key | undefined;
  private isFinished = false;
  private readonly crc32: Crc32 | undefined;
  /** The CRC-32 of the chunks that were taken; 0 without `crc32`. */
  private crc = 0;

  constructor(
    number: number,
    cf: ColumnFamily,
    options: TableOptions,
    resources: WriterResources = { crc32 },
  ) {
    const { buffers = new WriterBuffers(options), summarizer } = resources;
    assert(options.blockBytes > 0, "a block has room");
    this.number = number;
    this.cf = cf;
    this.partitionBlocks = options.partitionBlocks ?? Number.POSITIVE_INFINITY;
    assert(this.partitionBlocks > 0, "a partition has blocks");
    this.buffers = buffers;
    this.block = buffers.builder;
    this.filter = buffers.filter;
    this.summarizer = summarizer;
    this.compression = new BlockCompression(options, summarizer !== undefined);
    this.file = new BlockWriter(tableSeed(number), this.compression, buffers);
    this.crc32 = resources.crc32;
  }

  /** Approximate size without compression, if the table were finished now. */
  get size(): number {
    const rest = this.block.size + (this.filter?.size ?? 0) + this.index.size + this.partitionBytes;
    return this.file.end + this.file.saved + rest + 4 * SEAL_BYTES + FOOTER_BYTES;
  }

  /** The full size of the next block. */
  get blockBytes(): number {
    return this.compression.blockBytes;
  }

  get isBetweenBlocks(): boolean {
    return this.start === undefined;
  }

  /** Keys must ascend. Borrows `entry`. */
  add(key: Key, entry: Entry): void {
    this.addBytes(this.buffers.entry.set(key, entry));
  }

  addBytes(entry: EntryBytes): void {
    this.block.add(entry, this.count(entry));
    if (this.compression.isFull(this.block.size, this.block.count)) this.finishBlock();
  }

  /**
   * Adds all entries of an unchanged block of another table. Its bytes are copied, unless it takes
   * in a small block that is being built.
   */
  addBlock(entries: BlockEntries): void {
    const { block, blockBytes } = this;
    const { bytes, valuesEnd: size } = entries.block!;
    const joins = !block.isEmpty && block.size < blockBytes / 2 && size < 1.5 * blockBytes;
    if (!joins && !block.isEmpty) this.finishBlock();
    for (let i = 0; i < entries.count; i++) {
      entries.moveTo(i);
      const shared = this.count(entries);
      if (joins) block.add(entries, shared);
    }
    if (joins) this.finishBlock();
    else this.indexBlock(this.file.copy(entries.sealed, bytes.subarray(0, size)));
  }

  /** Notes the next entry, and returns what its key has in common with the previous one. */
  private count(entry: EntryBytes): number {
    const { last } = this;
    const { keyStart } = entry;
    const shared = sharedBytes(last, entry);
    assert(!this.isFinished, "nothing is added to a finished table");
    if (this.entries === 0) {
      this.smallest = this.start = entry.key;
    } else {
      assert(orderAt(last, entry, shared) < 0, "the keys of a table ascend");
      this.start ??= keyFromRange(entry.keys, keyStart, keyStart + shared + 1);
      if (this.blocks >= this.partitionBlocks) this.finishPartition();
    }
    this.filter?.add(entry, filterKeyBytes(this.cf, entry.keyEnd - keyStart));
    this.summarizer?.add(entry, shared);
    last.copyKey(entry, shared);
    this.entries += 1;
    if (entry.valueEnd === NO_VALUE) this.tombstones += 1;
    return shared;
  }

  /** Ranges must ascend and be disjoint. */
  addRangeTombstone(range: KeyRange): void {
    assert(!this.isFinished, "nothing is added to a finished table");
    const last = this.rangeTombstones.at(-1);
    const isAbove = last === undefined || (last.end !== EMPTY_KEY && last.end <= range.start);
    assert(isAbove, "the range tombstones of a table ascend and are disjoint");
    assert(range.end === EMPTY_KEY || range.start < range.end, "a range tombstone holds keys");
    this.rangeTombstones.push(range);
  }

  /** Finished chunks of the file that were not taken yet, to be appended in this order. */
  take(): readonly Uint8Array[] {
    const chunks = this.buffers.output.take();
    for (const chunk of chunks) this.crc = this.crc32?.(chunk, 0, chunk.length, this.crc) ?? 0;
    return chunks;
  }

  /** Finishes the table, which must not be empty. */
  finish(): FinishedTable {
    assert(!this.isFinished, "a table is finished once");
    assert(
      this.entries + this.rangeTombstones.length > 0,
      "a table holds an entry or a range tombstone",
    );
    this.isFinished = true;
    if (!this.block.isEmpty) this.finishBlock();
    const { file } = this;
    const bounds = this.bounds();
    const dataSize = file.end;
    if (this.top !== undefined) this.finishPartition();
    const sizes = this.partitions.map((partition) => file.add(partition));
    const partitionsSize = file.end - dataSize;
    const filter = this.top === undefined ? this.filter?.finish() : encodeDirectory(sizes);
    const filterSize = filter === undefined ? 0 : file.add(filter);
    const indexSize = file.add((this.top ?? this.index).finish());
    const { cf, entries, tombstones, rangeTombstones } = this;
    const properties = { cf, entries, tombstones, rangeTombstones, ...bounds };
    const propertiesSize = file.add(encodeProperties(properties));
    const { number } = this;
    const sections = { dataSize, filterSize, indexSize, propertiesSize, partitionsSize };
    file.addFooter(encodeFooter({ number, ...sections }, file.hasZstd));
    const { end: size, saved } = file;
    const { isCompressible, triesZstd } = this.compression;
    const values = this.summarizer?.finish();
    const summary = values && {
      summary: { ...values, dataSize: UncompressedBytes(size + saved), isCompressible },
    };
    const chunks = this.take();
    const meta = { number, size, ...properties, crc32: this.crc, ...summary };
    return { chunks, meta: triesZstd ? { ...meta, hasTriedZstd: true } : meta };
  }

  private finishPartition(): void {
    const { start, offset } = this.first!;
    (this.top ??= new IndexBuilder()).add(start, this.file.end - offset);
    const partition = encodePartition(this.filter?.finish() ?? EMPTY_BYTES, this.index.finish());
    this.partitions.push(partition);
    this.partitionBytes += partition.length + SEAL_BYTES;
    this.index = new IndexBuilder();
    this.blocks = 0;
  }

  private finishBlock(): void {
    this.indexBlock(this.file.finish(this.block));
  }

  /** A data block of `size` bytes has been appended. */
  private indexBlock(size: number): void {
    const start = this.start!;
    if (this.blocks++ === 0) this.first = { start, offset: this.file.end - size };
    this.index.add(start, size);
    this.start = undefined;
  }

  private bounds(): Pick<TableMeta, "smallest" | "largest" | "largestExclusive"> {
    const first = this.rangeTombstones[0];
    const last = this.rangeTombstones.at(-1);
    const lastKey = this.last.key;
    let { smallest } = this;
    if (first !== undefined && (this.entries === 0 || first.start < smallest))
      smallest = first.start;
    const endsInRangeTombstone =
      last !== undefined && (this.entries === 0 || last.end === EMPTY_KEY || last.end > lastKey);
    return endsInRangeTombstone
      ? { smallest, largest: last.end, largestExclusive: true }
      : { smallest, largest: lastKey, largestExclusive: false };
  }
}
