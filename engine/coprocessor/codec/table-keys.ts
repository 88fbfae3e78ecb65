/**
 * TiDB's keys. Ids and integer handles are ordered int64; a common handle is a list of datums.
 *
 *   row     "t" | table id | "_r" | handle
 *   index   "t" | table id | "_i" | index id | datums | handle, unless the datums are unique
 *
 * In an index key an integer handle is a datum, which a global index may precede with 126 and a
 * partition id.
 */
import type { Key } from "../../base/bytes.ts";
import { descendingSuffix } from "../../base/memcomparable.ts";
import type { Int } from "../types/integer.ts";

export const TABLE_ID_AT = 1;
export const HANDLE_AT = 11;
export const INDEX_DATUMS_AT = 19;

export const orderedInt = (value: Int): string =>
  descendingSuffix(BigInt.asUintN(64, BigInt(value)) ^ 0x7fff_ffff_ffff_ffffn);

export const rowKey = (table: number, handle: string): Key =>
  `t${orderedInt(table)}_r${handle}` as Key;
