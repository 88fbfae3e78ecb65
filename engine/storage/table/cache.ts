/**
 * The table and block cache: open tables (index and filter) and their data blocks, within one byte
 * limit. All table reads go through it, and it records the corruption that they find. What is
 * cached affects when a read completes, never its result.
 */
import { type Key, keyFromRange } from "../../base/bytes.ts";
import type { DiskReader } from "../disk.ts";
import { CachedBlocks, COPY_COST, PassedBlocks, ResidentBlocks } from "./cached-blocks.ts";
import { ScannedBlocks } from "./cached-blocks.ts";
import { partFor } from "./block-parts.ts";
import { filterKeyLength } from "./filter-key.ts";
import { CORRUPT } from "./block-reader.ts";
import type { Block } from "./block-reader.ts";
import { Copies } from "./copies.ts";
import { TableCursor } from "./cursor.ts";
import { DiskReads } from "./disk-reads.ts";
import { EntryHead } from "./entry-head.ts";
import { tableFile } from "./file.ts";
import { KeyHash, filterHas } from "./filter.ts";
import {
  OpenTable,
  PENDING,
  damageOf,
  partitionSize,
  readBlock,
  readPartition,
  readSectionsOf,
  sealedSize,
} from "./open-table.ts";
import type { RebuiltIndexes } from "./rebuilt-index.ts";
import type { Flaw } from "./open-table.ts";
import { Residents, SHARED_FROM } from "./residents.ts";
import { codecOf } from "./seal.ts";
import { type ReadAhead, ReadAheads, StreamedBlocks } from "./stream.ts";
import { TOMBSTONE } from "./types.ts";
import type { Entry, EntryCursor, TableDamage, TableMeta } from "./types.ts";

/** An asynchronous footer read fetches this much, usually enough to open the table. */
const TAIL_BYTES = 8 << 10;
/**
 * What `get` returns while its block is being read. It ends the lookup, so that no older table is
 * read needlessly. As a placeholder for a long value, it lets a scan go on to request the next one.
 */
const PENDING_VALUE = new Uint8Array(8);

const PENDING_READ = { type: "pending" } as const;

/** A value was computed from complete and intact data. */
export type ReadResult<T> =
  | { readonly type: "value"; readonly value: T }
  | { readonly type: "pending" }
  | { readonly type: "corrupt"; readonly damage: readonly TableDamage[] };

type Lookups = "get" | "ceiling" | "mayContain" | "table" | "partition" | "hash";
type Cursors = "cursor" | "cachedCursor" | "scanCursor" | "passCursor" | "stream";

/** What a reader may use during an attempt. */
export interface ReadView extends Readonly<Pick<TableCache, Lookups | Cursors | "disk">> {
  /** For a reader that keeps its progress when the attempt is pending. */
  readonly reads: Readonly<Pick<DiskReads, "hasMissed" | "advance">>;
}

export class TableCache {
  /** Block cache hits and misses. */
  hits = 0;
  misses = 0;
  rebuilt: RebuiltIndexes | undefined = undefined;
  /** The disk under the cache. Also used for uncached reads of whole files. */
  readonly disk: DiskReader;
  /** Access to that disk for readers that must not block. */
  readonly reads: DiskReads;
  /** Whether the last failed read of a table or block is merely pending. */
  isPending = false;
  /** Lends read-ahead buffers, which are valid until the running attempt ends. */
  readonly aheads: ReadAheads = new ReadAheads();
  readonly hash: KeyHash = new KeyHash();
  private readonly residents: Residents;
  private readonly head: EntryHead = new EntryHead();
  private readonly copies: Copies = new Copies();
  private damage: TableDamage[] = [];

  /** A cache that takes up to `capacityBytes` of memory. See `DiskReads` for `lastReadUs`. */
  constructor(disk: DiskReader, capacityBytes: number, lastReadUs?: () => number) {
    this.disk = this.reads = new DiskReads(disk, lastReadUs);
    this.residents = new Residents(capacityBytes);
  }

  get usedBytes(): number {
    return this.residents.weight;
  }

  /**
   * Runs `read` for the waiter `kind` and `id`, or with blocking reads if there is no `kind`. A
   * pending or corrupt block reads as absent, which `read` must tolerate: nothing that it throws is
   * caught. A reader that `continues` later keeps its read-ahead.
   */
  attempt<T>(
    kind: string | undefined,
    id: number,
    read: (view: ReadView) => T,
    continues: boolean = false,
  ): ReadResult<T> {
    const { reads } = this;
    if (this.damage.length > 0) this.damage = [];
    this.aheads.reclaim();
    reads.beginAttempt(kind, id);
    let value: T;
    let isComplete: boolean;
    try {
      value = read(this);
    } finally {
      isComplete = reads.endAttempt(continues);
    }
    if (this.damage.length === 0) return isComplete ? { type: "value", value } : PENDING_READ;
    if (kind !== undefined) reads.release(kind, id);
    return { type: "corrupt", damage: this.takeDamage() };
  }

  /**
   * The table's entry for `key`, which the caller may keep. Ignores range tombstones. Also
   * undefined if the block is corrupt or unreadable, which is recorded for `takeDamage`.
   */
  get(meta: TableMeta, key: Key): Entry | undefined {
    const whole = this.table(meta);
    const table = whole && this.partition(whole, whole.partitionOf(key));
    if (table === undefined || !this.passes(table, key, filterKeyLength(meta.cf, key))) {
      return undefined;
    }
    const ordinal = table.index.find(key);
    if (ordinal < 0) return undefined;
    const block = this.block(table, ordinal, key);
    if (block === undefined) {
      if (!this.isPending) return undefined;
      return meta.cf === "default" ? PENDING_VALUE : TOMBSTONE;
    }
    const value = block.find(key, this.head);
    if (value >= 0) return this.entryAt(block, value);
    if (value === CORRUPT) this.noteDisorder(table, ordinal);
    return undefined;
  }

  /** As `get`, for the first entry from `key` on. Unlike a cursor, it copies no block. */
  ceiling(meta: TableMeta, key: Key): readonly [Key, Entry] | undefined {
    const whole = this.table(meta);
    if (whole === undefined) return undefined;
    const { head } = this;
    for (let section = whole.partitionOf(key); section < whole.partitionCount; section++) {
      const table = this.partition(whole, section);
      if (table === undefined) return undefined;
      for (let at = Math.max(table.index.find(key), 0); at < table.index.count; at++) {
        const block = this.block(table, at, key);
        if (block === undefined) return undefined;
        const value = block.ceiling(key, head);
        if (value >= 0) {
          const own = keyFromRange(
            block.bytes,
            head.keyStart + head.matched - head.shared,
            head.keyEnd,
          );
          return [(key.slice(0, head.matched) + own) as Key, this.entryAt(block, value)];
        }
        if (value !== CORRUPT) continue;
        this.noteDisorder(table, at);
        return undefined;
      }
    }
    return undefined;
  }

  /** The entry that `head` is at, whose value starts at `value`. */
  private entryAt(block: Block, value: number): Entry {
    const { isTombstone, valueSize } = this.head;
    if (isTombstone) return TOMBSTONE;
    return this.isShared(block, this.isNearlyFull ? 1 : COPY_COST)
      ? block.view(value, valueSize)
      : this.copies.of(block.bytes, value, value + valueSize);
  }

  /** An unpositioned cursor. The caller may keep its entries. */
  cursor(meta: TableMeta): EntryCursor {
    return new TableCursor(new CachedBlocks(this, meta));
  }

  /** As `cursor`, but it reads nothing: it becomes invalid at a block that is not cached. */
  cachedCursor(meta: TableMeta): EntryCursor | undefined {
    const table = this.residents.tables.get(meta.number);
    return table && new TableCursor(new ResidentBlocks(this, table));
  }

  /** As `cursor`, for scans that may be longer than the cache is large. */
  scanCursor(meta: TableMeta): EntryCursor {
    return new TableCursor(new ScannedBlocks(this, meta));
  }

  /**
   * A cursor for one ascending pass, which leaves the cache to other readers. An entry is valid
   * until the cursor moves, and the cursor until its attempt ends.
   */
  passCursor(meta: TableMeta): EntryCursor {
    return new TableCursor(new PassedBlocks(this, meta));
  }

  get isNearlyFull(): boolean {
    return this.residents.isNearlyFull;
  }

  /**
   * A cursor for one pass over the table. Its blocks are not cached, and an entry is valid only
   * until the cursor moves. Only one cursor at a time may use `ahead`.
   */
  stream(meta: TableMeta, ahead: ReadAhead): EntryCursor {
    return new TableCursor(new StreamedBlocks(this, meta, ahead));
  }

  /** False if the table certainly has no key with this filter key. */
  mayContain(meta: TableMeta, filterKey: Key): boolean {
    const whole = this.table(meta);
    if (whole === undefined) return false;
    const section = whole.partitionOf(filterKey);
    // The versions of a key may begin in the next partition.
    if (section + 1 < whole.partitionCount && whole.index.startsWith(section + 1, filterKey))
      return true;
    const table = this.partition(whole, section);
    return table !== undefined && this.passes(table, filterKey, filterKey.length);
  }

  /** Evicts a table whose file has been deleted, or is about to be. */
  forget(number: number): void {
    const table = this.residents.tables.get(number);
    if (table !== undefined) this.residents.drop(table);
  }

  /** Evicts all tables and blocks. */
  clear(): void {
    for (const table of this.residents.tables.values()) this.residents.drop(table);
  }

  /** For jobs and tools, which read outside attempts: the corruption found since the last call. */
  takeDamage(): readonly TableDamage[] {
    const { damage } = this;
    this.damage = [];
    return damage;
  }

  /** Returns the table, opening it if necessary. Undefined on a failure, which is recorded. */
  table(meta: TableMeta): OpenTable | undefined {
    const known = this.residents.tables.get(meta.number);
    if (known !== undefined) return known.touch();
    this.reads.expect(tableFile(meta.number), Math.max(0, meta.size - TAIL_BYTES), meta.size);
    const sections = (this.rebuilt?.sections ?? readSectionsOf)(this.disk, meta);
    if (!sections.ok) {
      this.isPending = sections.flaw === PENDING;
      if (!this.isPending) this.note(damageOf(meta, sections.flaw));
      return undefined;
    }
    const table = new OpenTable(meta, sections.value);
    this.residents.addTable(table);
    return table;
  }

  /** As `table`, for a partition of it. */
  partition(table: OpenTable, ordinal: number): OpenTable | undefined {
    const known = table.directory === undefined ? table : table.partitions[ordinal];
    if (known !== undefined) return known.touch();
    const { spares } = this.residents;
    const room = spares.take(partitionSize(table, ordinal));
    const read = (this.rebuilt?.partition ?? readPartition)(this.disk, table, ordinal, room);
    spares.give(room);
    if (!read.ok) {
      this.noteFlaw(table, ordinal, read.flaw);
      return undefined;
    }
    this.residents.addTable(read.value);
    return read.value;
  }

  /**
   * A block of a partition, valid until the next block is requested from the cache. Undefined on a
   * failure, which is recorded. For a lookup of `key`, a part of the block may stand for it.
   */
  block(table: OpenTable, ordinal: number, key?: Key): Block | undefined {
    let known = table.blocks[ordinal];
    if (key !== undefined && table.parts !== undefined)
      known ??= partFor(table.parts, ordinal, key);
    if (known === undefined) return this.load(table, ordinal, key);
    this.hits += 1;
    known.chances = 1;
    if (known.onlyKey !== undefined && known.onlyKey !== key) known.onlyKey = undefined;
    return known;
  }

  private load(table: OpenTable, ordinal: number, key: Key | undefined): Block | undefined {
    const { residents } = this;
    const { spares } = residents;
    residents.endProbation();
    const size = sealedSize(table.index, ordinal);
    const room = residents.roomFor(size);
    const read = readBlock(this.disk, table, ordinal, this.head, room, spares);
    if (read.ok || read.flaw !== PENDING) this.misses += 1;
    if (!read.ok) {
      spares.give(room);
      this.noteFlaw(table, ordinal, read.flaw);
      return undefined;
    }
    const block = read.value;
    const isLarge = block.groups > 1 && codecOf(room, size) === "zstd";
    // A compressed block was decompressed into another buffer, so `room` is free.
    if (block.bytes !== room) spares.give(room);
    residents.addBlock(table, table.blocks, block);
    if (isLarge && key !== undefined) residents.putOnProbation(table, block, key);
    return block;
  }

  /** As `block`, but the result stays valid. */
  copied(table: OpenTable, ordinal: number): Block | undefined {
    const block = this.block(table, ordinal);
    return block === undefined || this.isShared(block, COPY_COST)
      ? block
      : block.copied(this.copies);
  }

  /**
   * Whether readers may get views of the block. A hot block will stay cached, so copying from it
   * would cost more than leaving its buffer to the garbage collector after its eviction.
   */
  private isShared(block: Block, cost: number): boolean {
    if (block.copies >= SHARED_FROM) return true;
    block.copies += cost;
    return false;
  }

  /** Records a failed read of a block or partition. A pending read only sets `isPending`. */
  noteFlaw(table: OpenTable, ordinal: number, flaw: Flaw): void {
    this.isPending = flaw === PENDING;
    if (!this.isPending) this.note(table.damageAt(ordinal, flaw));
  }

  /** Records a block that passed its checksum but whose entries are out of order. */
  noteDisorder(table: OpenTable, ordinal: number): void {
    const offset = table.index.offsets[ordinal]!;
    const detail = "the entries of the block are out of order";
    this.noteFlaw(table, ordinal, { offset, reason: "corrupt", detail });
  }

  private passes(table: OpenTable, key: Key, length: number): boolean {
    const { filter } = table;
    if (filter === undefined) return true;
    this.hash.of(key, length);
    return filterHas(filter, table.filterSize, this.hash);
  }

  /** Records each corrupt offset of a table once. */
  private note(damage: TableDamage): void {
    const isKnown = this.damage.some(
      ({ table, offset }) => table === damage.table && offset === damage.offset,
    );
    if (!isKnown) this.damage.push(damage);
  }
}
