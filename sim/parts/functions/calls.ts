/**
 * Evaluates a call that is written as text, in the notation of docs/design/coprocessor.md#testing.
 */
import { compileExpression } from "../../../engine/coprocessor/compile/expressions.ts";
import { evalContext, EvalFlag, SqlMode } from "../../../engine/coprocessor/evaluation/context.ts";
import { bytesOf } from "../../../engine/coprocessor/text/utf8.ts";
import { SqlError } from "../../../engine/coprocessor/types/errors.ts";
import * as types from "../../../engine/coprocessor/types/field-type.ts";
import { intOf } from "../../../engine/coprocessor/types/integer.ts";
import type { Value } from "../../../engine/coprocessor/types/value.ts";
import { type Expr, ExprType } from "../../../engine/protocol/gen/tipb.ts";
import { SIMULATED_PORTS, SIMULATED_ZONE } from "../../kernel/machines/eval-ports.ts";
import { columnAt, literal, typed } from "../../workloads/typed-table/expressions.ts";
import { WARNS } from "../../workloads/typed-table/queries.ts";
import { signatureOf } from "../../workloads/typed-table/signatures.ts";

const { LongLong: int, Double: real, NewDecimal: decimal, Datetime: time } = types.MysqlType;
const { Duration: duration, Json: json, VarString } = types.MysqlType;
const TEXT = { collate: -46, charset: "utf8mb4", elems: ["b", "a"] };
const NAMED = { tp: types.MysqlType, flag: types.FieldFlag, sqlMode: SqlMode, flags: EvalFlag };
const WORDS = new Map<string, object>([
  ...Object.entries(NAMED).flatMap(([field, names]) =>
    Object.entries(names).map(([name, value]) => [name, { [field]: value }] as const),
  ),
  ...["ascii", "latin1", "gbk", "gb18030"].map((charset) => [charset, { charset }] as const),
  ["binary", { charset: "binary", collate: -63 }],
  ["Daylight", { zone: SIMULATED_PORTS.zones(SIMULATED_ZONE) }],
]);
/** Values of these kinds are read and shown by casts, which have examples of their own. */
const CAST = /^(Decimal|Time|Duration|Json)$/i;

export const bytesIn = (text: string): string =>
  bytesOf(text.replace(/(.)×(\d+)/g, (_, one: string, count: string) => one.repeat(+count)))
    .replace(/\\x(\w\w)/g, (_, code: string) => String.fromCharCode(parseInt(code, 16)))
    .replace("''", "");

/** The type of a value of `kind`, and the settings of a request, as `words` change them. */
function optionsOf(kind: string, words: string): types.FieldType {
  const changes = words.split(".").map((word) => {
    const [, field, number] = /^(flen|decimal|collate)(-?\d+)$/.exec(word) ?? [];
    return field === undefined ? WORDS.get(word) : { [field]: Number(number) };
  });
  const tp = { int, real, decimal, time, duration, json }[kind] ?? VarString;
  return Object.assign(types.fieldType(tp, TEXT), ...changes) as types.FieldType;
}

/** The value and " !CODE" for each warning, or "error CODE". An argument may be a column. */
export function outcomeOf(head: string, args: readonly string[], isColumn: () => boolean): string {
  const [columns, columnTypes]: [Value[][], types.FieldType[]] = [[], []];
  const call = (name: string, given: readonly (string | Expr)[]): Expr => {
    const { sig, result, args: domains = [] } = signatureOf(name);
    const children = given.map((one, i) => (typeof one === "string" ? read(one, domains[i]) : one));
    const val = Uint8Array.of(8, Number(name.includes("InSetOperation")));
    return typed(optionsOf(result, name), { tp: ExprType.ScalarFunc, sig, children, val });
  };
  const read = (written: string, domain = /^-?\d+$/.test(written) ? "Int" : "String"): Expr => {
    const [, inner, innerArgs = ""] = /^([A-Z][\w.]+)\((.*)\)$/.exec(written) ?? [];
    if (inner !== undefined) return call(inner, innerArgs.split(", "));
    const [, words = "", text = ""] = /^(?:<(.*?)>)?(.*)$/.exec(written)!;
    if (CAST.test(domain) && words === "") {
      const digits = /\.(\d+)$/.exec(text)?.[1]?.length ?? 0;
      const date = domain === "Time" && !text.includes(" ") ? ".Date" : "";
      return call(`CastStringAs${domain}.ParseToJson.decimal${digits}${date}`, [text]);
    }
    const isInt = /Int|small|escape|position|period/.test(domain);
    const type = optionsOf(isInt ? "int" : domain.toLowerCase(), words);
    const parse = { int: () => intOf(BigInt(text)), real: Number }[types.kindOf(type) as string];
    const value = text === "NULL" ? null : (parse ?? bytesIn)(text);
    if (domain === "unit" || !isColumn()) return literal(value, type);
    columns.push([value]);
    return columnAt(columnTypes.push(type) - 1, type);
  };
  const [{ result }, expr] = [signatureOf(head), call(head, args)];
  const show = `Cast${result[0]!.toUpperCase()}${result.slice(1)}AsString`;
  const context = evalContext(SIMULATED_PORTS, { flags: WARNS, ...optionsOf(result, head) });
  try {
    const shown = CAST.test(result) ? call(show, [expr]) : expr;
    const value = compileExpression(shown, columnTypes, context).at(columns, 0) ?? "NULL";
    return [value as string, ...context.warnings.map(({ code }) => code)].join(" !");
  } catch (error) {
    if (error instanceof SqlError) return `error ${error.code}`;
    throw error;
  }
}
