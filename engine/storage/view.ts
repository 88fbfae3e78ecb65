/**
 * A read-only snapshot of the key-value state. A view is valid during the step in which it was
 * taken. To use it longer, pin its tables (`lsm/pin.ts`).
 */
import type { Key } from "../base/bytes.ts";
import type { EntryCursor } from "./table/types.ts";
import type { ColumnFamily } from "./types.ts";

export interface KvView {
  /** The value, or undefined where there is none. Values are never changed. */
  get(cf: ColumnFamily, key: Key): Uint8Array | undefined;
  /** A faster `get` for keys that strictly ascend, or descend if `reverse` is set. */
  inOrder?(cf: ColumnFamily, reverse: boolean): (key: Key) => Uint8Array | undefined;
  /**
   * The first entry whose key is the filter key `prefix` (`table/filter-key.ts`) followed by a
   * suffix >= `rest`. It is cheaper than a cursor for a single entry. Sources are searched newest
   * first. If the first match is in a memtable and `settles` accepts its value, older sources are
   * skipped: the caller thereby states that they cannot matter.
   */
  first(
    cf: ColumnFamily,
    prefix: Key,
    rest: Key,
    settles?: (value: Uint8Array) => boolean,
  ): KvVersion | undefined;
  /** An unpositioned cursor that never leaves `bounds`. */
  cursor(cf: ColumnFamily, bounds: Bounds): KvCursor;
  /**
   * A cursor for long scans, which also yields tombstones. It charges a budget only for the entries
   * that newer ones shadow, and never stops. The caller must stay within `bounds`.
   */
  entries(cf: ColumnFamily, bounds: Bounds): Entries;
  /** True if `bounds` are known to hold a value, without a read of any table. */
  isKnownToHold?(cf: ColumnFamily, bounds: Bounds): boolean;
}

export type Entries = Required<Omit<EntryCursor, "isPending">>;

/** An entry among those of one filter key. */
export interface KvVersion {
  /** The version's key without the filter key. */
  readonly rest: Key;
  /** Perhaps a view of a cached block: copy what outlives the step. */
  readonly value: Uint8Array;
}

/** Implements `KvView.first` with a cursor. */
export function firstByCursor(cursor: KvCursor, prefix: Key, rest: Key): KvVersion | undefined {
  cursor.seek((prefix + rest) as Key);
  if (!cursor.valid || !cursor.key.startsWith(prefix)) return undefined;
  return { rest: cursor.key.slice(prefix.length) as Key, value: cursor.value };
}

export interface Bounds {
  /** Inclusive. */
  readonly lower: Key;
  /** Exclusive; empty: no bound. */
  readonly upper: Key;
  /** Only keys with this filter key are wanted, so tables are skipped by their Bloom filters. */
  readonly filterKey?: Key;
}

/** A cursor over a view. Values may be views of cached blocks: copy what outlives the step. */
export interface KvCursor {
  /** Whether the cursor is at an entry. `key`, `value`, `next` and `previous` require it. */
  readonly valid: boolean;
  readonly key: Key;
  readonly value: Uint8Array;
  /** Set when a budget has stopped the cursor before this key (`read-budget.ts`). */
  readonly stoppedAt?: Key | undefined;
  /** Moves to the first key >= `key` within the bounds. */
  seek(key: Key): void;
  /** To the last key < `key` within the bounds; an empty key is no bound. */
  seekBefore(key: Key): void;
  next(): void;
  previous(): void;
}
