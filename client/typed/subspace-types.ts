/** The options and results of a subspace's calls. */
import type { WatchEvent, WatchOptions } from "../core/feed/watch.ts";
import type { ScanOptions } from "../core/reads/snapshot.ts";
import type { RetryOptions } from "../core/txn/txn-client.ts";
import type { StandardSchema } from "./schema.ts";
import type { KeyPrefix } from "./tuple.ts";

/** What a subspace declares beside `key` and `value`. */
export interface SubspaceOptions {
  /** The schema of stored values, if the subspace has a version or `value` transforms its input. */
  readonly output?: StandardSchema | undefined;
  /** An integer from 1, which is stored with each value. */
  readonly version?: number | undefined;
  /**
   * For each version, the function that converts a value of the one before. That for 0 is needed
   * only if a read asks for it (docs/reference/schemas.md, "Stored inputs").
   */
  readonly migrations?: Readonly<Record<number, (old: any) => unknown>> | undefined;
}

/** A range of a subspace; all of it by default. Each bound is a key or its leading elements. */
export interface SubspaceRange<Key> {
  /** Selects only keys that begin with these elements. */
  readonly prefix?: KeyPrefix<Key> | undefined;
  /** Inclusive. */
  readonly start?: KeyPrefix<Key> | undefined;
  /** Exclusive, also of the keys that begin with it. */
  readonly end?: KeyPrefix<Key> | undefined;
}

/** The options of a scan, with typed bounds. */
export interface SubspaceScanOptions<Key>
  extends SubspaceRange<Key>, Omit<ScanOptions, "prefix" | "start" | "end" | "after" | "keysOnly"> {
  /** Continues after all keys that begin with it, in the direction of the scan. */
  readonly after?: KeyPrefix<Key> | undefined;
}

/** The options of `page`. */
export interface PageOptions<Key> extends Omit<SubspaceScanOptions<Key>, "after" | "limit"> {
  /** The most entries of the page, from 1 to 10,000. Default: 100. */
  readonly limit?: number | undefined;
  /** The `next` of the previous page. Without it, the first page. */
  readonly cursor?: string | null | undefined;
}

/** The result of `page`. */
export interface Page<Key, Value> {
  /** In the order of the scan. */
  readonly entries: Entry<Key, Value>[];
  /** The `cursor` of the next page, as text for a URL. Undefined on the last page. */
  readonly next: string | undefined;
}

/** The options of a watch, with typed bounds. */
export interface SubspaceWatchOptions<Key>
  extends SubspaceRange<Key>, Omit<WatchOptions, "prefix" | "start" | "end"> {}

/** The options of `deleteRange`, with typed bounds. */
export interface SubspaceClearOptions<Key> extends SubspaceRange<Key>, RetryOptions {}

/** A key of a subspace and its value. */
export interface Entry<Key, Value> {
  /** The key, without the subspace's prefix. */
  readonly key: Key;
  /** Decoded. */
  readonly value: Value;
  /** When the value expires, in Unix milliseconds, if it does. */
  readonly expiresAtMs?: number;
}

/** What a transaction did to one key of a subspace. */
export interface SubspaceChange<Key, Value> {
  /** The key, without the subspace's prefix. */
  readonly key: Key;
  /** Undefined if the key was deleted. */
  readonly value: Value | undefined;
  /** Undefined if the key did not exist, if the codec rejects the old value, and in a snapshot. */
  readonly previous: Value | undefined;
  /** Tells a delete from a put where the value itself is undefined, as with `codecs.none`. */
  readonly deleted: boolean;
  /** Set if `value` expires: when, in Unix milliseconds. The expiry itself is no event. */
  readonly expiresAtMs?: number;
}

/** What was committed to a subspace at one timestamp. */
export interface SubspaceEvent<Key, Value> extends Omit<WatchEvent, "changes"> {
  /** The changes, in key order. */
  readonly changes: readonly SubspaceChange<Key, Value>[];
}
