/**
 * Sequential reads of a table, as in a compaction. Many blocks are read at a time into one reused
 * buffer, and none is cached. With a new array per read, a compaction left tens of megabytes of
 * garbage.
 */
import type { Block } from "./block-reader.ts";
import { TableBlocks, type Tables } from "./blocks.ts";
import { EntryHead } from "./entry-head.ts";
import { openBlock, readBytes, sealedSize } from "./open-table.ts";
import type { Buffers } from "./seal.ts";
import type { OpenTable } from "./open-table.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { TableMeta } from "./types.ts";

/** Read-ahead size, unless a block is larger. */
const AHEAD_BYTES = 64 << 10;

/** A read-ahead buffer, reused from table to table. It grows on demand. */
export class ReadAhead implements Buffers {
  bytes: Uint8Array = EMPTY_BYTES;
  private decompressed: Uint8Array = EMPTY_BYTES;

  /** How much a cursor reads at once, unless a block is larger. */
  readonly readBytes: number;

  constructor(bytesAtOnce: number = AHEAD_BYTES) {
    this.readBytes = bytesAtOnce;
  }

  /** Whether the buffers have grown far beyond their usual size to hold a large value. */
  get isOversized(): boolean {
    return this.bytes.length + this.decompressed.length > 4 * AHEAD_BYTES;
  }

  /** The buffer for the current block, if that is compressed. */
  take(size: number): Uint8Array {
    if (this.decompressed.length < size) this.decompressed = new Uint8Array(size + (size >> 1));
    return this.decompressed;
  }

  /** Ensures a capacity of `size` bytes. */
  reserve(size: number): void {
    const { length } = this.bytes;
    if (length >= size) return;
    this.bytes = new Uint8Array(Math.max(size, Math.min(2 * length, AHEAD_BYTES)));
  }
}

const KEPT_BUFFERS = 4;

/** Buffers for short-lived cursors. */
export class ReadAheads {
  private readonly kept: ReadAhead[] = [];
  private lent = 0;

  lend(): ReadAhead {
    const { kept } = this;
    if (this.lent === KEPT_BUFFERS) return new ReadAhead();
    return (kept[this.lent++] ??= new ReadAhead());
  }

  /** No buffer is in use any more. */
  reclaim(): void {
    const { kept } = this;
    for (; this.lent > 0; this.lent--)
      if (kept[this.lent - 1]!.isOversized) kept[this.lent - 1] = new ReadAhead();
  }
}

/** Never overwrites what it has read, so blocks and their entries may be kept. */
export class KeptReadAhead extends ReadAhead {
  override take(size: number): Uint8Array {
    return new Uint8Array(size);
  }

  override reserve(size: number): void {
    this.bytes = new Uint8Array(size);
  }
}

/** A block and its entries are valid until the next block is requested. */
export class StreamedBlocks extends TableBlocks<Tables> {
  private readonly stream: BlockStream;

  constructor(tables: Tables, meta: TableMeta, ahead: ReadAhead) {
    super(tables, meta);
    this.stream = new BlockStream(tables, ahead);
  }

  override block(ordinal: number): Block | undefined {
    return this.stream.block(this.partition!, ordinal);
  }
}

/** Reads the blocks of one table through a `ReadAhead`. */
export class BlockStream {
  /** The last block as its file has it. */
  sealed: Uint8Array = EMPTY_BYTES;
  private readonly tables: Tables;
  private readonly head: EntryHead = new EntryHead();
  /** Holds [start, end) of the file. */
  private readonly ahead: ReadAhead;
  private start = 0;
  private end = 0;
  private readonly aheadBytes: number;

  constructor(tables: Tables, ahead: ReadAhead, aheadBytes: number = ahead.readBytes) {
    this.tables = tables;
    this.ahead = ahead;
    this.aheadBytes = aheadBytes;
  }

  block(table: OpenTable, ordinal: number): Block | undefined {
    const { index, file } = table;
    const ahead = this.readAhead(table, ordinal);
    // If the read-ahead failed, a read of this block alone may still succeed.
    const sealed =
      ahead === undefined
        ? readBytes(this.tables.disk, file, index.offsets[ordinal]!, sealedSize(index, ordinal))
        : ({ ok: true, value: ahead } as const);
    if (sealed.ok) this.sealed = sealed.value;
    const read = sealed.ok ? openBlock(table, ordinal, this.head, this.sealed, this.ahead) : sealed;
    if (read.ok) return read.value;
    this.tables.noteFlaw(table, ordinal, read.flaw);
    return undefined;
  }

  /** The on-disk bytes of the block; undefined if they could not be read. */
  private readAhead(table: OpenTable, ordinal: number): Uint8Array | undefined {
    const { ahead } = this;
    const { index } = table;
    const offset = index.offsets[ordinal]!;
    const size = sealedSize(index, ordinal);
    if (offset < this.start || offset + size > this.end) {
      const wanted = Math.min(
        Math.max(this.aheadBytes, size),
        index.offsets[index.count]! - offset,
      );
      ahead.reserve(wanted);
      const read = this.tables.disk.readInto(table.file, offset, wanted, ahead.bytes);
      this.start = offset;
      this.end = read.ok ? offset + read.length : offset;
      if (offset + size > this.end) return undefined;
    }
    return ahead.bytes.subarray(offset - this.start, offset - this.start + size);
  }
}
