/** Computes what the write of a record does to the entries of its indexes. It reads nothing. */
import { assert } from "../../../engine/base/assert.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Pair } from "../bytes.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import type { Completion, EncodedRecord, RecordCodec, ReplacedRecord } from "./schema.ts";

export interface EntryChange {
  readonly type: "put" | "delete";
  readonly index: IndexLayout;
  readonly entry: Key;
  /** Whether only the new record has the entry. */
  readonly isNew: boolean;
}

export interface Replacement {
  /** Undefined if the record does not exist. */
  readonly old: Pair | undefined;
  /** Undefined if the record is deleted. */
  readonly next: Pair | undefined;
  /** Whether the caller needs the entries that stay the same. */
  readonly listsKept: boolean;
}

export interface Changes {
  readonly written: readonly EntryChange[];
  /** The puts that are left out, because their entries stay the same. Empty unless `listsKept`. */
  readonly kept: readonly EntryChange[];
  /** Whether the old record is known to have no field that the program does not know. */
  readonly isOldWhole: boolean;
}

export const NO_CHANGES: Changes = { written: [], kept: [], isOldWhole: false };

/**
 * The changes of the entries of `indexes`. An entry occurs at most once. The new entries are those
 * of the stored bytes, not of the value that the program has passed, because later writes and
 * builds can compute only those. Throws if the codec or an index rejects the new record, or the
 * codec the old one.
 */
export function changesOf(
  { codec }: Layout,
  indexes: readonly IndexLayout[],
  { old, next, listsKept }: Replacement,
): Changes {
  assert(old === undefined || next === undefined || old.key === next.key, "a record keeps its key");
  if (indexes.length === 0) return NO_CHANGES;
  const before = old && decodeReplaced(codec, old);
  const after = next && codec.decode(next.key, next.value);
  // Entries expire with their record. An earlier version may have computed other entries.
  const mayKeep =
    old !== undefined &&
    old.expiresAtMs === next?.expiresAtMs &&
    codec.versionOf(old.value) === codec.versionOf(next.value);
  const written: EntryChange[] = [];
  const kept: EntryChange[] = [];
  for (const index of indexes) {
    const from = old && index.entriesOfStored(old.key, before!.value);
    const to = next && index.entriesOf(next.key, after);
    for (const entry of from ?? [])
      if (to?.has(entry) !== true) written.push({ type: "delete", index, entry, isNew: false });
    for (const entry of to ?? []) {
      const isNew = from?.has(entry) !== true;
      if (isNew || !mayKeep) written.push({ type: "put", index, entry, isNew });
      else if (listsKept) kept.push({ type: "put", index, entry, isNew });
    }
  }
  return { written, kept, isOldWhole: before?.isWhole === true };
}

const decodeReplaced = (codec: RecordCodec, { key, value }: Pair): ReplacedRecord =>
  codec.decodeReplaced?.(key, value) ?? { value: codec.decode(key, value), isWhole: false };

/** What a put of `value` stores. With `writeAs`, the bytes have the earlier version. */
export function encodeForPut<Value>(
  { codec }: Layout<Value>,
  key: Key,
  value: Value,
): EncodedRecord {
  const encoded = codec.encodeForPut?.(key, value) ?? {
    bytes: codec.encode(key, value),
    complete: undefined,
  };
  if (codec.encodeOlder === undefined) return encoded;
  // The conversion gets the value as a read would return it, with the schema's defaults.
  const older = codec.encodeOlder(key, codec.decode(key, encoded.bytes));
  assert(codec.versionOf(older) < codec.version, "`writeAs` stores an earlier version");
  const { bytes, complete } = encoded;
  const unlessLossy: Completion = (...replaced) => {
    const whole = complete!(...replaced);
    assert(whole === bytes, "`writeAs` refuses a record with unknown fields");
    return older;
  };
  return { bytes: older, complete: complete && unlessLossy };
}

/** The bytes of `encodeForPut`, for a key that has no record. */
export const encodeRecord = <Value>(layout: Layout<Value>, key: Key, value: Value): Uint8Array =>
  encodeForPut(layout, key, value).bytes;

/** The fields of an old record that its migration returns, and that the schema then leaves out. */
export function strippedFields({ codec }: Layout, { key, value }: Pair): readonly string[] {
  const unknown = codec.unknownFields?.(key, value);
  return unknown?.isMigrated === true ? unknown.names : [];
}
