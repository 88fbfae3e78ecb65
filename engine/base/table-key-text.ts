/** Prints the keys of TiDB's tables as its `SHOW TABLE REGIONS` does. */
import { hex, type Key } from "./bytes.ts";

/** The letter `t` and the start of a table's id, which is below 2^48. No text begins like this. */
const TABLE = "t\x80\x00";
const INT_BYTES = 8;

/** Such as `t_118_r_42`, `t_118_i_3_0161` or `t_118_`. Undefined for a key of no table. */
export function tableKeyText(key: Key): string | undefined {
  if (!key.startsWith(TABLE) || key.length <= INT_BYTES) return undefined;
  const table = `t_${intAt(key, 1)}`;
  const [kind, rest] = [key.slice(9, 11), key.slice(11) as Key];
  if (kind === "_r" && rest === "") return `${table}_r`;
  if (kind === "_r") return `${table}_r_${rest.length === INT_BYTES ? intAt(rest, 0) : hex(rest)}`;
  if (kind === "_i" && rest.length >= INT_BYTES)
    return `${table}_i_${intAt(rest, 0)}_${hex(rest.slice(INT_BYTES) as Key)}`;
  return `${table}_${hex(key.slice(9) as Key)}`;
}

/** TiDB stores an integer in big-endian order with its sign bit inverted. */
const intAt = (key: Key, at: number): bigint =>
  BigInt(`0x${hex(key.slice(at, at + INT_BYTES) as Key)}`) - (1n << 63n);
