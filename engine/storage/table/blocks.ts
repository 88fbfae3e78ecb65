/** The partitions of one table as a cursor moves through them. Subclasses supply the blocks. */
import type { Key } from "../../base/bytes.ts";
import type { DiskReader } from "../disk.ts";
import type { Block } from "./block-reader.ts";
import type { BlockSource } from "./cursor.ts";
import type { TableIndex } from "./index-block.ts";
import type { Flaw, OpenTable } from "./open-table.ts";
import type { TableMeta } from "./types.ts";

/** Opens tables and partitions, and records the corruption that a cursor finds. */
export interface Tables {
  readonly disk: DiskReader;
  readonly isPending: boolean;
  table(meta: TableMeta): OpenTable | undefined;
  partition(table: OpenTable, ordinal: number): OpenTable | undefined;
  noteFlaw(table: OpenTable, ordinal: number, flaw: Flaw): void;
  noteDisorder(table: OpenTable, ordinal: number): void;
}

export abstract class TableBlocks<T extends Tables> implements BlockSource {
  protected readonly tables: T;
  /** The cursor's current partition. */
  protected partition: OpenTable | undefined;
  private readonly meta: TableMeta;
  private table: OpenTable | undefined;
  private at = -1;
  private isAtEnd = false;

  constructor(tables: T, meta: TableMeta) {
    this.tables = tables;
    this.meta = meta;
  }

  abstract block(ordinal: number): Block | undefined;

  get isPending(): boolean {
    return !this.isAtEnd && this.tables.isPending;
  }

  index(key: Key | undefined): TableIndex | undefined {
    this.isAtEnd = false;
    const table = (this.table ??= this.tables.table(this.meta));
    if (table === undefined) return undefined;
    return this.enter(key === undefined ? table.partitionCount - 1 : table.partitionOf(key));
  }

  neighbour(step: 1 | -1): TableIndex | undefined {
    const next = this.at + step;
    this.isAtEnd = next < 0 || next === this.table!.partitionCount;
    return this.isAtEnd ? undefined : this.enter(next);
  }

  corrupt(ordinal: number): void {
    this.tables.noteDisorder(this.partition!, ordinal);
  }

  private enter(at: number): TableIndex | undefined {
    if (at !== this.at || this.partition === undefined)
      this.partition = this.tables.partition(this.table!, at);
    this.at = at;
    return this.partition?.index;
  }
}
