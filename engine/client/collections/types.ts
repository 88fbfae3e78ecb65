/** The options and results of `build`, `check` and `drop`. */
import type { Priority } from "../ports.ts";
import type { ReadOptions } from "../reads/snapshot.ts";

/** The options of `build`, `check` and `drop`. `timeoutMs` applies to each step. */
export interface MaintenanceOptions extends ReadOptions {
  /** Its share of a busy store. Default: that of the connection. */
  readonly priority?: Priority | undefined;
}

/** The options of `build`. */
export interface BuildOptions extends MaintenanceOptions {
  /** Called after each batch of records. */
  readonly onProgress?: ((progress: BuildProgress) => void) | undefined;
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
export interface IndexCheck {
  /** Records that lack their entry, or whose entry has another expiry. */
  readonly missing: number;
  /** Entries that belong to no record. */
  readonly stale: number;
  /** Records whose unique value has the entry of another record. */
  readonly duplicates: number;
}
