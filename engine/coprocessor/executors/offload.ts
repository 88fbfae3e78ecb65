/**
 * Keeps costly rows off the store's thread. An expression cannot pause, so its evaluation is
 * abandoned when it exceeds `Offload.inlineWork`, and repeated on another thread while the request
 * is suspended. Executors evaluate each row ahead for that:
 *
 *     if (ahead?.overruns(columns, row)) yield* ahead.finish();
 *     const value = expression.at(columns, row);
 */
import type { Expr } from "../../protocol/gen/tipb.ts";
import type { Steps } from "../evaluation/budget.ts";
import { type EvalContext, warn } from "../evaluation/context.ts";
import type { Evaluator, Expression } from "../expression/expression.ts";
import type { Offload } from "../expression/ports.ts";
import { SqlError } from "../types/errors.ts";
import type { FieldType } from "../types/field-type.ts";
import type { Columns, Value } from "../types/value.ts";

/** An expression whose `at` returns the value that was evaluated ahead, if there is one. */
export interface RowExpression extends Expression {
  readonly offloadable?: Offloadable;
}

export function offloadable(
  expression: Expression,
  expr: Expr,
  types: readonly FieldType[],
  context: EvalContext,
): RowExpression {
  const { offload } = context.ports;
  if (offload === undefined || expression.hasVariableCost !== true) return expression;
  const state = new Offloadable(expression, context, offload, { expr, types });
  return { ...expression, at: state.at, offloadable: state };
}

export class Offloadable {
  readonly context: EvalContext;
  readonly inlineWork: number;
  readonly #expression: Expression;
  readonly #elsewhere: ReturnType<Offload["prepare"]>;
  #value: Value | undefined;
  /** Set while the last row was costly, so that the next one wastes no attempt. */
  #isCostly = false;

  constructor(
    expression: Expression,
    context: EvalContext,
    offload: Offload,
    plan: { readonly expr: Expr; readonly types: readonly FieldType[] },
  ) {
    this.#expression = expression;
    this.context = context;
    this.inlineWork = offload.inlineWork;
    const { flags, sqlMode, zoneOfRequest, nowMs, divPrecisionIncrement, maxWarnings } = context;
    const settings = { flags, sqlMode, zoneOfRequest, nowMs, divPrecisionIncrement, maxWarnings };
    this.#elsewhere = offload.prepare({ ...plan, settings });
  }

  readonly at: Evaluator = (columns, row) => {
    const value = this.#value;
    this.#value = undefined;
    return value === undefined ? this.#expression.at(columns, row) : value;
  };

  /** False if the row needs more than `work`. The attempt then leaves no warning. */
  tryInline(columns: Columns, row: number, work: number): boolean {
    if (this.#isCostly) return false;
    const { context } = this;
    const { warningCount } = context;
    const { length } = context.warnings;
    this.#value = context.budget.within(work, this.#expression.at, columns, row);
    if (this.#value !== undefined) return true;
    context.warningCount = warningCount;
    context.warnings.length = length;
    return false;
  }

  *offload(columns: Columns, row: number): Steps {
    const { context } = this;
    const values = this.#expression.reads.map((offset) => columns[offset]![row] ?? null);
    const steps = this.#elsewhere(values);
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) {
      context.budget.endSlice();
      yield;
    }
    const result = step.value;
    if (!result.ok) throw new SqlError(result.code, result.message);
    for (const { code, message } of result.warnings) warn(context, code, message);
    context.warningCount += result.warningCount - result.warnings.length;
    this.#isCostly = result.work > this.inlineWork;
    this.#value = result.value;
  }
}

/** Undefined if none of the expressions can be costly. */
export function aheadOf(expressions: readonly RowExpression[]): Ahead | undefined {
  const all = expressions.flatMap((expression) => expression.offloadable ?? []);
  return all.length === 0 ? undefined : new Ahead(all);
}

/** Evaluates the expressions that an executor needs for one row. They share `inlineWork`. */
export class Ahead {
  readonly #all: readonly Offloadable[];
  /** Where `overruns` has stopped. */
  #next = 0;
  #columns: Columns = [];
  #row = 0;

  constructor(all: readonly Offloadable[]) {
    this.#all = all;
  }

  /** If true, `finish` must follow. */
  overruns(columns: Columns, row: number): boolean {
    this.#columns = columns;
    this.#row = row;
    this.#next = 0;
    return this.#continueInline();
  }

  *finish(): Steps {
    do yield* this.#all[this.#next++]!.offload(this.#columns, this.#row);
    while (this.#continueInline());
  }

  #continueInline(): boolean {
    const { context, inlineWork } = this.#all[0]!;
    const limit = context.budget.spent + inlineWork;
    for (; this.#next < this.#all.length; this.#next++) {
      const work = limit - context.budget.spent;
      if (!this.#all[this.#next]!.tryInline(this.#columns, this.#row, work)) return true;
    }
    return false;
  }
}
