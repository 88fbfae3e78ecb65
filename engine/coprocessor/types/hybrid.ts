/** ENUM, SET and BIT values, which are held as integers, as strings. */
import { invalid } from "./errors.ts";
import { MysqlType } from "./field-type.ts";
import type { FieldType } from "./field-type.ts";
import { addInts, asUnsigned, multiplyInts } from "./integer.ts";
import type { Int } from "./integer.ts";

/** A value has 64 bits, so it cannot name further members. */
const setMembers = ({ elems }: FieldType): readonly string[] => elems.slice(0, 64);

/** The name of an ENUM, the names of a SET, or the big-endian bytes of a BIT. */
export function hybridBytes(value: Int, type: FieldType): string {
  if (type.tp === MysqlType.Enum) return type.elems[Number(value) - 1] ?? "";
  let bits = BigInt(asUnsigned(value));
  if (type.tp === MysqlType.Set) {
    return setMembers(type)
      .filter((_, i) => ((bits >> BigInt(i)) & 1n) === 1n)
      .join(",");
  }
  const size = Math.min(8, Math.max(1, Math.ceil(type.flen / 8)));
  let bytes = "";
  for (; bytes.length < size || bits > 0n; bits >>= 8n)
    bytes = String.fromCharCode(Number(bits & 0xffn)) + bytes;
  return bytes;
}

/** The inverse of `hybridBytes`. Unknown names count as 0. */
export function hybridValue(bytes: string, type: FieldType): Int {
  if (type.tp === MysqlType.Enum) return type.elems.indexOf(bytes) + 1;
  if (type.tp !== MysqlType.Set) return bitsOf(bytes);
  const names = new Set(bytes.split(","));
  return setMembers(type).reduceRight<Int>(
    (mask, name) => addInts(multiplyInts(mask, 2), names.has(name) ? 1 : 0),
    0,
  );
}

/** Reads big-endian bytes as an unsigned integer. */
export function bitsOf(bytes: string): Int {
  let value: Int = 0;
  for (let i = 0; i < bytes.length; i++) {
    value = addInts(multiplyInts(value, 256), bytes.charCodeAt(i));
    if (value !== 0 && bytes.length - i > 8) throw invalid("a bit value is longer than 64 bits");
  }
  return value;
}
