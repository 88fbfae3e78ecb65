/** Cursors over one source: a memtable, or a sorted run of tables. */
import { assert } from "../../../base/assert.ts";
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import * as tree from "../../../base/tree.ts";
import type { Tree } from "../../../base/tree.ts";
import { EntryBytes } from "../../table/entry-bytes.ts";
import { type Entry, type EntryCursor, type Sink, TOMBSTONE } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import type { Bounds } from "../../view.ts";
import { entryAt, passEntry, pointTo } from "../memtable/arena.ts";
import type { Arena, Slot } from "../memtable/arena.ts";
import { keepsKeys } from "../memtable/memtable.ts";
import { NO_RANGE_TOMBSTONES } from "../range-tombstones.ts";
import { firstFrom, firstReaching } from "../run.ts";
import type { Run } from "../run.ts";
import type { TableReader } from "../memtable/stack.ts";
import type { Memtable } from "../types.ts";

/** `EntryCursor.drain` for any cursor. */
export function drainCursor(cursor: EntryCursor, sink: Sink, bound: Key): void {
  if (cursor.drain !== undefined) return cursor.drain(sink, bound);
  sink.acceptEntry(cursor.key, cursor.entry);
  cursor.next();
}

/** A cursor over one column family of a memtable. It starts unpositioned. */
export class MemtableEntries implements EntryCursor {
  private readonly entries: Tree<Slot>;
  private readonly arena: Arena;
  private cursor: tree.Cursor<Slot> | undefined;

  constructor({ entries, arena }: Memtable, cf: ColumnFamily) {
    this.entries = entries[cf];
    this.arena = arena;
  }

  get valid(): boolean {
    return this.cursor?.valid === true;
  }

  get key(): Key {
    return this.cursor!.key;
  }

  get entry(): Entry {
    return entryAt(this.arena, this.cursor!.value);
  }

  seek(key: Key): void {
    this.cursor = tree.seek(this.entries, key);
  }

  seekBefore(key: Key): void {
    this.cursor = tree.seekBefore(this.entries, key);
  }

  next(): void {
    this.cursor!.next();
  }

  previous(): void {
    this.cursor!.previous();
  }

  drain(sink: Sink, bound: Key): void {
    const cursor = this.cursor!;
    let wantsMore: boolean;
    do {
      sink.setKey(cursor.key);
      wantsMore = passEntry(this.arena, cursor.value, sink);
      cursor.next();
    } while (wantsMore && cursor.valid && (bound.length === 0 || cursor.key < bound));
  }
}

/** One pass over a column family of a memtable, with entries that point into its arena. */
export class MemtableBytes {
  private readonly cursor: tree.Cursor<Slot>;
  private readonly arena: Arena;
  /** For entries whose key is in the arena, if there are such, and for the others. */
  private readonly inArena: EntryBytes | undefined;
  private readonly copied: EntryBytes = new EntryBytes();

  constructor(memtable: Memtable, cf: ColumnFamily) {
    this.cursor = tree.first(memtable.entries[cf]);
    this.arena = memtable.arena;
    this.inArena = keepsKeys(memtable, cf) ? new EntryBytes() : undefined;
  }

  /** The next entry, valid until the next call; undefined at the end. */
  next(): EntryBytes | undefined {
    const { cursor, arena, inArena, copied } = this;
    if (!cursor.valid) return undefined;
    const slot = cursor.value;
    const entry =
      slot === TOMBSTONE
        ? copied.set(cursor.key, TOMBSTONE)
        : (inArena ?? copied.setKey(cursor.key));
    if (slot !== TOMBSTONE) pointTo(arena, slot, entry, inArena !== undefined);
    cursor.next();
    return entry;
  }
}

/**
 * A cursor over the tables of a run that overlap `bounds`. It opens one table at a time, and skips
 * those whose Bloom filter excludes the filter key.
 */
export class RunEntries implements EntryCursor {
  private readonly run: Run;
  private readonly tables: TableReader;
  private readonly filterKey: Key | undefined;
  /** The tables in bounds have the indexes [from, to). */
  private readonly from: number;
  private readonly to: number;
  /** The index of the table that `open` reads. */
  private at = -1;
  private open: EntryCursor | undefined;
  /** `open`, while it is valid. */
  private here: EntryCursor | undefined;

  constructor(run: Run, tables: TableReader, bounds: Bounds) {
    this.run = run;
    this.tables = tables;
    this.filterKey = bounds.filterKey;
    this.from = firstReaching(run, bounds.lower);
    this.to = bounds.upper === EMPTY_KEY ? run.length : firstFrom(run, bounds.upper, this.from);
  }

  /** Whether no table of the run overlaps the bounds. */
  get isEmpty(): boolean {
    return this.from >= this.to;
  }

  /** The range tombstones of these tables, ascending. */
  rangeTombstones(): readonly KeyRange[] {
    let rangeTombstones = NO_RANGE_TOMBSTONES;
    for (let i = this.from; i < this.to; i++) {
      const own = this.run[i]!.rangeTombstones;
      if (own.length > 0)
        rangeTombstones = rangeTombstones.length === 0 ? own : [...rangeTombstones, ...own];
    }
    return rangeTombstones;
  }

  get isPending(): boolean {
    return this.open?.isPending === true;
  }

  get valid(): boolean {
    return this.here !== undefined;
  }

  get key(): Key {
    return this.here!.key;
  }

  get entry(): Entry {
    return this.here!.entry;
  }

  seek(key: Key): void {
    this.enterForward(firstReaching(this.run, key, this.from, this.to), key);
  }

  seekBefore(key: Key): void {
    const { run, from, to } = this;
    this.enterBackward((key === EMPTY_KEY ? to : firstFrom(run, key, from, to)) - 1, key);
  }

  next(): void {
    const { here } = this;
    assert(here !== undefined, "only a valid cursor moves");
    here.next();
    if (!here.valid) this.enterForward(this.at + 1, EMPTY_KEY);
  }

  previous(): void {
    const { here } = this;
    assert(here !== undefined, "only a valid cursor moves");
    here.previous();
    if (!here.valid) this.enterBackward(this.at - 1, EMPTY_KEY);
  }

  drain(sink: Sink, bound: Key): void {
    const { here } = this;
    assert(here !== undefined, "only a valid cursor is drained");
    drainCursor(here, sink, bound);
    if (!here.valid) this.enterForward(this.at + 1, EMPTY_KEY);
  }

  /** Seeks the first entry >= `key` in table `index` or a later one. */
  private enterForward(index: number, key: Key): void {
    this.here = undefined;
    for (let i = index; i < this.to && !this.isPending; i++) {
      const cursor = this.opened(i);
      if (cursor === undefined) continue;
      cursor.seek(key);
      if (!cursor.valid) continue;
      this.here = cursor;
      return;
    }
  }

  /** Seeks the last entry < `key` in table `index` or an earlier one. */
  private enterBackward(index: number, key: Key): void {
    this.here = undefined;
    for (let i = index; i >= this.from && !this.isPending; i--) {
      const cursor = this.opened(i);
      if (cursor === undefined) continue;
      cursor.seekBefore(key);
      if (!cursor.valid) continue;
      this.here = cursor;
      return;
    }
  }

  /** A cursor over table `index`; undefined if its Bloom filter excludes the filter key. */
  private opened(index: number): EntryCursor | undefined {
    if (index === this.at) return this.open;
    assert(index >= this.from && index < this.to, "a cursor opens only tables within its bounds");
    const table = this.run[index]!;
    const wanted = this.filterKey === undefined || this.tables.mayContain(table, this.filterKey);
    this.at = index;
    this.open = wanted ? this.tables.cursor(table) : undefined;
    return this.open;
  }
}
