/** The declarations of collections. */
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
