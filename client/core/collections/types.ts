/** The options and results of `build`, `check` and `drop`. */
import type { Priority } from "../ports.ts";
import type { ReadOptions } from "../reads/snapshot.ts";

/** The options of `build`, `check` and `drop`. `timeoutMs` applies to each step. */
export interface MaintenanceOptions extends ReadOptions {
  /** The share of a busy store that the operation gets. Default: the connection's priority. */
  readonly priority?: Priority | undefined;
  /** Allows a `build` or a `drop` inside a transaction's function, of which it is no part. */
  readonly separate?: boolean | undefined;
}

/** The options of `build`. */
export interface BuildOptions extends MaintenanceOptions {
  /** Called after each batch. `total` is the number of records when the build began. */
  readonly onProgress?:
    ((progress: BuildProgress & { readonly total: number }) => void) | undefined;
}

/** What a build has done. */
export interface BuildProgress {
  /** The records that are done, including those of an interrupted build that it continues. */
  readonly records: number;
  /** The entries that this call has written. */
  readonly added: number;
  /** The stale entries that this call has deleted. */
  readonly removed: number;
}

/** How an index differs from its records. */
export interface IndexCheck<Elements = readonly unknown[], Key = readonly unknown[]> {
  /** Records that lack their entry, or whose entry has another expiry. */
  readonly missing: number;
  /** Entries that belong to no record. */
  readonly stale: number;
  /** Records whose unique value has the entry of another record. */
  readonly duplicates: number;
  /** The first 1,000 of `duplicates`. It is left out if there are none. */
  readonly duplicateRecords?: readonly DuplicateRecord<Elements, Key>[];
}

/** A record that has the same value in a unique index as another one. */
export interface DuplicateRecord<Elements = readonly unknown[], Key = readonly unknown[]> {
  /** The value that both have. */
  readonly elements: Elements;
  /** The key of the record that lacks the entry. */
  readonly key: Key;
  /** The key of the record that has the entry. */
  readonly owner: Key;
}
