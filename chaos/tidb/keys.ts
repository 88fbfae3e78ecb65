/** Reads TiDB's keys, whose layout `engine/coprocessor/codec/table-keys.ts` describes. */
import { type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { decodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { readOrderedInt } from "../../engine/coprocessor/codec/numbers.ts";
import {
  HANDLE_AT,
  INDEX_DATUMS_AT,
  TABLE_ID_AT,
} from "../../engine/coprocessor/codec/table-keys.ts";

export interface TableKey {
  /** Each partition has an id of its own. */
  readonly tableId: number;
  /** Undefined in the key of a row. */
  readonly indexId: number | undefined;
  /** The row's handle, or the index's values. A scan's bound may have only a part of them. */
  readonly rest: Key;
}

const INT_BYTES = 8;
/** While an index is built, changes go to a temporary index whose id has further high bits. */
const INDEX_ID_BITS = 48;

/** Undefined for a key of no table. A table's id is below 2^48, so no text begins like this. */
export function readTableKey(key: Key): TableKey | undefined {
  if (!key.startsWith("t\x80\0") || key.length < TABLE_ID_AT + INT_BYTES) return undefined;
  const bytes = keyToBytes(key.slice(0, INDEX_DATUMS_AT) as Key);
  const tableId = Number(readOrderedInt(bytes, TABLE_ID_AT));
  const isIndex = key.startsWith("_i", TABLE_ID_AT + INT_BYTES) && key.length >= INDEX_DATUMS_AT;
  if (!isIndex) return { tableId, indexId: undefined, rest: key.slice(HANDLE_AT) as Key };
  const indexId = Number(BigInt.asUintN(INDEX_ID_BITS, BigInt(readOrderedInt(bytes, HANDLE_AT))));
  return { tableId, indexId, rest: key.slice(INDEX_DATUMS_AT) as Key };
}

/** TiDB keeps schemas and counters under `m`, an encoded name, and eight bytes for a type. */
export function isMetaKey(key: Key): boolean {
  const name = key.startsWith("m") ? decodeMemcomparable(key, 1) : undefined;
  return name?.ok === true && key.startsWith("\0".repeat(INT_BYTES - 1), name.end);
}
