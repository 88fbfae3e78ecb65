/** The declarations, options and results of collections. */
import type { Priority } from "../../../engine/client/ports.ts";
import type { ReadOptions } from "../../../engine/client/reads/snapshot.ts";
import type { SubspaceOptions } from "../typed/subspace-types.ts";
import type { KeyOf, KeyPartTypes } from "../typed/tuple.ts";

export type KeyTypes = readonly (keyof KeyPartTypes)[];

/** One index of a collection. */
export interface IndexOptions<Types extends KeyTypes, Value> {
  /** The types of the indexed elements. */
  readonly key: Types;
  /** The elements for a stored value, or undefined to leave the record out. It must be pure. */
  readonly of: (value: Value) => Elements<KeyOf<Types>> | undefined;
  /** Allows at most one record for each result of `of`. */
  readonly unique?: boolean | undefined;
}

/** `T`, in a form from which TypeScript infers nothing, and for which it takes arrays as tuples. */
type Elements<T> = [T][T extends unknown ? 0 : never] &
  (readonly [] | readonly [unknown, ...unknown[]]);

/** What a collection declares beside `key`, `value` and `indexes`. Its version is 1 by default. */
export interface CollectionOptions extends Omit<SubspaceOptions, "output"> {}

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
