/** The types and edge values of columns, literals and function results. */
import {
  documentOf,
  durationNode,
  opaqueNode,
  timeNode,
} from "../../../engine/coprocessor/json/builder.ts";
import { parseJson } from "../../../engine/coprocessor/json/text.ts";
import { bytesOf } from "../../../engine/coprocessor/text/utf8.ts";
import { packDate } from "../../../engine/coprocessor/time/calendar.ts";
import { DAY, HOUR, MAX_DURATION } from "../../../engine/coprocessor/time/duration.ts";
import { makeTime, type Time } from "../../../engine/coprocessor/time/time.ts";
import { parseDecimal } from "../../../engine/coprocessor/types/decimal-text.ts";
import {
  FieldFlag,
  type FieldType,
  fieldType,
  MysqlType,
} from "../../../engine/coprocessor/types/field-type.ts";
import type { Value } from "../../../engine/coprocessor/types/value.ts";

export interface Domain {
  /** The kind of argument that it serves as. Several domains may have one name. */
  readonly name: string;
  readonly type: FieldType;
  readonly values: readonly Value[];
}

const domain = (
  name: string,
  tp: number,
  values: readonly Value[],
  fields?: Partial<FieldType>,
): Domain => ({ name, type: fieldType(tp, fields), values });

const split = (lists: readonly string[]): string[] => lists.join("|").split("|").map(bytesOf);

const texts = (name: string, ...lists: string[]): Domain =>
  domain(name, MysqlType.VarString, split(lists), { collate: -46, charset: "utf8mb4" });

const STRINGS = split([
  "|a|A |a |abc|aBc  |ß|É|é|中文|😀a|a%c|12|-1.5e1x|1e400|99999999999999999999",
]);

const collated = (collate: number, charset: string): Domain =>
  domain("String", MysqlType.Varchar, STRINGS, { collate: -collate, charset });

function decimals(flen: number, decimal: number, list: string): Domain {
  const values = split([list]).map((text) => parseDecimal(text).value);
  return domain("Decimal", MysqlType.NewDecimal, values, { flen, decimal });
}

function times(tp: number, decimal: number, ...fields: (readonly number[])[]): Domain {
  const values = fields.map(([year = 0, month = 0, day = 0, micros = 0]): Time =>
    makeTime(packDate(year, month, day), micros, tp, decimal),
  );
  return domain("Time", tp, values, { decimal });
}

function vector(...elements: number[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(4 + 4 * elements.length));
  view.setUint32(0, elements.length, true);
  for (const [i, element] of elements.entries()) view.setFloat32(4 + 4 * i, element, true);
  return new Uint8Array(view.buffer);
}

const JSON_TEXTS = [
  String.raw`null|true|0|-1|2.5|1e20|18446744073709551615|"12"|"é\n\u2028\ud83d\ude00"|"2024-02-29"`,
  '[]|[1,[2,"a"],{"a":1}]|[1,2.5]|{"a":1}|{"a":{"a":[0,1],"b":null},"c d":false}',
];
const JSON_VALUES = [
  ...split(JSON_TEXTS).map((text) => parseJson(text)),
  timeNode(makeTime(packDate(2024, 2, 29), HOUR, MysqlType.Datetime, 6)),
  durationNode(-HOUR),
  opaqueNode(MysqlType.Blob, "\xff\0"),
].map(documentOf);

const UNSIGNED = { flag: FieldFlag.Unsigned };
const MEMBERS = { elems: ["b", "a", "12"], collate: -46, charset: "utf8mb4" };

/** Positions in `COLUMNS`. */
export const Column = { Id: 0, Small: 1, Big: 2, Indexed: 3 } as const;

export const COLUMNS: readonly Domain[] = [
  domain("id", MysqlType.LongLong, [0]),
  domain("small", MysqlType.Short, [0, 1, 2, 3, 16, -1, -10]),
  domain("Int", MysqlType.LongLong, [0, 7, -129, 70_000, 20_240_229, -(2n ** 63n), 2n ** 63n - 1n]),
  collated(45, "utf8mb4"),
  domain("Int", MysqlType.LongLong, [0, 200, 20_240_229_235_959, 2n ** 64n - 1n], UNSIGNED),
  domain("Int", MysqlType.Long, [0, 1, -2, 59, 1230, 738_000]),
  domain("hybrid", MysqlType.Year, [0, 1901, 2024]),
  domain("hybrid", MysqlType.Bit, [0, 97, 12_594], { ...UNSIGNED, flen: 16 }),
  domain("hybrid", MysqlType.Enum, [1, 2, 3], MEMBERS),
  domain("hybrid", MysqlType.Set, [0, 2, 5], MEMBERS),
  domain("Real", MysqlType.Float, [1, -0.5, 2.5, 30, Math.fround(0.1)]),
  domain("Real", MysqlType.Double, [0, 0.9, 1e-7, 20_240_229.5, 2 ** 63, -1e300, 1.7e308]),
  decimals(12, 2, "0.00|0.50|-2.50|1.00|20240229.00|1710054000.25"),
  decimals(65, 10, `0.0000000001|-9223372036854775808.5000000000|${"9".repeat(55)}.9999999999`),
  domain("String", MysqlType.Blob, ["", "a\0", "\xff", "\xe4\xb8", "\x83\x69", "12345"], {
    charset: "binary",
  }),
  ...[46, 224, 255, 309].map((collate) => collated(collate, "utf8mb4")),
  collated(87, "gbk"),
  collated(248, "gb18030"),
  times(MysqlType.Date, 0, [], [2024, 2], [1, 1, 1], [2021, 1, 3], [2024, 1, 31], [9999, 12, 31]),
  times(MysqlType.Datetime, 6, [], [1999, 12, 31, DAY - 1], [2024, 3, 10, 2.5 * HOUR]),
  times(MysqlType.Timestamp, 3, [], [1971, 1, 1, 1000], [2024, 7, 1], [2024, 11, 3, 5.5 * HOUR]),
  domain("Duration", MysqlType.Duration, [0, -500_000, DAY - 1, MAX_DURATION], { decimal: 6 }),
  domain("Json", MysqlType.Json, JSON_VALUES),
  domain("Json", MysqlType.Json, JSON_VALUES.slice(10)),
  domain("VectorFloat32", MysqlType.VectorFloat32, [
    vector(0, 0),
    vector(1, 2),
    vector(0.1, -1e15),
  ]),
  texts(
    "timeText",
    "x|240229|2402291030.5|24-2-9|2023-02-29|2024-02-29 10:30:59.5+05:30|2024-02-29T10:30:59Z",
    "2024-02-29 10:30:59.12x|2024-03-10 02:30:00|1 2:3:4|-839:00:00|1234.5",
  ),
  texts("jsonText", ...JSON_TEXTS),
];

/** Arguments that are always literals. */
export const LITERALS: readonly Domain[] = [
  texts("path", '$|$.a|$.a.a[1]|$."c d"|$[0]|$[5]|$[last - 1]|$[2].b|$.*|$[*]|$**.a|$[0 to 1]|$.'),
  texts("like", "%|_|a%|%B%|a\\%c|中_|%é"),
  texts("regexp", "a|^.|(a)(b)?|\\d+|é$|("),
  texts("replacement", "|<\\0>|\\1"),
  texts("matchType", "|i|cs"),
  texts("format", "%a%b%c%D%d%e%f%H%h%I%i%j%k%l%M%m%p%r%S%s%T%U%u%V%v%W%w%X%x%Y%y%%|%q é%"),
  texts("unit", "MICROSECOND|SECOND|HOUR|DAY|WEEK|MONTH|YEAR|DAY_MICROSECOND|YEAR_MONTH"),
  texts("interval", "1|-1 2|1.5|1 2:3:4.5|x"),
  texts("uuid", "6ccd780c-baba-1026-9564-5b8c656024db|019b144087b77380ab00ce413e795004|x"),
  domain("period", MysqlType.Long, [6912, 7001, 202_402, 13]),
  domain("escape", MysqlType.Long, [92]),
  domain("position", MysqlType.Long, [1, 1, 1, 2]),
];

/** Further result types, to which casts round, cut or pad. */
export const CAST_TYPES: readonly FieldType[] = [
  fieldType(MysqlType.Double, { flen: 8, decimal: 2 }),
  fieldType(MysqlType.String, { flen: 4, charset: "binary" }),
  fieldType(MysqlType.Varchar, { flen: 2, collate: -46, charset: "utf8mb4" }),
  fieldType(MysqlType.Blob, { flen: 2, collate: -46, charset: "utf8mb4" }),
  fieldType(MysqlType.Duration, { decimal: 0 }),
  fieldType(MysqlType.Json, { flag: FieldFlag.ParseToJson }),
];
