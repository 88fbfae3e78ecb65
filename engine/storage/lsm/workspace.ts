/**
 * The key-value state during one step. The step's changes share one memtable edit. Taking a
 * snapshot closes the edit, so that later changes do not affect the snapshot.
 */
import type { Key } from "../../base/bytes.ts";
import { unreachable } from "../../base/assert.ts";
import type { KeyRange } from "../../base/range.ts";
import { type Entry, TOMBSTONE, type TableDamage } from "../table/types.ts";
import type { ColumnFamily, KvOperation } from "../types.ts";
import type { KvView } from "../view.ts";
import { isExposed } from "./exposure.ts";
import { MemtableEdit } from "./memtable/memtable.ts";
import { findOlder, inMemtable, mayHold, type TableReader } from "./memtable/stack.ts";
import type { Memtable, Stack } from "./types.ts";
import { stackView } from "./reading/view.ts";

export class Workspace {
  private stack: Stack;
  private readonly tables: TableReader;
  /** The changes since the last snapshot, if there are any. */
  private edit: MemtableEdit | undefined;
  /** The cached view of `stack`. */
  private view: KvView | undefined;

  constructor(stack: Stack, tables: TableReader) {
    this.stack = stack;
    this.tables = tables;
  }

  /** A workspace of other sources, with the same tables. */
  withStack(stack: Stack): Workspace {
    return new Workspace(stack, this.tables);
  }

  get(cf: ColumnFamily, key: Key): Uint8Array | undefined {
    return this.getAbove(this.findBelow(this.tables, cf, key), cf, key);
  }

  /** The part of `get` that reads tables. The result stays valid while the memtable changes. */
  findBelow(tables: TableReader, cf: ColumnFamily, key: Key): Entry | undefined {
    const { stack } = this;
    return this.inMemtable(cf, key) === undefined ? findOlder(stack, tables, cf, key) : undefined;
  }

  /** The part of `get` that reads the memtable. `below` is the result of `findBelow`. */
  getAbove(below: Entry | undefined, cf: ColumnFamily, key: Key): Uint8Array | undefined {
    const entry = this.inMemtable(cf, key) ?? below;
    return entry === TOMBSTONE ? undefined : entry;
  }

  /** The number of locks and their tombstones in the memtable, as of the last snapshot. */
  get lockEntries(): number {
    return this.stack.memtable.entries.lock.size;
  }

  /** False if no source below the memtable has a value for `key`. Reads only filters. */
  mayBeOlder(tables: TableReader, cf: ColumnFamily, key: Key): boolean {
    return mayHold(this.stack, cf, key, tables);
  }

  /** Copies the value. A delete leaves no tombstone unless its key `mayBeOlder`. */
  perform(operation: KvOperation, mayBeOlder: boolean = true): void {
    const edit = (this.edit ??= new MemtableEdit(this.stack.memtable, this.stack));
    switch (operation.type) {
      case "put":
        return edit.put(operation.cf, operation.key, operation.value);
      case "delete":
        return edit.delete(operation.cf, operation.key, mayBeOlder);
      case "delete_range":
        return edit.deleteRange(operation.cf, operation.start, operation.end);
      default:
        unreachable(operation);
    }
  }

  /** A view of the current state. It is reused if nothing has changed since the last call. */
  snapshot(): KvView {
    this.close();
    return (this.view ??= stackView(this.stack, this.tables));
  }

  /** The current sources. Later changes do not affect them. */
  current(): Stack {
    this.close();
    return this.stack;
  }

  /** Whether reads can reach `subrange` of a corrupt range (`exposure.ts`). */
  isExposed(damage: TableDamage, subrange: KeyRange): boolean {
    this.close();
    return isExposed(this.stack, damage, subrange);
  }

  /** The memtable with all changes. More may follow. */
  done(): Memtable {
    this.close();
    return this.stack.memtable;
  }

  private inMemtable(cf: ColumnFamily, key: Key): Entry | undefined {
    const { edit, stack } = this;
    return edit === undefined ? inMemtable(stack.memtable, cf, key) : edit.get(cf, key);
  }

  private close(): void {
    if (this.edit === undefined) return;
    const { layers, version } = this.stack;
    this.stack = { memtable: this.edit.done(), layers, version };
    this.edit = undefined;
    this.view = undefined;
  }
}
