/** Builds `tipb.Expr` trees as TiDB sends them, and evaluates them. */
import { compileExpression } from "../../../../engine/coprocessor/compile/expressions.ts";
import { EvalFlag, evalContext } from "../../../../engine/coprocessor/evaluation/context.ts";
import { textOf } from "../../../../engine/coprocessor/text/utf8.ts";
import { encodeDecimal } from "../../../../engine/coprocessor/types/decimal-codec.ts";
import { displayDecimal, parseDecimal } from "../../../../engine/coprocessor/types/decimal-text.ts";
import type { Decimal } from "../../../../engine/coprocessor/types/decimal.ts";
import { SqlError } from "../../../../engine/coprocessor/types/errors.ts";
import { FieldFlag, MysqlType } from "../../../../engine/coprocessor/types/field-type.ts";
import { Expr, ExprType, ScalarFuncSig } from "../../../../engine/protocol/gen/tipb.ts";
import type { FieldType } from "../../../../engine/protocol/gen/tipb.ts";
import { platformPorts } from "../../../../server/coprocessor/ports.ts";

export const INT: FieldType = {
  tp: MysqlType.LongLong,
  flag: 0,
  flen: -1,
  decimal: -1,
  collate: -46,
  charset: "utf8mb4",
  elems: [],
  array: false,
};
export const UINT: FieldType = { ...INT, flag: FieldFlag.Unsigned };
export const REAL: FieldType = { ...INT, tp: MysqlType.Double };
export const DECIMAL: FieldType = { ...INT, tp: MysqlType.NewDecimal };
export const TEXT: FieldType = { ...INT, tp: MysqlType.VarString };

/** A `bigint` stands for an integer, a `number` for a double. */
export type Operand = Expr | bigint | number | string | null;

const SIGN = 1n << 63n;
const SELECT: number = EvalFlag.TruncateAsWarning | EvalFlag.DivisionByZeroAsWarning;

export function leaf(tp: ExprType, fieldType: FieldType, value: Uint8Array | bigint): Expr {
  const val =
    typeof value === "bigint"
      ? Buffer.from(BigInt.asUintN(64, value).toString(16).padStart(16, "0"), "hex")
      : value;
  return Expr.make({ tp, fieldType, val });
}

export const dec = (text: string): Expr =>
  leaf(ExprType.MysqlDecimal, DECIMAL, encodeDecimal(parseDecimal(text).value));
export const column = (offset: bigint, type: FieldType): Expr =>
  leaf(ExprType.ColumnRef, type, offset + SIGN);

export function call(
  name: keyof typeof ScalarFuncSig,
  fieldType: FieldType,
  ...args: Operand[]
): Expr {
  return Expr.make({
    tp: ExprType.ScalarFunc,
    sig: ScalarFuncSig[name],
    fieldType,
    children: args.map(literal),
  });
}

/** The value as text followed by " warning CODE" for each warning, or "error CODE". */
export function evaluate(expr: Expr, flags: number = SELECT): string {
  const context = evalContext(platformPorts, { flags, nowMs: 1_700_000_000_000 });
  try {
    const value = compileExpression(expr, [], context).at([], 0) ?? "NULL";
    const text =
      typeof value === "object" ? displayDecimal(value as Decimal) : textOf(String(value));
    return text + context.warnings.map(({ code }) => ` warning ${code}`).join("");
  } catch (error) {
    if (error instanceof SqlError) return `error ${error.code}`;
    throw error;
  }
}

function literal(value: Operand): Expr {
  if (value === null) return leaf(ExprType.Null, { ...INT, tp: MysqlType.Null }, new Uint8Array());
  if (typeof value === "object") return value;
  if (typeof value === "string") return leaf(ExprType.String, TEXT, Buffer.from(value));
  if (typeof value === "bigint")
    return value < SIGN
      ? leaf(ExprType.Int64, INT, value + SIGN)
      : leaf(ExprType.Uint64, UINT, value);
  const bits = new BigUint64Array(Float64Array.of(value).buffer)[0]!;
  return leaf(ExprType.Float64, REAL, value < 0 ? ~bits : bits | SIGN);
}
