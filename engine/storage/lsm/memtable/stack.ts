/**
 * Point lookups in a stack of sources. They search from the newest source to the oldest, and stop
 * at the first entry or range tombstone for the key.
 */
import { fail } from "../../../base/assert.ts";
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import * as tree from "../../../base/tree.ts";
import { TOMBSTONE } from "../../table/types.ts";
import type { Entry, EntryCursor, TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import { filterKey, filterKeyLength } from "../../table/filter-key.ts";
import type { KeyHash } from "../../table/filter.ts";
import { entryAt } from "./arena.ts";
import { NONE } from "./newest-index.ts";
import { isRangeDeleted, isRangeDeletedIn } from "../range-tombstones.ts";
import { isFree, meets, spans, tableOf } from "../run.ts";
import type { Memtable, Stack } from "../types.ts";
import { versionOf } from "../version.ts";

/** The table reads that a lookup needs. `TableCache` implements them. */
export interface TableReader {
  /** The table's entry for `key`. Ignores range tombstones. */
  get(table: TableMeta, key: Key): Entry | undefined;
  /** The table's first entry from `key` on, with its key. Ignores range tombstones. */
  ceiling(table: TableMeta, key: Key): readonly [Key, Entry] | undefined;
  /** An unpositioned cursor over all entries. */
  cursor(table: TableMeta): EntryCursor;
  /** False only where no key with this filter key is in the table. */
  mayContain(table: TableMeta, filterKey: Key): boolean;
  /** A cursor that becomes invalid where it would have to read from the disk. */
  cachedCursor?(table: TableMeta): EntryCursor | undefined;
  /** What hashes keys for the tables' filters. The memtables' filters use the same result. */
  readonly hash?: KeyHash;
}

/** The reader for a stack without tables. */
export const NO_TABLES: TableReader = {
  get: () => fail("there is no table"),
  ceiling: () => fail("there is no table"),
  cursor: () => fail("there is no table"),
  mayContain: () => fail("there is no table"),
};

type Filters = Pick<TableReader, "mayContain">;

/** The sources below the memtable. */
export type Older = Pick<Stack, "layers" | "version">;

/** `memtable` alone. */
export const stackOfMemtable = (memtable: Memtable): Stack => ({
  memtable,
  layers: [],
  version: versionOf({}),
});

/** The value at `key`, or undefined. */
export function lookUp(
  stack: Stack,
  tables: TableReader,
  cf: ColumnFamily,
  key: Key,
): Uint8Array | undefined {
  const found = inMemtable(stack.memtable, cf, key, tables.hash);
  const entry = found === undefined ? findOlder(stack, tables, cf, key) : found;
  return entry === TOMBSTONE ? undefined : entry;
}

/** The newest entry for `key` below the memtable; a tombstone if a range tombstone covers it. */
export function findOlder(
  { layers, version }: Older,
  tables: TableReader,
  cf: ColumnFamily,
  key: Key,
): Entry | undefined {
  for (const layer of layers) {
    const found =
      layer.type === "memtable"
        ? inMemtable(layer.memtable, cf, key, tables.hash)
        : inTables(layer.tables, tables, cf, key);
    if (found !== undefined) return found;
  }
  const levels = version.levels[cf];
  for (let level = 0; level < levels.length; level++) {
    const run = levels[level]!;
    if (level === 0) {
      const found = inTables(run, tables, cf, key);
      if (found !== undefined) return found;
    } else if (run.length > 0) {
      const table = tableOf(run, key);
      const found = table === undefined ? undefined : inTable(table, tables, key);
      if (found !== undefined) return found;
    }
  }
  return undefined;
}

/**
 * Whether there may be a value for `key` under the memtable. Reads the filters of tables through
 * `filters`; without it, a table may have any key of its range.
 */
export function mayHold(
  { layers, version }: Older,
  cf: ColumnFamily,
  key: Key,
  filters?: Filters,
): boolean {
  for (const layer of layers) {
    if (layer.type === "memtable") {
      const found = inMemtable(layer.memtable, cf, key);
      if (found !== undefined) return found !== TOMBSTONE;
    } else if (anyMayHold(layer.tables, cf, key, filters)) {
      return true;
    }
  }
  const levels = version.levels[cf];
  for (let level = 0; level < levels.length; level++) {
    const run = levels[level]!;
    if (run.length === 0) continue;
    if (level === 0 ? anyMayHold(run, cf, key, filters) : passes(tableOf(run, key), key, filters))
      return true;
  }
  return false;
}

function anyMayHold(
  tables: readonly TableMeta[],
  cf: ColumnFamily,
  key: Key,
  filters: Filters | undefined,
): boolean {
  for (const table of tables)
    if (table.cf === cf && spans(table, key) && passes(table, key, filters)) return true;
  return false;
}

function passes(table: TableMeta | undefined, key: Key, filters: Filters | undefined): boolean {
  if (table === undefined || filters === undefined) return table !== undefined;
  return table.entries > table.tombstones && filters.mayContain(table, filterKey(table.cf, key));
}

/** Whether there may be a value in [start, end) under the memtable. Reads no table. */
export function mayMeet(
  { layers, version }: Older,
  cf: ColumnFamily,
  start: Key,
  end: Key,
): boolean {
  for (const layer of layers) {
    if (layer.type === "memtable") {
      const cursor = tree.seek(layer.memtable.entries[cf], start);
      if (cursor.valid && (end === EMPTY_KEY || cursor.key < end)) return true;
    } else if (layer.tables.some((table) => table.cf === cf && meets(table, start, end))) {
      return true;
    }
  }
  return version.levels[cf].some((run, level) =>
    level === 0 ? run.some((table) => meets(table, start, end)) : !isFree(run, { start, end }),
  );
}

/** The entry of a memtable; a tombstone where the memtable range-deletes the key. */
export function inMemtable(
  memtable: Memtable,
  cf: ColumnFamily,
  key: Key,
  hash?: KeyHash,
): Entry | undefined {
  const entries = memtable.entries[cf];
  if (entries.size > 0 && mayContain(memtable, cf, key, hash)) {
    const slot = tree.get(entries, key);
    if (slot !== undefined) return entryAt(memtable.arena, slot);
  }
  return isRangeDeleted(memtable.rangeTombstones[cf], key) ? TOMBSTONE : undefined;
}

/** False only where the memtable has no entry for `key`. */
function mayContain(memtable: Memtable, cf: ColumnFamily, key: Key, hash?: KeyHash): boolean {
  if (cf !== "write") return memtable.bloomFilters[cf].mayContain(key, hash);
  const { newest, generation } = memtable;
  return (
    newest.generation !== generation || newest.find(key, filterKeyLength(cf, key), hash) !== NONE
  );
}

/** Looks up `key` in tables that may overlap, newest first. */
function inTables(
  run: readonly TableMeta[],
  tables: TableReader,
  cf: ColumnFamily,
  key: Key,
): Entry | undefined {
  for (let i = 0; i < run.length; i++) {
    const table = run[i]!;
    if (table.cf !== cf || !spans(table, key)) continue;
    const found = inTable(table, tables, key);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The entry of a table; a tombstone where the table range-deletes the key. */
export function inTable(table: TableMeta, tables: TableReader, key: Key): Entry | undefined {
  const entry = tables.get(table, key);
  if (entry !== undefined) return entry;
  return isRangeDeletedIn(table.rangeTombstones, key) ? TOMBSTONE : undefined;
}
