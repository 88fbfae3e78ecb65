/**
 * A table's blocks for somebody who goes through all of them once: many are read at a time, into
 * the same array again and again, and none is remembered. Left to the collector, what a merge has
 * read lay there by the ten megabytes.
 */
import type { Block } from "./block-reader.ts";
import { TableBlocks, type Tables } from "./blocks.ts";
import { EntryHead } from "./entry-head.ts";
import { openBlock, readBlock, sealedSize } from "./open-table.ts";
import type { OpenTable } from "./open-table.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { TableMeta } from "./types.ts";

/** Bytes that are asked for at once, unless a block is larger. */
const AHEAD_BYTES = 64 << 10;

/** Where a stream reads to; for one table after another. Small as long as they are. */
export class ReadAhead {
  bytes: Uint8Array = EMPTY_BYTES;

  /** Makes room for so many bytes. */
  reserve(size: number): void {
    const { length } = this.bytes;
    if (length >= size) return;
    this.bytes = new Uint8Array(Math.max(size, Math.min(2 * length, AHEAD_BYTES)));
  }
}

/** Never overwrites what it has read, so blocks and their entries may be kept. */
export class KeptReadAhead extends ReadAhead {
  override reserve(size: number): void {
    this.bytes = new Uint8Array(size);
  }
}

/** A block, and the entries that a cursor makes of it, are good until another one is asked for. */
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
  private readonly tables: Tables;
  private readonly head: EntryHead = new EntryHead();
  /** Holds [start, end) of the file. */
  private readonly ahead: ReadAhead;
  private start = 0;
  private end = 0;

  constructor(tables: Tables, ahead: ReadAhead) {
    this.tables = tables;
    this.ahead = ahead;
  }

  block(table: OpenTable, ordinal: number): Block | undefined {
    const sealed = this.sealed(table, ordinal);
    // Where many blocks could not be read at once, perhaps this one can.
    const read =
      sealed === undefined
        ? readBlock(this.tables.disk, table, ordinal, this.head)
        : openBlock(table, ordinal, this.head, sealed);
    if (read.ok) return read.value;
    this.tables.noteFlaw(table, ordinal, read.flaw);
    return undefined;
  }

  /** The bytes of the block as they lie in the file; undefined where they could not be read. */
  private sealed(table: OpenTable, ordinal: number): Uint8Array | undefined {
    const { ahead } = this;
    const { index } = table;
    const offset = index.offsets[ordinal]!;
    const size = sealedSize(index, ordinal);
    if (offset < this.start || offset + size > this.end) {
      const wanted = Math.min(Math.max(AHEAD_BYTES, size), index.offsets[index.count]! - offset);
      ahead.reserve(wanted);
      const read = this.tables.disk.readInto(table.file, offset, wanted, ahead.bytes);
      this.start = offset;
      this.end = read.ok ? offset + read.length : offset;
      if (offset + size > this.end) return undefined;
    }
    return ahead.bytes.subarray(offset - this.start, offset - this.start + size);
  }
}
