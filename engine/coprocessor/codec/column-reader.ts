/** Decodes the stored values of one column: datums, and the cells of rows of format 2. */
import { keyFromRange } from "../../base/bytes.ts";
import type { ColumnInfo } from "../../protocol/gen/tipb.ts";
import { reject } from "../failure.ts";
import { timeFromPacked, timeFromPackedWords } from "../time/codec.ts";
import { durationFromNanos } from "../time/duration.ts";
import type { Zone } from "../evaluation/zone.ts";
import { decodeDecimal } from "../types/decimal-codec.ts";
import { roundDecimal } from "../types/decimal.ts";
import {
  type FieldType,
  fieldType,
  isHybrid,
  type Kind,
  kindOf,
  MysqlType,
} from "../types/field-type.ts";
import { hybridValue } from "../types/hybrid.ts";
import { asSigned, asUnsigned, type Int } from "../types/integer.ts";
import type { Value } from "../types/value.ts";
import { datumEnd, Flag, isStoredUnsigned } from "./datum.ts";
import {
  bigEndianWord,
  intOfWords,
  littleEndianWord,
  readOrderedFloat,
  readOrderedInt,
  readUvarint,
  readVarint,
  varintEnd,
} from "./numbers.ts";

/** Columns that are not stored. */
export const ColumnId = { Handle: -1, Partition: -2, PhysicalTable: -3, CommitTs: -5 } as const;

const MAX_COLUMNS = 16_384;
/** Keeps a decoded batch within a multiple of its stored size. */
const MAX_USES = 32;

/** What the decoding of values needs from a request. */
export interface Decoding {
  readonly zone: Zone;
}

export function columnReaders(
  columns: readonly ColumnInfo[],
  decoding: Decoding,
): readonly ColumnReader[] {
  if (columns.length > MAX_COLUMNS) reject(`a scan has more than ${MAX_COLUMNS} columns`);
  const uses = new Map<number, number>();
  return columns.map((column) => {
    const count = (uses.get(column.columnId) ?? 0) + 1;
    if (count > MAX_USES)
      reject(`a scan names column ${column.columnId} more than ${MAX_USES} times`);
    uses.set(column.columnId, count);
    return new ColumnReader(column, decoding);
  });
}

export class ColumnReader {
  readonly id: number;
  readonly type: FieldType;
  readonly kind: Kind;
  readonly unsigned: boolean;
  readonly isIntHandle: boolean;
  readonly #zone: Zone;
  readonly #defaultDatum: Uint8Array;
  #default: Value | undefined;
  #scratch: DataView | undefined;

  constructor(info: ColumnInfo, { zone }: Decoding) {
    const { flag, columnLen: flen, decimal, collation: collate, elems } = info;
    this.id = info.columnId;
    this.type = fieldType(info.tp, { flag, flen, decimal, collate, elems });
    this.kind = kindOf(this.type);
    this.unsigned = this.kind === "time" || (this.kind === "int" && isStoredUnsigned(this.type));
    this.isIntHandle = info.pkHandle || info.columnId === ColumnId.Handle;
    this.#zone = zone;
    this.#defaultDatum = info.defaultVal;
  }

  /** The value of rows that were written before the column was added. */
  get defaultValue(): Value {
    const datum = this.#defaultDatum;
    return (this.#default ??= datum.length === 0 ? null : this.datum(datum, 0, datum.length));
  }

  cell(bytes: Uint8Array, start: number, end: number): Value {
    const { type } = this;
    switch (this.kind) {
      case "int":
        return readCellInt(bytes, start, end, this.unsigned);
      case "bytes":
        return keyFromRange(bytes, start, end);
      case "real": {
        if (end - start !== 8) this.#mismatch();
        const real = readOrderedFloat(
          bytes,
          start,
          (this.#scratch ??= new DataView(new ArrayBuffer(8))),
        );
        return type.tp === MysqlType.Float ? Math.fround(real) : real;
      }
      case "decimal": {
        const value = decodeDecimal(bytes, start);
        return type.decimal >= 0 && value.scale > type.decimal
          ? roundDecimal(value, type.decimal)
          : value;
      }
      case "time":
        if (end - start !== 8) return this.#fromInt(readCellInt(bytes, start, end, true));
        return this.#time(littleEndianWord(bytes, start + 4), littleEndianWord(bytes, start));
      case "duration":
        return durationFromNanos(readCellInt(bytes, start, end, false));
      default:
        return bytes.subarray(start, end);
    }
  }

  datum(bytes: Uint8Array, start: number, limit: number): Value {
    const end = datumEnd(bytes, start, limit);
    const at = start + 1;
    const flag = bytes[start]!;
    switch (flag) {
      case Flag.Int:
      case Flag.Duration:
        return this.#fromInt(readOrderedInt(bytes, at));
      case Flag.Null:
        return null;
      case Flag.Uint: {
        const high = bigEndianWord(bytes, at);
        const low = bigEndianWord(bytes, at + 4);
        return this.kind === "time"
          ? this.#time(high, low)
          : this.#fromInt(intOfWords(high, low, true));
      }
      case Flag.Varint:
        return this.#fromInt(readVarint(bytes, at));
      case Flag.Uvarint:
        return this.#fromInt(readUvarint(bytes, at));
      case Flag.CompactBytes:
        return this.#fromBytes(keyFromRange(bytes, varintEnd(bytes, at), end));
      case Flag.Bytes:
        return this.#fromBytes(readMemcomparable(bytes, at, end));
      default:
        return KIND_OF_FLAG.get(flag) === this.kind ? this.cell(bytes, at, end) : this.#mismatch();
    }
  }

  #fromInt(value: Int): Value {
    const { kind, type } = this;
    if (kind === "int") return this.unsigned ? asUnsigned(value) : asSigned(value);
    if (kind === "duration") return durationFromNanos(value);
    if (kind === "time") return timeFromPacked(BigInt(value), type.tp, type.decimal, this.#zone);
    return this.#mismatch();
  }

  #fromBytes(value: string): Value {
    if (this.kind === "bytes") return value;
    return isHybrid(this.type) ? hybridValue(value, this.type) : this.#mismatch();
  }

  #time(high: number, low: number): Value {
    return timeFromPackedWords(high >>> 0, low >>> 0, this.type.tp, this.type.decimal, this.#zone);
  }

  #mismatch(): never {
    reject(`corrupt data: a value of column ${this.id} is not of type ${this.type.tp}`);
  }
}

/** These datums hold the same bytes as a cell. */
const KIND_OF_FLAG: ReadonlyMap<number, Kind> = new Map<number, Kind>([
  [Flag.Float, "real"],
  [Flag.Decimal, "decimal"],
  [Flag.Json, "json"],
  [Flag.Vector, "vector"],
]);

/** One, two, four or eight little-endian bytes. */
export function readCellInt(bytes: Uint8Array, start: number, end: number, unsigned: boolean): Int {
  switch (end - start) {
    case 1:
      return unsigned ? bytes[start]! : (bytes[start]! << 24) >> 24;
    case 2: {
      const value = bytes[start]! | (bytes[start + 1]! << 8);
      return unsigned ? value : (value << 16) >> 16;
    }
    case 4:
      return unsigned ? littleEndianWord(bytes, start) >>> 0 : littleEndianWord(bytes, start);
    case 8:
      return intOfWords(
        littleEndianWord(bytes, start + 4),
        littleEndianWord(bytes, start),
        unsigned,
      );
    default:
      return reject(`corrupt data: an integer has ${end - start} bytes`);
  }
}

function readMemcomparable(bytes: Uint8Array, start: number, end: number): string {
  let text = "";
  for (let at = start; at < end; at += 9)
    text += keyFromRange(bytes, at, at + bytes[at + 8]! - 0xf7);
  return text;
}
