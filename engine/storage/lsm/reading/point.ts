/**
 * Prefix lookups: the first entry with a given prefix from a key on, such as the newest MVCC
 * version at or below a timestamp. They avoid the cost of building a merging iterator for one
 * result.
 */
import { EMPTY_KEY, hasPrefix, type Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import * as tree from "../../../base/tree.ts";
import type { Tree } from "../../../base/tree.ts";
import { TOMBSTONE } from "../../table/types.ts";
import type { Entry, TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import type { KvVersion } from "../../view.ts";
import { entryAt, keptRest } from "../memtable/arena.ts";
import type { Arena, Slot } from "../memtable/arena.ts";
import { NONE, UNSURE } from "../memtable/newest-index.ts";
import { isRangeDeleted, isRangeDeletedIn, rangeTombstoneAt } from "../range-tombstones.ts";
import { endsBefore, firstReaching } from "../run.ts";
import type { TableReader } from "../memtable/stack.ts";
import type { Memtable, Stack } from "../types.ts";

/** Result: a tombstone may hide entries of older sources, so the caller must use a cursor. */
export const HIDDEN = "hidden";

type Settles = (value: Uint8Array) => boolean;

/** Accumulates the best entry while the sources are searched, newest first. */
class Finder {
  /** The key of `entry` without the prefix. */
  rest: Key | undefined;
  entry: Entry | undefined;
  /** Whether a newer range tombstone covers a candidate, so that a later key may be the result. */
  isHidden = false;
  /** Whether the first entry found makes a search of older sources unnecessary. */
  isSettled = false;
  /** The range tombstones of the sources searched so far. They cover entries of older ones. */
  #trees: Tree<Key>[] | undefined;
  #lists: (readonly KeyRange[])[] | undefined;
  /** `prefix + lowest`, joined only when a tree or table has to be searched. */
  #from: Key | undefined;
  readonly #tables: TableReader;
  readonly #cf: ColumnFamily;
  readonly #prefix: Key;
  readonly #lowest: Key;
  readonly #settles: Settles | undefined;

  constructor(
    tables: TableReader,
    cf: ColumnFamily,
    prefix: Key,
    lowest: Key,
    settles: Settles | undefined,
  ) {
    this.#settles = settles;
    this.#tables = tables;
    this.#cf = cf;
    this.#prefix = prefix;
    this.#lowest = lowest;
  }

  memtable(memtable: Memtable): void {
    const { newest, generation, arena, rangeTombstones } = memtable;
    const { length } = this.#prefix;
    const isIndexed = this.#cf === "write" && newest.generation === generation;
    const slot = isIndexed ? newest.find(this.#prefix, length, this.#tables.hash) : UNSURE;
    const rest = slot > NONE ? keptRest(arena, slot, length) : undefined;
    if (rest !== undefined && rest >= this.#lowest) this.#met(arena, rest, slot);
    else if (slot !== NONE) this.#descend(memtable);
    if (rangeTombstones[this.#cf].size > 0) (this.#trees ??= []).push(rangeTombstones[this.#cf]);
  }

  /** Tables that may overlap, newest first. */
  tables(tables: readonly TableMeta[]): void {
    const prefix = this.#prefix;
    for (const table of tables) {
      const isBehind = table.smallest > prefix && !hasPrefix(table.smallest, prefix);
      if (table.cf === this.#cf && !isBehind && !endsBefore(table, prefix)) this.#table(table);
    }
  }

  /** Searches the tables of a sorted run that may have the prefix, usually one. */
  run(run: readonly TableMeta[]): void {
    const from = this.#start();
    for (let at = firstReaching(run, from); at < run.length; at++) {
      const table = run[at]!;
      if (table.smallest > from && !hasPrefix(table.smallest, this.#prefix)) return;
      this.#table(table);
    }
  }

  #start(): Key {
    return (this.#from ??= (this.#prefix + this.#lowest) as Key);
  }

  #descend({ entries, arena }: Memtable): void {
    const found = tree.ceiling(entries[this.#cf], this.#start());
    if (found === undefined || !hasPrefix(found.key, this.#prefix)) return;
    this.#met(arena, found.key.slice(this.#prefix.length) as Key, found.value);
  }

  /** Considers an entry of a memtable. */
  #met(arena: Arena, rest: Key, slot: Slot): void {
    if (!this.#isBetter(rest)) return;
    const entry = entryAt(arena, slot);
    this.isSettled = this.#endsSearch(entry);
    this.rest = rest;
    this.entry = entry;
  }

  #table(table: TableMeta): void {
    if (this.#lists !== undefined && this.#isDeleted(this.#lists)) return;
    if (this.#tables.mayContain(table, this.#prefix)) {
      const found = this.#tables.ceiling(table, this.#start());
      if (found !== undefined && hasPrefix(found[0], this.#prefix)) {
        const rest = found[0].slice(this.#prefix.length) as Key;
        if (this.#isBetter(rest)) {
          this.rest = rest;
          this.entry = found[1];
        }
      }
    }
    if (table.rangeTombstones.length > 0) (this.#lists ??= []).push(table.rangeTombstones);
  }

  /** Whether one range tombstone covers the whole prefix. Older tables may be unreadable there. */
  #isDeleted(lists: readonly (readonly KeyRange[])[]): boolean {
    const prefix = this.#prefix;
    return lists.some((rangeTombstones) => {
      const end = rangeTombstoneAt(rangeTombstones, prefix)?.end;
      return end !== undefined && (end === EMPTY_KEY || (end > prefix && !hasPrefix(end, prefix)));
    });
  }

  /** Only the first entry found can end the search, because newer sources count as well. */
  #endsSearch(entry: Entry): boolean {
    if (this.rest !== undefined || this.isHidden || entry === TOMBSTONE) return false;
    return this.#settles?.(entry) === true;
  }

  /** If two keys are equal, the one that was found first is the newer. */
  #isBetter(rest: Key): boolean {
    if (this.rest !== undefined && rest >= this.rest) return false;
    if (this.#trees !== undefined || this.#lists !== undefined) {
      const key = (this.#prefix + rest) as Key;
      this.isHidden ||=
        this.#trees?.some((rangeTombstones) => isRangeDeleted(rangeTombstones, key)) === true ||
        this.#lists?.some((rangeTombstones) => isRangeDeletedIn(rangeTombstones, key)) === true;
    }
    return true;
  }
}

/**
 * The first entry whose key is the filter key `prefix` followed by a suffix >= `rest`; undefined if
 * there is none.
 */
export function firstEntry(
  stack: Stack,
  tables: TableReader,
  cf: ColumnFamily,
  prefix: Key,
  rest: Key,
  settles?: Settles,
): KvVersion | typeof HIDDEN | undefined {
  const finder = new Finder(tables, cf, prefix, rest, settles);
  search(finder, stack, cf);
  const { rest: found, entry, isHidden } = finder;
  if (isHidden || entry === TOMBSTONE) return HIDDEN;
  return found === undefined || entry === undefined ? undefined : { rest: found, value: entry };
}

/**
 * Searches the sources, newest first. Only a memtable can end the search early, because it has all
 * writes of its period. Compaction may move a table below others of the same period.
 */
function search(finder: Finder, { memtable, layers, version }: Stack, cf: ColumnFamily): void {
  finder.memtable(memtable);
  for (const layer of layers) {
    if (finder.isSettled) return;
    if (layer.type === "memtable") finder.memtable(layer.memtable);
    else finder.tables(layer.tables);
  }
  if (finder.isSettled) return;
  const levels = version.levels[cf];
  for (let level = 0; level < levels.length; level++) {
    const run = levels[level]!;
    if (level === 0) finder.tables(run);
    else if (run.length > 0) finder.run(run);
  }
}
