/** The block sources of cursors that read through the cache. */
import type { Key } from "../../base/bytes.ts";
import { Block } from "./block-reader.ts";
import { TableBlocks } from "./blocks.ts";
import type { TableCache } from "./cache.ts";
import type { BlockSource } from "./cursor.ts";
import type { TableIndex } from "./index-block.ts";
import type { OpenTable } from "./open-table.ts";
import { SHARED_FROM } from "./residents.ts";
import { BlockStream, KeptReadAhead, type ReadAhead } from "./stream.ts";

/** What a copy costs. One of a single value from a full cache costs 1. */
export const COPY_COST = 16;
/** After this many consecutive blocks, a scan no longer evicts others from the cache. */
const LONG_SCAN_BLOCKS = 16;
/** What a pass has read ahead is lost at the end of its slice. */
const PASS_AHEAD_BYTES = 32 << 10;

/** Supplies a cursor with one table's blocks from the cache. */
export class CachedBlocks extends TableBlocks<TableCache> {
  override block(ordinal: number): Block | undefined {
    return this.tables.copied(this.used(), ordinal);
  }

  protected used(): OpenTable {
    this.partition!.parent?.touch();
    return this.partition!.touch();
  }
}

/** Supplies only the partitions and blocks that are in the cache already. */
export class ResidentBlocks implements BlockSource {
  private readonly tables: TableCache;
  private readonly table: OpenTable;
  private partition: OpenTable | undefined;

  constructor(tables: TableCache, table: OpenTable) {
    this.tables = tables;
    this.table = table;
  }

  index(key: Key | undefined): TableIndex | undefined {
    const { table } = this;
    const at = key === undefined ? table.partitionCount - 1 : table.partitionOf(key);
    this.partition = table.directory === undefined ? table : table.partitions[at];
    return this.partition?.index;
  }

  neighbour(step: 1 | -1): TableIndex | undefined {
    this.partition = this.table.partitions[this.partition!.ordinal + step];
    return this.partition?.index;
  }

  block(ordinal: number): Block | undefined {
    const partition = this.partition!;
    // The eviction of a partition leaves its list of blocks empty.
    if (partition.blocks[ordinal] === undefined) return undefined;
    this.table.touch();
    return this.tables.copied(partition.touch(), ordinal);
  }

  corrupt(ordinal: number): void {
    this.tables.noteDisorder(this.partition!, ordinal);
  }
}

/** A long ascending scan uses cached blocks without copies, and reads ahead past a full cache. */
export class ScannedBlocks extends CachedBlocks {
  private stream: BlockStream | undefined;
  private expected = 0;
  private consecutive = 0;

  override block(ordinal: number): Block | undefined {
    const { tables } = this;
    const partition = this.used();
    this.consecutive = ordinal === this.expected ? this.consecutive + 1 : 0;
    this.expected = (ordinal + 1) % partition.index.count;
    if (this.consecutive < LONG_SCAN_BLOCKS) return tables.copied(partition, ordinal);
    if (partition.blocks[ordinal] !== undefined || !tables.isNearlyFull) {
      const block = tables.block(partition, ordinal);
      if (block !== undefined) block.copies = SHARED_FROM;
      return block;
    }
    tables.misses += 1;
    return (this.stream ??= new BlockStream(tables, new KeptReadAhead())).block(partition, ordinal);
  }
}

/**
 * One ascending pass. Only the block that a seek reaches enters the cache. The others go through
 * one buffer, so each is valid until the next is requested.
 */
export class PassedBlocks extends CachedBlocks {
  private ahead: ReadAhead | undefined;
  private stream: BlockStream | undefined;
  private expected = -1;

  override block(ordinal: number): Block | undefined {
    const { tables } = this;
    const partition = this.used();
    const isNext = ordinal === this.expected;
    this.expected = (ordinal + 1) % partition.index.count;
    if (!isNext) return tables.copied(partition, ordinal);
    const ahead = (this.ahead ??= tables.aheads.lend());
    const cached = partition.blocks[ordinal];
    if (cached !== undefined) {
      const { table, valuesEnd, groups } = cached;
      const bytes = ahead.take(cached.bytes.length);
      bytes.set(cached.bytes);
      tables.hits += 1;
      return new Block(table, ordinal, bytes, valuesEnd, groups);
    }
    tables.misses += 1;
    // Reads that do not block have a read-ahead of their own.
    const aheadBytes = tables.reads.latency.isSlow ? 0 : PASS_AHEAD_BYTES;
    return (this.stream ??= new BlockStream(tables, ahead, aheadBytes)).block(partition, ordinal);
  }
}
