/**
 * Point lookups of keys that come in order, such as the long values of a scan. Each source
 * remembers how far it is known to have nothing, and each run keeps a cursor there. So a
 * lookup usually costs one comparison for each source, and one step.
 *
 * The cursors use only cached blocks, and an ordinary lookup takes over where they end. So these
 * lookups read the same blocks from the disk as ordinary ones, and meet the same damage.
 */
import { assert } from "../../../base/assert.ts";
import { type Key, keyAfter } from "../../../base/bytes.ts";
import * as tree from "../../../base/tree.ts";
import { type Entry, type EntryCursor, type TableMeta, TOMBSTONE } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import { firstReaching, type Run } from "../run.ts";
import type { Memtable, Stack } from "../types.ts";
import { inMemtable, inTable, lookUp, type TableReader } from "../memtable/stack.ts";

/** This many steps of a cursor cost about as much as a lookup and a seek. */
const MAX_STEPS = 6;
/** So many lookups do not repay the list of sources. */
const FEW_LOOKUPS = 4;
/**
 * The ordinary lookups in a run before its cursor seeks: at first, and at most. A seek is wasted if
 * the scan ends, or if the next keys are far away or in blocks that are not cached.
 */
const FIRST_DELAY = 8;
const MAX_DELAY = 32;

interface Source {
  /** The source has nothing between the last key and this one, exclusively. */
  nextKey: Key | undefined;
  /** As `inMemtable` or `inTable`. */
  find(key: Key): Entry | undefined;
}

export class OrderedLookups {
  readonly tables: TableReader;
  readonly reverse: boolean;
  readonly #stack: Stack;
  readonly #cf: ColumnFamily;
  /** Newest first. */
  #sources: readonly Source[] | undefined;
  #lastKey: Key | undefined;
  #count = 0;

  constructor(stack: Stack, tables: TableReader, cf: ColumnFamily, reverse: boolean) {
    this.#stack = stack;
    this.tables = tables;
    this.#cf = cf;
    this.reverse = reverse;
  }

  /** As `lookUp`. */
  get(key: Key): Uint8Array | undefined {
    const last = this.#lastKey;
    assert(last === undefined || this.precedes(last, key), "the keys come in order");
    this.#lastKey = key;
    if (++this.#count <= FEW_LOOKUPS) return lookUp(this.#stack, this.tables, this.#cf, key);
    this.#sources ??= this.#allSources();
    for (const source of this.#sources) {
      if (source.nextKey !== undefined && this.precedes(key, source.nextKey)) continue;
      const entry = source.find(key);
      if (entry !== undefined) return entry === TOMBSTONE ? undefined : entry;
    }
    return undefined;
  }

  precedes(a: Key, b: Key): boolean {
    return this.reverse ? a > b : a < b;
  }

  #allSources(): Source[] {
    const cf = this.#cf;
    const { memtable, layers, version } = this.#stack;
    const sources: Source[] = [new MemtableSource(this, memtable, cf)];
    const addTables = (tables: readonly TableMeta[]): void => {
      for (const table of tables) if (table.cf === cf) sources.push(new RunSource(this, [table]));
    };
    for (const layer of layers) {
      if (layer.type === "memtable") sources.push(new MemtableSource(this, layer.memtable, cf));
      else addTables(layer.tables);
    }
    version.levels[cf].forEach((run, level) => {
      if (level === 0) addTables(run);
      else if (run.length > 0) sources.push(new RunSource(this, run));
    });
    return sources;
  }
}

class MemtableSource implements Source {
  nextKey: Key | undefined = undefined;
  readonly #lookups: OrderedLookups;
  readonly #memtable: Memtable;
  readonly #cf: ColumnFamily;
  #hasEnded = false;

  constructor(lookups: OrderedLookups, memtable: Memtable, cf: ColumnFamily) {
    this.#lookups = lookups;
    this.#memtable = memtable;
    this.#cf = cf;
  }

  find(key: Key): Entry | undefined {
    if (this.#hasEnded) return undefined;
    const { tables, reverse } = this.#lookups;
    const cf = this.#cf;
    const entry = inMemtable(this.#memtable, cf, key, tables.hash);
    const { entries, rangeTombstones } = this.#memtable;
    if (entry !== undefined || rangeTombstones[cf].size > 0) return entry;
    const next = reverse
      ? tree.seekBefore(entries[cf], keyAfter(key))
      : tree.seek(entries[cf], key);
    if (next.valid) this.nextKey = next.key;
    else this.#hasEnded = true;
    return undefined;
  }
}

class RunSource implements Source {
  nextKey: Key | undefined = undefined;
  readonly #lookups: OrderedLookups;
  readonly #run: Run;
  /** In a table without range tombstones. It has passed only entries that precede the last key. */
  #cursor: EntryCursor | undefined;
  /** The next seek follows this many ordinary lookups, of which `#lookupsMade` have been made. */
  #delay = FIRST_DELAY;
  #lookupsMade = 0;
  #hasEnded = false;

  constructor(lookups: OrderedLookups, run: Run) {
    this.#lookups = lookups;
    this.#run = run;
  }

  find(key: Key): Entry | undefined {
    if (this.#hasEnded) return undefined;
    const lookups = this.#lookups;
    const cursor = this.#cursor;
    for (let steps = 0; steps < MAX_STEPS; steps++) {
      if (cursor?.valid !== true) break;
      const at = cursor.key;
      if (!lookups.precedes(at, key)) {
        this.nextKey = at;
        if (at !== key) return undefined;
        this.#delay = 0;
        this.#lookupsMade = 0;
        return cursor.entry;
      }
      if (lookups.reverse) cursor.previous();
      else cursor.next();
    }
    this.#cursor = undefined;
    this.nextKey = undefined;
    return this.#lookUp(key);
  }

  #lookUp(key: Key): Entry | undefined {
    const lookups = this.#lookups;
    const at = firstReaching(this.#run, key);
    const table = this.#run[at];
    if (table === undefined || key < table.smallest) {
      // No table spans the key, so the run has nothing before its next table in the keys' order.
      this.nextKey = lookups.reverse ? this.#run[at - 1]?.largest : table?.smallest;
      this.#hasEnded = this.nextKey === undefined;
      return undefined;
    }
    const entry = inTable(table, lookups.tables, key);
    if (table.rangeTombstones.length > 0 || this.#lookupsMade++ < this.#delay) return entry;
    this.#lookupsMade = 0;
    this.#delay = Math.min(2 * this.#delay + 1, MAX_DELAY);
    this.#cursor = lookups.tables.cachedCursor?.(table);
    if (lookups.reverse) this.#cursor?.seekBefore(keyAfter(key));
    else this.#cursor?.seek(key);
    return entry;
  }
}
