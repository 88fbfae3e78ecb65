/**
 * Compiled expressions. Types, collations and constants are resolved once per request; what remains
 * is a closure that reads one row of a column batch. Intermediate results therefore need no
 * columns, and a branch that is not taken raises no error.
 */
import type { FieldType, Kind } from "../types/field-type.ts";
import type { Columns, Value } from "../types/value.ts";
import type { EvalContext } from "../evaluation/context.ts";

/** May throw `SqlError`. */
export type Evaluator<K extends Kind = Kind> = (columns: Columns, row: number) => Value<K>;

export interface Expression {
  readonly type: FieldType;
  readonly kind: Kind;
  readonly at: Evaluator;
  /** The offset of the column, if the expression is a reference to one. */
  readonly column: number | undefined;
  /** The value, if the expression is a literal. */
  readonly constant: Value | undefined;
  /** The offsets of all columns that `at` may read. */
  readonly reads: readonly number[];
  /**
   * True if the expression calls a function that reads or makes a string, a JSON document or a
   * vector.
   */
  readonly hasVariableCost?: boolean;
}

/** One use of a function in an expression. */
export interface Call {
  /** The name of the signature, as in `tipb.ScalarFuncSig`. */
  readonly name: string;
  /** The type of the result. Its collation is the one with which the function compares. */
  readonly type: FieldType;
  readonly args: readonly Expression[];
  readonly metadata: Uint8Array;
  readonly context: EvalContext;
}

export interface Signature {
  readonly kind: Kind;
  readonly build: (call: Call) => Evaluator;
}

/** The signatures, by the names of `tipb.ScalarFuncSig`. */
export type Signatures = Readonly<Record<string, Signature>>;
