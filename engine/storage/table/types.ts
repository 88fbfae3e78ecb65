/** What a sorted table is to those who keep, read and merge it. */
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { FileName } from "../disk.ts";
import type { ColumnFamily } from "../types.ts";

/** A value, or the fact that the key was deleted. */
export type Entry = Uint8Array | Tombstone;
export type Tombstone = 0;
export const TOMBSTONE: Tombstone = 0;

/** One immutable file, as the manifest names it. */
export interface TableMeta {
  /**
   * The file is `tableFile(number)`. No two tables have it at once; after a crash it may be given
   * again, if nothing names the table that had it and its file is gone.
   */
  readonly number: number;
  readonly cf: ColumnFamily;
  /** Of the file, in bytes. */
  readonly size: number;
  /** Values and tombstones. */
  readonly entries: number;
  readonly tombstones: number;
  /** Ascending and disjoint. */
  readonly rangeTombstones: readonly KeyRange[];
  /** The least of all keys and starts of range tombstones. */
  readonly smallest: Key;
  /**
   * The greatest of all keys and ends of range tombstones; `largestExclusive` where it is such an
   * end, and an empty one then is no bound.
   */
  readonly largest: Key;
  readonly largestExclusive: boolean;
  /** Of all bytes of the file; 0 where it was not reckoned, as the table stays in its store. */
  readonly crc32: number;
}

/** How a table is written. */
export interface TableOptions {
  /** Uncompressed size at which a block is closed, in bytes. */
  readonly blockBytes: number;
  /** Entries from one whole key to the next. */
  readonly restartInterval: number;
  readonly compression: "none" | "lz4";
  /** Bits of the filter for each filter key; 0 for no filter. */
  readonly filterBits: number;
  /** A table with more data blocks gets partitions of so many (`partitions.ts`). Absent: never. */
  readonly partitionBlocks?: number | undefined;
}

/** Bytes of a table that cannot be trusted, and the keys that cannot be known therefore. */
export interface TableDamage {
  readonly table: number;
  readonly file: FileName;
  readonly offset: number;
  readonly cf: ColumnFamily;
  readonly start: Key;
  /** Exclusive; empty: no bound. */
  readonly end: Key;
  readonly reason: "corrupt" | "unreadable";
  /** A sentence for people. */
  readonly detail: string;
}

/**
 * A place among sorted entries, tombstones included. Entries may be views of cached blocks: copy
 * what outlives the step. Where a table's meets damage it stands nowhere, and the damage is noted.
 */
export interface EntryCursor {
  /** Whether it stands at an entry; only then `key`, `entry` may be read and a step be made. */
  readonly valid: boolean;
  readonly key: Key;
  readonly entry: Entry;
  /** True if it stands nowhere because a block is on its way. It is of no further use then. */
  readonly isPending?: boolean;
  /** To the first key >= `key`. */
  seek(key: Key): void;
  /** To the last key < `key`; an empty key is no bound. */
  seekBefore(key: Key): void;
  next(): void;
  previous(): void;
  /**
   * Passes entries to `sink` and moves past them: the current one, which is below `bound`, and any
   * number of the following ones that are. An empty key is no bound.
   */
  drain?(sink: Sink, bound: Key): void;
}

/** See `entry-sink.ts`. */
export interface Sink {
  readonly key: Uint8Array;
  readonly keyLength: number;
  setKey(key: Key): void;
  setSuffix(shared: number, bytes: Uint8Array, start: number, end: number): void;
  accept(bytes: Uint8Array, start: number, end: number): boolean;
  acceptEntry(key: Key, entry: Entry): boolean;
}
