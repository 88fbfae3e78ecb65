/** Compiles `tipb.Expr` trees. Anything unknown or malformed throws a `SqlError` that names it. */
import { ExprType, ScalarFuncSigName } from "../../protocol/gen/tipb.ts";
import type { Expr, FieldType as WireFieldType } from "../../protocol/gen/tipb.ts";
import { invalid } from "../types/errors.ts";
import {
  BINARY_COLLATION,
  MysqlType,
  fieldType,
  isHybrid,
  isUnsigned,
  kindOf,
} from "../types/field-type.ts";
import type { FieldType, Kind } from "../types/field-type.ts";
import { asSigned, asUnsigned } from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import type { Columns } from "../types/value.ts";
import { readAs } from "../expression/coercion.ts";
import type { EvalContext } from "../evaluation/context.ts";
import type { Evaluator, Expression } from "../expression/expression.ts";
import { decodeLiteral, signedWord } from "../expression/literal.ts";
import { truthOf } from "../expression/ordering.ts";
import { findSignature } from "./registry.ts";
import { COPY, hasLength, metered, TEXT } from "../evaluation/work.ts";

export const MAX_EXPRESSION_DEPTH = 1000;
/**
 * The work of compiling a node, a call, and each column that a call reads. All count as one row,
 * which also limits the calls that a row can go through to about 50,000.
 */
const NODE_WORK = 512;
const CALL_WORK = 4096;
const READ_WORK = 32;

export interface Condition {
  readonly reads: readonly number[];
  /** False for NULL. */
  readonly test: (columns: Columns, row: number) => boolean;
}

export function fieldTypeOf(wire: WireFieldType | undefined): FieldType {
  if (wire === undefined) throw invalid("an expression has no field type");
  return fieldType(wire.tp, wire);
}

/** The result has the kind of its type. `columnTypes` describes the batches that it will read. */
export function compileExpression(
  expr: Expr,
  columnTypes: readonly FieldType[],
  context: EvalContext,
): Expression {
  const root = compile(expr, columnTypes, context, 1);
  // A function can make a long result from short arguments.
  const compiled = expr.tp === ExprType.ScalarFunc ? metered(root, COPY, context.budget) : root;
  const kind = kindOf(compiled.type);
  if (compiled.kind === kind) return compiled;
  return {
    ...compiled,
    kind,
    at: readAs(compiled, kind, context),
    column: undefined,
    constant: undefined,
  };
}

export function conditionOf(compiled: Expression, context: EvalContext): Condition {
  const { kind, at, reads } = metered(compiled, TEXT, context.budget);
  if (kind === "int") return { reads, test: (columns, row) => (at(columns, row) ?? 0) !== 0 };
  const isTrue = truthOf<Kind>(kind);
  return {
    reads,
    test: (columns, row) => {
      const value = at(columns, row);
      return value !== null && isTrue(value, context);
    },
  };
}

function compile(
  expr: Expr,
  columnTypes: readonly FieldType[],
  context: EvalContext,
  depth: number,
): Expression {
  if (depth > MAX_EXPRESSION_DEPTH)
    throw invalid(`an expression is nested more than ${MAX_EXPRESSION_DEPTH} levels deep`);
  const { budget } = context;
  budget.charge(NODE_WORK);
  if (expr.tp === ExprType.ColumnRef) return columnReference(expr, columnTypes);
  if (expr.tp !== ExprType.ScalarFunc) {
    const type = fieldTypeOf(expr.fieldType);
    const [kind, constant] = decodeLiteral(expr, type, context.zone);
    return { type, kind, at: () => constant, column: undefined, constant, reads: [] };
  }

  const found = findSignature(expr.sig);
  if (found === undefined)
    throw invalid(`scalar function ${ScalarFuncSigName(expr.sig)} is not supported`);
  const { name, kind, build, rate } = found;
  budget.charge(CALL_WORK);
  const type = resultType(name, fieldTypeOf(expr.fieldType));
  const args = expr.children.map((child) => {
    const arg = compile(child, columnTypes, context, depth + 1);
    budget.charge(READ_WORK * arg.reads.length);
    return rate === undefined ? arg : metered(arg, rate, budget);
  });
  const at = build({ name, type, args, metadata: expr.val, context });
  const reads = [...new Set(args.flatMap((arg) => arg.reads))];
  return {
    type,
    kind,
    at: kind === "int" ? withSignOf(type, at) : at,
    column: undefined,
    constant: undefined,
    reads,
    hasVariableCost:
      hasLength(kind) || args.some((arg) => hasLength(arg.kind) || arg.hasVariableCost === true),
  };
}

/** TiDB labels a cast to BINARY with the collation of the connection. */
function resultType(name: string, type: FieldType): FieldType {
  const isBinaryCast = name.endsWith("AsString") && type.charset === "binary";
  return isBinaryCast ? { ...type, collate: -BINARY_COLLATION } : type;
}

function columnReference(expr: Expr, columnTypes: readonly FieldType[]): Expression {
  const column = Number(signedWord(expr.val));
  const stored = columnTypes[column];
  if (stored === undefined)
    throw invalid(`an expression refers to column ${column} of ${columnTypes.length}`);
  const kind = kindOf(stored);
  // The reference adds what a scan does not state, such as the character set and a COLLATE clause.
  const declared = expr.fieldType === undefined ? stored : fieldTypeOf(expr.fieldType);
  const agrees = isHybrid(stored)
    ? declared.tp === stored.tp && declared.elems.length >= stored.elems.length
    : kindOf(declared) === kind && declared.tp !== MysqlType.Null;
  const type = agrees ? declared : stored;
  const at: Evaluator = (columns, row) => columns[column]![row] ?? null;
  const reference = { type, kind, at, column, constant: undefined, reads: [column] };
  if (kind !== "int" || isUnsigned(type) === isUnsigned(stored)) return reference;
  return { ...reference, at: withSignOf(type, at), column: undefined };
}

/** TiDB passes 64 bits between functions, and the field type says whether they have a sign. */
function withSignOf(type: FieldType, at: Evaluator): Evaluator {
  const reinterpret = isUnsigned(type) ? asUnsigned : asSigned;
  return (columns, row) => {
    const value = at(columns, row) as Int | null;
    return value === null || (typeof value === "number" && value >= 0) ? value : reinterpret(value);
  };
}
