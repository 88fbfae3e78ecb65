/**
 * The types of sorted tables (SSTs): entries, metadata, options, corruption reports and cursors.
 *
 * Invariants:
 *
 * 1. A table's keys ascend strictly, and its file never changes once it is complete.
 * 2. Every block is verified before it is used. Its checksum also covers its table and offset.
 * 3. A filter never excludes a key that the table has.
 * 4. Corruption is reported as a `TableDamage`, and never fails an assertion.
 * 5. The cache affects when a read completes, never its result.
 */
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { FileName } from "../disk.ts";
import type { ColumnFamily } from "../types.ts";
import type { UncompressedBytes } from "../../base/sizes.ts";

/** A value, or a tombstone for a deleted key. */
export type Entry = Uint8Array | Tombstone;
export type Tombstone = 0;
export const TOMBSTONE: Tombstone = 0;

/** A table's entry in the manifest. The file is immutable. */
export interface TableMeta {
  /**
   * The file is `tableFile(number)`. No two tables have the same number at once. After a crash a
   * number may be reused, if nothing refers to its table and the file is gone.
   */
  readonly number: number;
  readonly cf: ColumnFamily;
  /** File size in bytes. */
  readonly size: number;
  /** Values and tombstones. */
  readonly entries: number;
  readonly tombstones: number;
  /** Ascending and disjoint. */
  readonly rangeTombstones: readonly KeyRange[];
  /** The least of all keys and starts of range tombstones. */
  readonly smallest: Key;
  /**
   * The greatest of all keys and ends of range tombstones. `largestExclusive` is set if it is such
   * an end, and an empty key then means no bound.
   */
  readonly largest: Key;
  readonly largestExclusive: boolean;
  /** CRC-32 of the whole file; 0 if it was not computed because the table stays on this store. */
  readonly crc32: number;
  /** Absent in tables that were written below feature level 6. Only the manifest has it. */
  readonly summary?: TableSummary;
  /** From feature level 9, the number in the footer of a table that another store has written. */
  readonly writtenAs?: number;
  /** From feature level 14: its blocks were compressed with zstd where that pays, or sampled. */
  readonly hasTriedZstd?: true;
}

/** What background work needs to know of a table's values, so that it need not read them. */
export interface ValueSummary {
  /** The least and the greatest commit timestamp; `NEVER` and 0 without versions. */
  readonly oldestTs: bigint;
  readonly newestTs: bigint;
  /**
   * Below this safe point no version is garbage, unless it expires or another table has its key.
   */
  readonly garbageTs: bigint;
  /** No value expires earlier, in Unix milliseconds; 0 if none does. */
  readonly expiresAtMs: number;
  /** An entry does not have the form that transactions store. */
  readonly hasRawKeys: boolean;
}

export const NEVER: bigint = 2n ** 64n - 1n;

export interface TableSummary extends ValueSummary {
  /** The size that the file would have without compression. */
  readonly dataSize: UncompressedBytes;
  /**
   * Whether the table is not compressed, and its samples show that it would shrink
   * (`compression.ts`).
   */
  readonly isCompressible: boolean;
}

export type Codec = "none" | "lz4" | "zstd";

/** What the tables of all levels have in common. */
export interface TableLayout {
  /** Uncompressed size at which a block is closed, in bytes. */
  readonly blockBytes: number;
  /** The same for blocks that zstd compresses, if it is larger. */
  readonly zstdBlockBytes?: number | undefined;
  /** Entries between restart points. */
  readonly restartInterval: number;
  /** Bits of the filter for each filter key; 0 for no filter. */
  readonly filterBits: number;
  /** A table with more data blocks gets partitions of so many (`partitions.ts`). Absent: never. */
  readonly partitionBlocks?: number | undefined;
}

/** How a table is written. */
export interface TableOptions extends TableLayout {
  readonly compression: Codec;
  /** The codec of the last level, in which the entries will end up. */
  readonly lastCompression?: Codec;
}

/** A corrupt or unreadable part of a table, and the key range that is lost with it. */
export interface TableDamage {
  readonly table: number;
  readonly file: FileName;
  readonly offset: number;
  readonly cf: ColumnFamily;
  readonly start: Key;
  /** Exclusive; empty: no bound. */
  readonly end: Key;
  readonly reason: "corrupt" | "unreadable";
  /** A human-readable explanation. */
  readonly detail: string;
}

/**
 * A cursor over sorted entries, tombstones included. Entries may be views of cached blocks, so copy
 * any that outlive the step. A table cursor that finds corruption records it and becomes invalid.
 */
export interface EntryCursor {
  /** Whether the cursor is at an entry. `key`, `entry`, `next` and `previous` require it. */
  readonly valid: boolean;
  readonly key: Key;
  readonly entry: Entry;
  /** True if the cursor is invalid because a block read is pending. It cannot be used again. */
  readonly isPending?: boolean;
  /** Moves to the first key >= `key`. */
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
