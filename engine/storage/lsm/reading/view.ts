/** The read view of a stack: its sources merged, without deleted keys. */
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES, EMPTY_KEY, inRange, type Key } from "../../../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../../base/range.ts";
import * as tree from "../../../base/tree.ts";
import { afterFilterKey } from "../../table/filter-key.ts";
import { type EntryCursor, type TableMeta, TOMBSTONE } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import {
  type Bounds,
  firstByCursor,
  type KvCursor,
  type KvVersion,
  type KvView,
} from "../../view.ts";
import { MANY_ENTRIES } from "../memtable/memtable.ts";
import {
  coverAll,
  NO_RANGE_TOMBSTONES,
  rangeTombstonesWithin,
  unite,
} from "../range-tombstones.ts";
import { MergeCursor, type MergeInput } from "./merge.ts";
import { OrderedLookups } from "./ordered-lookups.ts";
import { firstEntry, HIDDEN } from "./point.ts";
import { MemtableEntries, RunEntries } from "./source.ts";
import { lookUp, type TableReader } from "../memtable/stack.ts";
import type { Memtable, Stack } from "../types.ts";
import { LOOKUP_WORK, type ReadBudget } from "../../read-budget.ts";
import { BudgetedCursor } from "./budgeted-cursor.ts";

/** A view of `stack` that reads its tables through `tables`. */
export const stackView = (stack: Stack, tables: TableReader, budget?: ReadBudget): KvView =>
  new StackView(stack, tables, budget);

/** The entries of a family, tombstones included. The caller must stay within `bounds`. */
export const stackEntries = (
  stack: Stack,
  tables: TableReader,
  cf: ColumnFamily,
  bounds: Bounds,
): MergeCursor => new StackView(stack, tables, undefined).entries(cf, bounds);

class StackView implements KvView {
  private readonly stack: Stack;
  private readonly tables: TableReader;
  private readonly budget: ReadBudget | undefined;

  constructor(stack: Stack, tables: TableReader, budget: ReadBudget | undefined) {
    this.budget = budget;
    this.stack = stack;
    this.tables = tables;
  }

  get(cf: ColumnFamily, key: Key): Uint8Array | undefined {
    return this.charged(lookUp(this.stack, this.tables, cf, key));
  }

  inOrder(cf: ColumnFamily, reverse: boolean): (key: Key) => Uint8Array | undefined {
    const lookups = new OrderedLookups(this.stack, this.tables, cf, reverse);
    return (key) => this.charged(lookups.get(key));
  }

  private charged(value: Uint8Array | undefined): Uint8Array | undefined {
    if (this.budget !== undefined) this.budget.used += LOOKUP_WORK + (value?.length ?? 0);
    return value;
  }

  first(
    cf: ColumnFamily,
    prefix: Key,
    rest: Key,
    settles?: (value: Uint8Array) => boolean,
  ): KvVersion | undefined {
    const found = firstEntry(this.stack, this.tables, cf, prefix, rest, settles);
    if (this.budget !== undefined) this.budget.used += LOOKUP_WORK;
    if (found !== HIDDEN) return found;
    const bounds = { lower: prefix, upper: afterFilterKey(prefix), filterKey: prefix };
    return firstByCursor(this.cursor(cf, bounds), prefix, rest);
  }

  cursor(cf: ColumnFamily, bounds: Bounds): KvCursor {
    const inputs = this.inputs(cf, bounds);
    if (this.budget !== undefined) return new BudgetedCursor(inputs, cf, bounds, this.budget);
    return new ViewCursor(inputs, bounds);
  }

  entries(cf: ColumnFamily, bounds: Bounds): MergeCursor {
    const wanted = { start: bounds.lower, end: bounds.upper };
    return new MergeCursor(
      this.inputs(cf, bounds).map(({ cursor, hidden }) => ({
        cursor,
        hidden: hidden.filter((range) => !isEmptyRange(within(range, wanted))),
      })),
      this.budget,
    );
  }

  isKnownToHold(cf: ColumnFamily, { lower, upper }: Bounds): boolean {
    const entries = this.stack.memtable.entries[cf];
    const first = entries.size < MANY_ENTRIES ? undefined : tree.ceiling(entries, lower);
    return first !== undefined && first.value !== TOMBSTONE && inRange(first.key, lower, upper);
  }

  inputs(cf: ColumnFamily, bounds: Bounds): readonly MergeInput[] {
    const { memtable, layers, version } = this.stack;
    const sources = new Sources(cf, bounds, this.tables);
    sources.addMemtable(memtable);
    for (const layer of layers) {
      if (layer.type === "memtable") sources.addMemtable(layer.memtable);
      else sources.addTables(layer.tables.filter((table) => table.cf === cf));
    }
    version.levels[cf].forEach((run, level) => {
      if (level === 0) sources.addTables(run);
      else if (run.length > 0) sources.addRun(run);
    });
    return sources.inputs;
  }
}

/**
 * Collects the sources of one cursor, newest first; those without anything in bounds are left out.
 */
class Sources {
  readonly inputs: MergeInput[] = [];
  private readonly cf: ColumnFamily;
  private readonly bounds: Bounds;
  private readonly tables: TableReader;
  /** The union of the range tombstones of the sources so far. */
  private hidden: readonly KeyRange[] = NO_RANGE_TOMBSTONES;

  constructor(cf: ColumnFamily, bounds: Bounds, tables: TableReader) {
    this.cf = cf;
    this.bounds = bounds;
    this.tables = tables;
  }

  addMemtable(memtable: Memtable): void {
    const { cf } = this;
    const isEmpty = memtable.entries[cf].size === 0;
    const rangeTombstones = rangeTombstonesWithin(memtable.rangeTombstones[cf], this.bounds);
    this.add(isEmpty ? undefined : new MemtableEntries(memtable, cf), rangeTombstones);
  }

  /** Tables that may overlap, newest first. */
  addTables(tables: readonly TableMeta[]): void {
    for (const table of tables) this.addRun([table]);
  }

  addRun(run: readonly TableMeta[]): void {
    const { hidden, bounds } = this;
    // A table that a snapshot has replaced here may be unreadable, and is kept for other regions.
    if (hidden.length > 0 && coverAll(hidden, { start: bounds.lower, end: bounds.upper })) return;
    const entries = new RunEntries(run, this.tables, this.bounds);
    if (!entries.isEmpty) this.add(entries, entries.rangeTombstones());
  }

  private add(cursor: EntryCursor | undefined, rangeTombstones: readonly KeyRange[]): void {
    if (cursor !== undefined) this.inputs.push({ cursor, hidden: this.hidden });
    this.hidden = unite(this.hidden, rangeTombstones);
  }
}

/** A merging iterator that stays within bounds and skips tombstones. */
class ViewCursor implements KvCursor {
  valid = false;
  key: Key = EMPTY_KEY;
  value: Uint8Array = EMPTY_BYTES;
  private readonly merge: MergeCursor;
  private readonly lower: Key;
  private readonly upper: Key;

  constructor(inputs: readonly MergeInput[], { lower, upper }: Bounds) {
    this.merge = new MergeCursor(inputs);
    this.lower = lower;
    this.upper = upper;
  }

  seek(key: Key): void {
    this.merge.seek(key < this.lower ? this.lower : key);
    this.settleForward();
  }

  seekBefore(key: Key): void {
    const { upper } = this;
    const isInside = key !== EMPTY_KEY && (upper === EMPTY_KEY || key < upper);
    this.merge.seekBefore(isInside ? key : upper);
    this.settleBackward();
  }

  next(): void {
    assert(this.valid, "only a valid cursor moves");
    this.merge.next();
    this.settleForward();
  }

  previous(): void {
    assert(this.valid, "only a valid cursor moves");
    this.merge.previous();
    this.settleBackward();
  }

  private settleForward(): void {
    const { merge, upper } = this;
    for (; merge.valid; merge.next()) {
      const { key } = merge;
      if (upper !== EMPTY_KEY && key >= upper) break;
      const { entry } = merge;
      if (entry === TOMBSTONE) continue;
      this.moveTo(key, entry);
      return;
    }
    this.valid = false;
  }

  private settleBackward(): void {
    const { merge, lower } = this;
    for (; merge.valid; merge.previous()) {
      const { key } = merge;
      if (key < lower) break;
      const { entry } = merge;
      if (entry === TOMBSTONE) continue;
      this.moveTo(key, entry);
      return;
    }
    this.valid = false;
  }

  private moveTo(key: Key, value: Uint8Array): void {
    this.valid = true;
    this.key = key;
    this.value = value;
  }
}
