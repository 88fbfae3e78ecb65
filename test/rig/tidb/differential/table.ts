/** The table of the differential test: a column for each type and collation, most with an index. */
import type { Random } from "./random.ts";
import * as values from "./values.ts";

export interface Column {
  readonly name: string;
  readonly type: string;
  /** The sort of argument that it serves as. */
  readonly sort: string;
  readonly literal: values.Literal;
}

export interface Layout {
  /** An integer handle, a string handle, or a hidden row id. */
  readonly handle: "int" | "common" | "hidden";
  readonly rowFormat: 1 | 2;
  readonly chunks: boolean;
  readonly zone: string;
}

export const ROWS = 24;

const UNICODE_COLLATIONS = [
  "utf8mb4_bin",
  "utf8mb4_general_ci",
  "utf8mb4_unicode_ci",
  "utf8mb4_0900_ai_ci",
  "utf8mb4_0900_bin",
];
const NARROW_COLLATIONS = [
  "utf8_bin",
  "utf8_general_ci",
  "utf8_unicode_ci",
  "gbk_bin",
  "gbk_chinese_ci",
];

const columns = (sort: string, literal: values.Literal, types: Record<string, string>): Column[] =>
  Object.entries(types).map(([name, type]) => ({ name: `c_${name}`, type, sort, literal }));
const collated = (names: string[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, `varchar(20) collate ${name}`]));

export const COLUMNS: readonly Column[] = [
  ...columns("small", values.small, { small: "smallint", utiny: "tinyint unsigned" }),
  ...columns("int", values.integer, {
    tiny: "tinyint",
    medium: "mediumint",
    int: "int",
    uint: "int unsigned",
    big: "bigint",
    ubig: "bigint unsigned",
  }),
  ...columns("hybrid", values.words("0 1 65 97 12594"), { bit: "bit(16)" }),
  ...columns("hybrid", values.words("0 1901 1999 2024 2155"), { year: "year" }),
  ...columns("hybrid", values.strings("b|a|12|C"), {
    enum: "enum('b','a','12','C')",
    set: "set('b','a','12','C')",
  }),
  ...columns("real", values.real, { float: "float", double: "double", udouble: "double unsigned" }),
  ...columns("decimal", values.decimal, {
    money: "decimal(10,2)",
    whole: "decimal(20,0) unsigned",
    dec: "decimal(30,8)",
    wide: "decimal(65,30)",
  }),
  ...columns("text", values.text, {
    ...collated(UNICODE_COLLATIONS),
    char: "char(8)",
    text: "text",
  }),
  ...columns("text", values.chinese, collated(NARROW_COLLATIONS)),
  ...columns("text", values.ascii, collated(["ascii_bin", "latin1_bin"])),
  ...columns("text", values.binary, {
    binary: "binary(4)",
    varbinary: "varbinary(20)",
    blob: "blob",
  }),
  ...columns("numeral", values.numeral, { numeral: "varchar(80)" }),
  ...columns("timeText", values.timeText, { timetext: "varchar(40)" }),
  ...columns("jsonText", values.json, { jsontext: "text" }),
  ...columns("uuid", values.uuid, { uuid: "varchar(40)" }),
  ...columns("period", values.words("1 6912 7001 199912 202402 999912"), { period: "int" }),
  ...columns("time", values.datetime, {
    date: "date",
    datetime: "datetime",
    datetime6: "datetime(6)",
    timestamp: "timestamp null",
    timestamp3: "timestamp(3) null",
  }),
  ...columns("duration", values.duration, { time: "time", time2: "time(2)", time6: "time(6)" }),
  ...columns("json", values.json, { json: "json", json2: "json" }),
  ...columns("vector", values.vector, { vector: "vector", vector3: "vector(3)" }),
];

/** Each has an index of its name, on itself and `c_period`, in the indexed copy of the table. */
export const INDEXED: readonly Column[] = COLUMNS.filter(
  ({ sort }) => !/json|vector|period|uuid/.test(sort),
);

export const idOf = (row: number, { handle }: Layout): string =>
  handle === "common" ? `'K${10 + row}'` : String(row);

/** `n` numbers the rows too, but the planner does not know that it is unique. */
export function createTable(name: string, { handle }: Layout, indexed: readonly Column[]): string {
  const definitions = [
    `id ${handle === "common" ? "varchar(4) collate utf8mb4_general_ci" : "int"}`,
    "n int",
    ...COLUMNS.map((column) => `${column.name} ${column.type}`),
    `primary key (id) ${handle === "hidden" ? "nonclustered" : "clustered"}`,
    ...indexed.map((column, i) => {
      const key = `${column.name}${/^(text|blob)/.test(column.type) ? "(2)" : ""}, c_period`;
      return i % 3 === 0 ? `unique ${column.name} (${key}, n)` : `key ${column.name} (${key})`;
    }),
  ];
  return `create table ${name} (${definitions.join(", ")})`;
}

/** TiDB clips the values that a column cannot hold. */
export function insertRows(name: string, layout: Layout, random: Random): string {
  const rows = Array.from({ length: ROWS }, (_, row) => {
    const cells = COLUMNS.map(({ literal }) => (random.percent(10) ? "null" : literal(random)));
    return `(${idOf(row, layout)}, ${row}, ${cells.join(", ")})`;
  });
  return `insert ignore into ${name} values ${rows.join(", ")}`;
}
