/** A table as TiDB stores it: `(id primary key, category, amount, filler, key(category))`. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { readOrderedInt } from "../../../engine/coprocessor/codec/numbers.ts";
import { HANDLE_AT } from "../../../engine/coprocessor/codec/table-keys.ts";

export const TABLE_ID = 100;

/** Categories and amounts are from 0 to 63. */
export type Row = readonly [id: number, category: number, amount: number];

/** Uses row format 1 if the row has no filler, and format 2 otherwise. */
export function encodeRow([, category, amount]: Row, fillerBytes: number): Uint8Array {
  if (fillerBytes === 0) return Uint8Array.of(8, 4, 8, 2 * category, 8, 6, 8, 2 * amount);
  const end = 2 + fillerBytes;
  const head = String.fromCharCode(128, 0, 3, 0, 0, 0, 2, 3, 4, 1, 0, 2, 0, end & 0xff, end >> 8);
  return keyToBytes((head + String.fromCharCode(category, amount).padEnd(end)) as Key);
}

/** The inverse of `encodeRow`, without the coprocessor's row decoder. */
export function decodeRow(key: Uint8Array, value: Uint8Array): Row {
  const id = Number(readOrderedInt(key, HANDLE_AT));
  return value[0] === 128 ? [id, value[15]!, value[16]!] : [id, value[3]! / 2, value[7]! / 2];
}
