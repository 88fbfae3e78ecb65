/** What an executor is built from, and the keys by which it groups rows. */
import { type Expr, ScalarFuncSig } from "../../protocol/gen/tipb.ts";
import { compileExpression } from "../compile/expressions.ts";
import type { EvalContext } from "../evaluation/context.ts";
import type { Expression } from "../expression/expression.ts";
import { groupKeyOf } from "../expression/ordering.ts";
import { reject } from "../failure.ts";
import type { Meter } from "../meter.ts";
import { collationOf } from "../text/collation.ts";
import { type FieldType, kindOf } from "../types/field-type.ts";
import type { Columns, Value } from "../types/value.ts";
import { type Ahead, aheadOf, offloadable, type RowExpression } from "./offload.ts";

export interface Scope {
  /** The column types of the input. */
  readonly types: readonly FieldType[];
  readonly context: EvalContext;
  readonly meter: Meter;
}

export function compileIn({ types, context }: Scope, expr: Expr | undefined): RowExpression {
  if (expr === undefined) return reject("an executor lacks an expression");
  return offloadable(compileExpression(expr, types, context), expr, types, context);
}

/** The column that `expression` refers to, if its strings are compared as bytes under `type`. */
export function binaryColumnOf(
  { context }: Scope,
  { column, kind }: Expression,
  type: FieldType,
): number | undefined {
  if (column === undefined || kind !== "bytes" || kindOf(type) !== "bytes") return undefined;
  return collationOf(type.collate, context.ports).binary ? column : undefined;
}

/** Per row: of a column, and of a function call. */
export const COLUMN_WORK = 16;
const CALL_WORK = 48;
const { InInt, InReal, InDecimal, InString, InTime, InDuration, InJson } = ScalarFuncSig;
const IN: ReadonlySet<number> = new Set([
  InInt,
  InReal,
  InDecimal,
  InString,
  InTime,
  InDuration,
  InJson,
]);

/** The work of an expression for one row, without what depends on the lengths of values. */
export function fixedWorkOf(expr: Expr | undefined): number {
  return COLUMN_WORK + callWork(expr);
}

function callWork(expr: Expr | undefined): number {
  if (expr === undefined || expr.children.length === 0) return 0;
  // IN charges for the candidates that are not in its hash set.
  const isLong = expr.children.length > 3 && !IN.has(expr.sig);
  let work = CALL_WORK + (isLong ? COLUMN_WORK * expr.children.length : 0);
  for (const child of expr.children) work += callWork(child);
  return work;
}

export type GroupKey = string | number | bigint | null;

/** Gives rows the same key if they are equal in all expressions, by their collations. */
export class Grouping {
  readonly expressions: readonly RowExpression[];
  readonly ahead: Ahead | undefined;
  readonly reads: readonly number[];
  readonly work: number;
  /** The grouping values of the row that `keyOf` saw last. */
  readonly values: Value[];
  readonly #keys: readonly ((value: NonNullable<Value>) => GroupKey)[];

  constructor(scope: Scope, exprs: readonly (Expr | undefined)[]) {
    this.expressions = exprs.map((expr) => compileIn(scope, expr));
    this.ahead = aheadOf(this.expressions);
    this.reads = this.expressions.flatMap(({ reads }) => reads);
    this.work = exprs.reduce((sum, expr) => sum + fixedWorkOf(expr), 0);
    this.values = exprs.map(() => null);
    this.#keys = this.expressions.map(({ kind, type }) => groupKeyOf(kind, type, scope.context));
  }

  keyOf(columns: Columns, row: number): GroupKey {
    const { expressions, values } = this;
    let joined = "";
    for (let i = 0; i < expressions.length; i++) {
      const value = (values[i] = expressions[i]!.at(columns, row));
      const key = value === null ? null : this.#keys[i]!(value);
      if (expressions.length === 1) return key;
      joined += typeof key === "string" ? `${key.length}:${key}` : `${key},`;
    }
    return joined;
  }
}
