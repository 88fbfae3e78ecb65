/** MySQL's column types, and the kind of value that represents each in memory. */

export const MysqlType = {
  Unspecified: 0,
  Tiny: 1,
  Short: 2,
  Long: 3,
  Float: 4,
  Double: 5,
  Null: 6,
  Timestamp: 7,
  LongLong: 8,
  Int24: 9,
  Date: 10,
  Duration: 11,
  Datetime: 12,
  Year: 13,
  NewDate: 14,
  Varchar: 15,
  Bit: 16,
  VectorFloat32: 225,
  Json: 245,
  NewDecimal: 246,
  Enum: 247,
  Set: 248,
  TinyBlob: 249,
  MediumBlob: 250,
  LongBlob: 251,
  Blob: 252,
  VarString: 253,
  String: 254,
  Geometry: 255,
} as const;

export const FieldFlag = {
  NotNull: 0x1,
  PrimaryKey: 0x2,
  Unsigned: 0x20,
  Zerofill: 0x40,
  Binary: 0x80,
  ParseToJson: 0x4_0000,
  IsBoolean: 0x8_0000,
  EnumSetAsInt: 0x20_0000,
} as const;

/** The value of `flen` and `decimal` in a type that does not state them. */
export const UNSPECIFIED = -1;
export const BINARY_COLLATION = 63;

export interface FieldType {
  readonly tp: number;
  readonly flag: number;
  readonly flen: number;
  readonly decimal: number;
  /** As on the wire: negative while TiDB's new collations are enabled. */
  readonly collate: number;
  readonly charset: string;
  /** The names of an ENUM or SET, as byte strings. */
  readonly elems: readonly string[];
}

export type Kind = "int" | "real" | "decimal" | "bytes" | "time" | "duration" | "json" | "vector";

export function fieldType(tp: number, fields: Partial<FieldType> = {}): FieldType {
  return {
    tp,
    flag: fields.flag ?? 0,
    flen: fields.flen ?? UNSPECIFIED,
    decimal: fields.decimal ?? UNSPECIFIED,
    collate: fields.collate ?? -BINARY_COLLATION,
    charset: fields.charset ?? "",
    elems: fields.elems ?? [],
  };
}

/** ENUM, SET and BIT are held as integers: the position from 1, the mask and the bits. */
export function kindOf(type: FieldType): Kind {
  switch (type.tp) {
    case MysqlType.Tiny:
    case MysqlType.Short:
    case MysqlType.Int24:
    case MysqlType.Long:
    case MysqlType.LongLong:
    case MysqlType.Year:
    case MysqlType.Bit:
    case MysqlType.Enum:
    case MysqlType.Set:
      return "int";
    case MysqlType.Float:
    case MysqlType.Double:
      return "real";
    case MysqlType.NewDecimal:
      return "decimal";
    case MysqlType.Date:
    case MysqlType.Datetime:
    case MysqlType.Timestamp:
      return "time";
    case MysqlType.Duration:
      return "duration";
    case MysqlType.Json:
      return "json";
    case MysqlType.VectorFloat32:
      return "vector";
    default:
      return "bytes";
  }
}

export const hasFlag = (type: FieldType, flag: number): boolean => (type.flag & flag) !== 0;
export const isUnsigned = (type: FieldType): boolean => hasFlag(type, FieldFlag.Unsigned);

/** Whether values can be read both as integers and as strings. */
export const isHybrid = ({ tp }: FieldType): boolean =>
  tp === MysqlType.Enum || tp === MysqlType.Set || tp === MysqlType.Bit;

export const isBinaryString = (type: FieldType): boolean =>
  Math.abs(type.collate) === BINARY_COLLATION && kindOf(type) === "bytes";
