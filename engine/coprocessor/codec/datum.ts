/**
 * Datums: a flag byte and a value. They make up index keys, common handles, rows of format 1,
 * default values, samples, and replies without chunk encoding.
 *
 *   0 NULL                  3 ordered int64    6 decimal               9 uvarint
 *   1 memcomparable bytes   4 uint64           7 ordered nanoseconds  10 JSON
 *   2 varint length, bytes  5 ordered float    8 varint               20 vector
 */
import { reject } from "../failure.ts";
import { jsonSize } from "../json/binary.ts";
import { timeToPacked } from "../time/codec.ts";
import type { Time } from "../time/time.ts";
import type { Zone } from "../evaluation/zone.ts";
import { decimalSize, encodeDecimal } from "../types/decimal-codec.ts";
import type { Decimal } from "../types/decimal.ts";
import { type FieldType, isHybrid, isUnsigned, kindOf, MysqlType } from "../types/field-type.ts";
import { asSigned, asUnsigned, type Int, intOf } from "../types/integer.ts";
import type { Value } from "../types/value.ts";
import { floatVectorSize } from "../vector/float-vector.ts";
import type { ByteWriter } from "../../base/byte-writer.ts";
import { readVarint, varintEnd, writeOrderedFloat, writeUvarint, writeVarint } from "./numbers.ts";

export const Flag = {
  Null: 0,
  Bytes: 1,
  CompactBytes: 2,
  Int: 3,
  Uint: 4,
  Float: 5,
  Decimal: 6,
  Duration: 7,
  Varint: 8,
  Uvarint: 9,
  Json: 10,
  Vector: 20,
} as const;

export const isStoredUnsigned = (type: FieldType): boolean =>
  isHybrid(type) || (isUnsigned(type) && type.tp !== MysqlType.Year);

/** The offset after the datum at `start`, which must end by `limit`. */
export function datumEnd(bytes: Uint8Array, start: number, limit: number): number {
  const end = start < limit ? uncheckedEnd(bytes, start + 1, limit) : start;
  return end > start && end <= limit ? end : reject("corrupt data: a datum is incomplete");
}

export function skipDatums(bytes: Uint8Array, start: number, limit: number, count: number): number {
  let at = start;
  for (let i = 0; i < count; i++) at = datumEnd(bytes, at, limit);
  return at;
}

function uncheckedEnd(bytes: Uint8Array, at: number, limit: number): number {
  const flag = bytes[at - 1]!;
  switch (flag) {
    case Flag.Int:
    case Flag.Uint:
    case Flag.Float:
    case Flag.Duration:
      return at + 8;
    case Flag.Null:
      return at;
    case Flag.Bytes: {
      let end = at + 9;
      while (end <= limit && bytes[end - 1] === 0xff) end += 9;
      return bytes[end - 1]! >= 0xf7 ? end : -1;
    }
    case Flag.CompactBytes: {
      const length = Number(readVarint(bytes, at));
      return length < 0 ? -1 : varintEnd(bytes, at) + length;
    }
    case Flag.Varint:
    case Flag.Uvarint:
      return varintEnd(bytes, at);
    case Flag.Decimal:
      return at + decimalSize(bytes, at);
    case Flag.Json:
      return at + jsonSize(bytes, at);
    case Flag.Vector:
      return at + floatVectorSize(bytes, at);
    default:
      return reject(`corrupt data: unknown datum flag ${flag}`);
  }
}

/** Writes the compact form, which does not preserve order. */
export function writeDatum(out: ByteWriter, value: Value, type: FieldType, zone: Zone): void {
  if (value === null) return out.byte(Flag.Null);
  const kind = kindOf(type);
  switch (kind) {
    case "int":
      return writeInt(out, value as Int, isStoredUnsigned(type));
    case "time":
      return writeInt(out, intOf(timeToPacked(value as Time, zone)), true);
    case "duration":
      return writeInt(out, (value as number) * 1000, false);
    case "real":
      out.byte(Flag.Float);
      return writeOrderedFloat(out, value as number);
    case "decimal":
      out.byte(Flag.Decimal);
      return out.copy(encodeDecimal(value as Decimal));
    case "bytes":
      out.byte(Flag.CompactBytes);
      writeVarint(out, (value as string).length);
      return out.text(value as string);
    default:
      out.byte(kind === "json" ? Flag.Json : Flag.Vector);
      return out.copy(value as Uint8Array);
  }
}

function writeInt(out: ByteWriter, value: Int, unsigned: boolean): void {
  out.byte(unsigned ? Flag.Uvarint : Flag.Varint);
  if (unsigned) writeUvarint(out, asUnsigned(value));
  else writeVarint(out, asSigned(value));
}
