/** Computes what the write of a record does to the entries of its indexes. It reads nothing. */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import type { Pair } from "../bytes.ts";
import type { IndexLayout, Layout } from "./layout.ts";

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
  /** Also puts the entries that stay the same. */
  readonly rewritesAll: boolean;
}

/**
 * The changes of the entries of `indexes`. An entry occurs at most once. The new entries are those
 * of the stored bytes, not of the value that the program has passed, because later writes and
 * builds can compute only those. Throws if the codec or an index rejects the new record, or the
 * codec the old one.
 */
export function changesOf(
  { codec }: Layout,
  indexes: readonly IndexLayout[],
  { old, next, rewritesAll }: Replacement,
): readonly EntryChange[] {
  assert(old === undefined || next === undefined || old.key === next.key, "a record keeps its key");
  if (indexes.length === 0) return [];
  const before = old && codec.decode(old.key, old.value);
  const after = next && codec.decode(next.key, next.value);
  // Entries expire with their record. An earlier version may have computed other entries.
  const mayKeep =
    !rewritesAll &&
    old !== undefined &&
    old.expiresAtMs === next?.expiresAtMs &&
    codec.versionOf(old.value) === codec.versionOf(next.value);
  const changes: EntryChange[] = [];
  for (const index of indexes) {
    const from = old && index.entriesOfStored(old.key, before);
    const to = next && index.entriesOf(next.key, after);
    for (const entry of from ?? [])
      if (to?.has(entry) !== true) changes.push({ type: "delete", index, entry, isNew: false });
    for (const entry of to ?? []) {
      const isNew = from?.has(entry) !== true;
      if (isNew || !mayKeep) changes.push({ type: "put", index, entry, isNew });
    }
  }
  return changes;
}

/** The bytes that a put of `value` stores. With `writeAs`, they have the earlier version. */
export function encodeRecord<Value>({ codec }: Layout<Value>, key: Key, value: Value): Uint8Array {
  const bytes = codec.encode(key, value);
  if (codec.encodeOlder === undefined) return bytes;
  // The conversion gets the value as a read would return it, with the schema's defaults.
  const older = codec.encodeOlder(key, codec.decode(key, bytes));
  assert(codec.versionOf(older) < codec.version, "`writeAs` stores an earlier version");
  return older;
}
