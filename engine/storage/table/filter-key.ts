/**
 * Filter keys: the prefix of a key that Bloom filters store, as with RocksDB's prefix extractor.
 */
import type { Key } from "../../base/bytes.ts";
import type { ColumnFamily } from "../types.ts";

/** Bytes of the timestamp that ends a versioned key. */
const VERSION_BYTES = 8;

/**
 * Length of a key's filter key. In the `write` family it omits the timestamp, because a reader
 * looks for any version of a user key. The other families use the whole key.
 */
export const filterKeyLength = (cf: ColumnFamily, key: Key): number =>
  filterKeyBytes(cf, key.length);

/** As `filterKeyLength`, of a key of `length` bytes. */
export const filterKeyBytes = (cf: ColumnFamily, length: number): number =>
  cf === "write" && length > VERSION_BYTES ? length - VERSION_BYTES : length;

/** The prefix of `key` that a table's Bloom filter stores. */
export const filterKey = (cf: ColumnFamily, key: Key): Key =>
  key.slice(0, filterKeyLength(cf, key)) as Key;

/** An exclusive upper bound of all keys that have this filter key. */
export const afterFilterKey = (key: Key): Key => `${key}${"\xff".repeat(VERSION_BYTES)}\0` as Key;
