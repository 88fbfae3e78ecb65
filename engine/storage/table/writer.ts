/**
 * Builds a table from entries in ascending order: data blocks first, then the filter, index,
 * properties and footer. It does no I/O; the caller takes the bytes and appends them to the file.
 * They come in chunks of many blocks, since allocating an array per block costs more than filling
 * it.
 *
 * The formats are in `block.ts`, `filter.ts`, `index-block.ts`, `properties.ts`, `seal.ts` and
 * `footer.ts`.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES, EMPTY_KEY } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import type { KeyRange } from "../../base/range.ts";
import type { ColumnFamily } from "../types.ts";
import { filterKeyLength } from "./filter-key.ts";
import { BlockBuilder } from "./block.ts";
import { FilterBuilder } from "./filter.ts";
import { FOOTER_BYTES, encodeFooter, tableSeed } from "./footer.ts";
import { IndexBuilder, blockStart } from "./index-block.ts";
import { encodeDirectory, encodePartition } from "./partitions.ts";
import { encodeProperties } from "./properties.ts";
import { SEAL_BYTES, Sealer } from "./seal.ts";
import { TOMBSTONE } from "./types.ts";
import type { Entry, TableMeta, TableOptions } from "./types.ts";

/** Initial and maximum size of an output chunk. */
const FIRST_CHUNK = 4 << 10;
const CHUNK_BYTES = 64 << 10;

/** A filter builder that successive writers can share; undefined if filters are off. */
export const filterBuilder = ({ filterBits }: TableOptions): FilterBuilder | undefined =>
  filterBits > 0 ? new FilterBuilder(filterBits) : undefined;

/** A finished table. */
export interface FinishedTable {
  /** The remaining bytes of the file, which `take` has not returned, in order. */
  readonly parts: readonly Uint8Array[];
  readonly meta: TableMeta;
}

export class TableWriter {
  private readonly number: number;
  private readonly cf: ColumnFamily;
  private readonly blockBytes: number;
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
  /** Seals the data blocks. */
  private readonly sealer: Sealer;
  private readonly rangeTombstones: KeyRange[] = [];
  private parts: Uint8Array[] = [];
  /** The current output chunk. The bytes in [taken, filled) are not in `parts` yet. */
  private chunk: Uint8Array = EMPTY_BYTES;
  private taken = 0;
  private filled = 0;
  /** File offset after the last finished block. */
  private end = 0;
  /** CRC-32 of the bytes up to `end`; 0 unless `hasFileCrc`. */
  private crc = 0;
  private readonly hasFileCrc: boolean;
  private entries = 0;
  private tombstones = 0;
  private smallest: Key = EMPTY_KEY;
  private lastKey: Key = EMPTY_KEY;
  /** Start key of the current block. */
  private start: Key = EMPTY_KEY;
  private isFinished = false;

  /**
   * `filter` must be empty, and belongs to this writer until `finish`. `hasFileCrc` is for tables
   * that are sent to another store. The CRC-32 costs as much as a compaction's other work on the
   * bytes, and local reads rely on the block checksums.
   */
  constructor(
    number: number,
    cf: ColumnFamily,
    options: TableOptions,
    filter: FilterBuilder | undefined = filterBuilder(options),
    hasFileCrc: boolean = true,
  ) {
    assert(options.blockBytes > 0, "a block has room");
    this.number = number;
    this.cf = cf;
    this.blockBytes = options.blockBytes;
    this.partitionBlocks = options.partitionBlocks ?? Number.POSITIVE_INFINITY;
    assert(this.partitionBlocks > 0, "a partition has blocks");
    this.block = new BlockBuilder(options.restartInterval);
    this.filter = filter;
    this.hasFileCrc = hasFileCrc;
    this.sealer = new Sealer(tableSeed(number), options.compression);
  }

  /** Approximate file size if the table were finished now. */
  get size(): number {
    const rest = this.block.size + (this.filter?.size ?? 0) + this.index.size + this.partitionBytes;
    return this.end + rest + 4 * SEAL_BYTES + FOOTER_BYTES;
  }

  /** Keys must ascend. Borrows `entry`. */
  add(key: Key, entry: Entry): void {
    assert(!this.isFinished, "nothing is added to a finished table");
    if (this.entries === 0) {
      this.smallest = key;
      this.start = key;
    } else {
      assert(key > this.lastKey, "the keys of a table ascend");
      if (this.block.isEmpty) this.start = blockStart(this.lastKey, key);
      if (this.blocks >= this.partitionBlocks) this.finishPartition();
    }
    this.block.add(key, entry);
    this.filter?.add(key, filterKeyLength(this.cf, key));
    this.lastKey = key;
    this.entries += 1;
    if (entry === TOMBSTONE) this.tombstones += 1;
    if (this.block.size >= this.blockBytes) this.finishBlock();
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

  /** Finished parts of the file that were not taken yet, to be appended in this order. */
  take(): readonly Uint8Array[] {
    this.part();
    const { parts } = this;
    this.parts = [];
    return parts;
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
    const seed = tableSeed(this.number);
    const tail = new Sealer(seed, "none");
    const bounds = this.bounds();
    const dataSize = this.end;
    if (this.top !== undefined) this.finishPartition();
    const sizes = this.partitions.map((partition) => this.seal(tail, partition));
    const partitionsSize = this.end - dataSize;
    const filter = this.top === undefined ? this.filter?.finish() : encodeDirectory(sizes);
    const filterSize = filter === undefined ? 0 : this.seal(tail, filter);
    const indexSize = this.seal(tail, (this.top ?? this.index).finish());
    const { cf, entries, tombstones, rangeTombstones } = this;
    const properties = { cf, entries, tombstones, rangeTombstones, ...bounds };
    const propertiesSize = this.seal(tail, encodeProperties(properties));
    const { number } = this;
    this.append(
      encodeFooter({ number, dataSize, filterSize, indexSize, propertiesSize, partitionsSize }),
    );
    const meta = { number, size: this.end, ...properties, crc32: this.crc };
    return { parts: this.take(), meta };
  }

  private finishPartition(): void {
    const { start, offset } = this.first!;
    (this.top ??= new IndexBuilder()).add(start, this.end - offset);
    const partition = encodePartition(this.filter?.finish() ?? EMPTY_BYTES, this.index.finish());
    this.partitions.push(partition);
    this.partitionBytes += partition.length + SEAL_BYTES;
    this.index = new IndexBuilder();
    this.blocks = 0;
  }

  private finishBlock(): void {
    if (this.blocks++ === 0) this.first = { start: this.start, offset: this.end };
    this.index.add(this.start, this.seal(this.sealer, this.block.finish()));
  }

  /** Seals and appends a block. Returns its size on disk. */
  private seal(sealer: Sealer, block: Uint8Array): number {
    return this.append(sealer.seal(block, this.end));
  }

  /** Copies `bytes`, and gives their size. */
  private append(bytes: Uint8Array): number {
    const { length } = bytes;
    if (this.filled + length > this.chunk.length) this.makeRoom(length);
    this.chunk.set(bytes, this.filled);
    this.filled += length;
    this.end += length;
    if (this.hasFileCrc) this.crc = crc32(bytes, 0, length, this.crc);
    return length;
  }

  /** Grows the chunk, or starts a new one if it would exceed `CHUNK_BYTES`. */
  private makeRoom(length: number): void {
    const { chunk, filled } = this;
    const needed = filled + length;
    if (needed <= CHUNK_BYTES) {
      const doubled = Math.max(FIRST_CHUNK, needed, 2 * chunk.length);
      this.chunk = new Uint8Array(Math.min(doubled, CHUNK_BYTES));
      this.chunk.set(chunk.subarray(0, filled));
      return;
    }
    this.part();
    this.chunk = new Uint8Array(Math.max(CHUNK_BYTES, length));
    this.taken = 0;
    this.filled = 0;
  }

  /** Moves the chunk's untaken bytes to `parts`. */
  private part(): void {
    const { chunk, taken, filled } = this;
    if (filled > taken) this.parts.push(chunk.subarray(taken, filled));
    this.taken = filled;
  }

  private bounds(): Pick<TableMeta, "smallest" | "largest" | "largestExclusive"> {
    const first = this.rangeTombstones[0];
    const last = this.rangeTombstones.at(-1);
    let { smallest } = this;
    if (first !== undefined && (this.entries === 0 || first.start < smallest))
      smallest = first.start;
    const endsInRangeTombstone =
      last !== undefined &&
      (this.entries === 0 || last.end === EMPTY_KEY || last.end > this.lastKey);
    return endsInRangeTombstone
      ? { smallest, largest: last.end, largestExclusive: true }
      : { smallest, largest: this.lastKey, largestExclusive: false };
  }
}
