/**
 * What the index protocol needs to know of a collection's types. The runtime implements it with
 * tuples and the application's codec, and the simulator with formats of its own. All functions
 * must be pure. `record` is always the whole stored key of a record.
 */
import type { Key } from "../../../engine/base/bytes.ts";

export interface CollectionSchema<Value = unknown> {
  /** All keys of the collection begin with it. A record's key continues with a byte below 0xfe. */
  readonly prefix: Key;
  readonly codec: RecordCodec<Value>;
  readonly indexes: readonly IndexSchema<Value>[];
}

export interface RecordCodec<Value = unknown> {
  /** The version of the values that `decode` returns. */
  readonly version: number;
  /** Throws unless the key has the collection's types. */
  checkKey(record: Key): void;
  /** Returns bytes that nobody else holds, with the version `version`. */
  encode(record: Key, value: Value): Uint8Array;
  /**
   * Migrates a value of an earlier version, and throws for one of a later version. `from` is the
   * transaction or snapshot of a read whose result the program gets.
   */
  decode(record: Key, bytes: Uint8Array, from?: object): Value;
  /** 0 if the value was stored without a version. */
  versionOf(bytes: Uint8Array): number;
  /** Whether `decode` needs a migration for this value. It may throw as `decode` does. */
  isOld?(record: Key, bytes: Uint8Array): boolean;
  /** For `writeAs`: converts a result of `decode` to an earlier version, and encodes that. */
  encodeOlder?(this: void, record: Key, value: Value): Uint8Array;
  /** As `encode`, for a codec whose `decode` may leave out stored fields. */
  encodeForPut?(record: Key, value: Value): EncodedRecord;
  /** As `decode`, for such a codec. The result spares a `Completion` its own read of the record. */
  decodeReplaced?(record: Key, bytes: Uint8Array): ReplacedRecord<Value>;
  /** What `decode` leaves out of this value. It may throw as `decode` does. */
  unknownFields?(record: Key, bytes: Uint8Array): UnknownFields;
}

export interface UnknownFields {
  readonly names: readonly string[];
  /** Whether a migration has returned them. A put is then refused, because it cannot keep them. */
  readonly isMigrated: boolean;
}

export interface ReplacedRecord<Value = unknown> {
  readonly value: Value;
  /** Whether the value is known to have all stored fields. */
  readonly isWhole: boolean;
}

export interface EncodedRecord {
  readonly bytes: Uint8Array;
  /** Undefined if the write does not depend on the record that it replaces. */
  readonly complete: Completion | undefined;
}

/**
 * Returns the bytes with the fields that the program does not know, or the very same bytes if there
 * are none. It may throw, and it changes no entry. `old` is what the transaction `t` replaces.
 * `isOldWhole` comes from `decodeReplaced`.
 */
export type Completion = (
  old: Uint8Array | undefined,
  t: object,
  isOldWhole?: boolean,
) => Uint8Array;

/** The function that a program has declared. */
export type IndexKind = "of" | "ofEach";

export interface IndexSchema<Value = unknown> {
  readonly name: string;
  /** The names of the types of the elements. They are only stored and compared. */
  readonly types: readonly string[];
  readonly isUnique: boolean;
  /** The program does not rely on the index before it is built. */
  readonly isStaged: boolean;
  readonly kind: IndexKind;
  /** The text of the function. Declarations with the same text share a check of that function. */
  readonly source: string;
  /**
   * The packed elements of each entry of a record, which may repeat. No result may be a prefix of a
   * different one. Only the kind `ofEach` may return several.
   */
  elementsOf(record: Key, value: Value): readonly string[];
}
