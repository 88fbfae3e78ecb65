/** The rows of the cost scenario. Each follows from its table and its number. */
import { equalBytes } from "../../../engine/base/bytes.ts";

/** The values of `random` have zeros in their second half. Those of `sorted` do not compress. */
export type Table = "random" | "sorted";

export const KEY_BYTES = 20;
/** A short value lies in its write record, and a long one in the default family. */
export const SHORT_BYTES = 200;
export const LONG_BYTES = 1000;
export const LONG_EVERY = 4;
/** The mean size of a key and its value. */
export const ROW_BYTES: number = KEY_BYTES + SHORT_BYTES + (LONG_BYTES - SHORT_BYTES) / LONG_EVERY;

export const DATA_PREFIX = "data/";

export const keyOf = (table: string, row: number): string =>
  `${DATA_PREFIX}${table}/${String(row).padStart(8, "0")}`;

export function valueOf(table: Table, row: number): Uint8Array {
  const value = new Uint8Array(row % LONG_EVERY === 0 ? LONG_BYTES : SHORT_BYTES);
  const end = table === "sorted" ? value.length : value.length / 2;
  for (let at = 0, state = Math.imul(row + 1, 0x9e3779b1); at < end; at++) {
    state = Math.imul(state, 1_664_525) + 1_013_904_223;
    value[at] = state >>> 24;
  }
  return value;
}

export const isValueOf = (table: Table, row: number, value: Uint8Array | undefined): boolean =>
  value !== undefined && equalBytes(value, valueOf(table, row));
