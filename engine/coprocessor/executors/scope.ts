/** What an executor is built from, and the keys by which it groups rows. */
import type { Expr } from "../../protocol/gen/tipb.ts";
import { compileExpression } from "../expression/compile.ts";
import type { EvalContext } from "../expression/context.ts";
import type { Expression } from "../expression/expression.ts";
import { groupKeyOf } from "../expression/ordering.ts";
import { reject } from "../failure.ts";
import type { Meter } from "../meter.ts";
import type { FieldType } from "../types/field-type.ts";
import type { Columns, Value } from "../types/value.ts";

export interface Scope {
  /** Of the input. */
  readonly types: readonly FieldType[];
  readonly context: EvalContext;
  readonly meter: Meter;
}

export const compileIn = ({ types, context }: Scope, expr: Expr | undefined): Expression =>
  compileExpression(expr ?? reject("an executor lacks an expression"), types, context);

export type GroupKey = string | number | bigint | null;

/** Gives rows the same key if they are equal in all expressions, by their collations. */
export class Grouping {
  readonly expressions: readonly Expression[];
  readonly reads: readonly number[];
  /** Of the row that `keyOf` saw last. */
  readonly values: Value[];
  readonly #keys: readonly ((value: NonNullable<Value>) => GroupKey)[];

  constructor(scope: Scope, exprs: readonly (Expr | undefined)[]) {
    this.expressions = exprs.map((expr) => compileIn(scope, expr));
    this.reads = this.expressions.flatMap(({ reads }) => reads);
    this.values = exprs.map(() => null);
    this.#keys = this.expressions.map(({ kind, type }) =>
      groupKeyOf(kind, type, scope.context.ports),
    );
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
