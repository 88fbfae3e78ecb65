/** The declarations of collections. */
import type { SubspaceOptions } from "../typed/subspace-types.ts";
import type { KeyOf, KeyPartTypes } from "../typed/tuple.ts";

export type KeyTypes = readonly (keyof KeyPartTypes)[];

/** An index with at most one entry for a record. */
export interface IndexOptions<Types extends KeyTypes, Value, Key = any> {
  /** The types of the indexed elements. */
  readonly key: Types;
  /**
   * The elements for a stored value and its key, or undefined to leave the record out. It must be
   * pure. For several entries, such as tags, declare `ofEach` instead.
   */
  readonly of: (value: Value, key: Key) => Elements<KeyOf<Types>> | undefined;
  /** Allows at most one record for each result of `of`. */
  readonly unique?: boolean | undefined;
  /** The index is not in force until its `build`, so the previous release can still write. */
  readonly staged?: boolean | undefined;
}

/** Another name of `IndexOptions`. */
export type KeyedIndexOptions<Types extends KeyTypes, Value, Key = any> = IndexOptions<
  Types,
  Value,
  Key
>;

/** An index with any number of entries for a record, such as one for each tag. */
export interface EachIndexOptions<Types extends KeyTypes, Value, Key = any> {
  /** The types of the indexed elements. */
  readonly key: Types;
  /**
   * The elements of each entry for a stored value and its key. Repeats count once, and a record may
   * have 1,000 entries. It must be pure.
   */
  readonly ofEach: (value: Value, key: Key) => readonly Elements<KeyOf<Types>>[] | undefined;
  /** Allows at most one record for each of the entries. */
  readonly unique?: boolean | undefined;
  /** The index is not in force until its `build`, so the previous release can still write. */
  readonly staged?: boolean | undefined;
}

/** Step 1 of a rolling deployment: the collection reads all versions, and writes an earlier one. */
export interface WriteAs<Value> {
  /** The version that the previous release declares. */
  readonly version: number;
  /** Converts a value to the shape of that version. The migrations must convert the result back. */
  readonly convert: (value: Value) => unknown;
}

/** `T`, in a form from which TypeScript infers nothing, and for which it takes arrays as tuples. */
type Elements<T> = [T][T extends unknown ? 0 : never] &
  (readonly [] | readonly [unknown, ...unknown[]]);

/** What a collection declares beside its types and `writeAs`. Its version is 1 by default. */
export interface CollectionOptions extends Omit<SubspaceOptions, "output"> {}
