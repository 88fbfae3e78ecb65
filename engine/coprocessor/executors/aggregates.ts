/** The aggregate functions. Each keeps one array of states, indexed by group. */
import { type Expr, ExprType, ExprTypeName } from "../../protocol/gen/tipb.ts";
import type { EvalBudget, Steps } from "../evaluation/budget.ts";
import { readAs } from "../expression/coercion.ts";
import { fieldTypeOf } from "../compile/expressions.ts";
import type { Evaluator, Expression } from "../expression/expression.ts";
import { comparatorOf } from "../expression/ordering.ts";
import { reject } from "../failure.ts";
import { addDecimals, decimal } from "../types/decimal.ts";
import { outOfRange } from "../types/errors.ts";
import {
  type FieldType,
  fieldType,
  isUnsigned,
  type Kind,
  kindOf,
  MysqlType,
} from "../types/field-type.ts";
import { hybridBytes } from "../types/hybrid.ts";
import { addInts, asSigned, asUnsigned, fitsInt64, type Int, intOf } from "../types/integer.ts";
import type { Value, ValueOf } from "../types/value.ts";
import type { Batch } from "./batch.ts";
import { type Ahead, aheadOf } from "./offload.ts";
import { binaryColumnOf, compileIn, fixedWorkOf, type Scope } from "./scope.ts";

interface RowCost {
  /** The fixed work of a row. */
  readonly work: number;
  readonly ahead: Ahead | undefined;
}

interface Accumulator {
  /** The columns to load before `update`, if not all that the arguments read. */
  readonly reads?: readonly number[];
  addGroup(): void;
  /** `groups[i]` is the group of the batch's row `i`. */
  update(batch: Batch, groups: readonly number[], budget: EvalBudget, cost: RowCost): Steps;
  result(group: number): Value;
}

/** One column of a partial result. */
export interface Aggregate extends Accumulator, RowCost {
  readonly type: FieldType;
  readonly reads: readonly number[];
}

/** AVG has two columns, the count and the sum; the others have one. */
export function aggregatesOf(scope: Scope, expr: Expr): readonly Aggregate[] {
  const name = ExprTypeName(expr.tp);
  if (expr.hasDistinct) reject(`the aggregate ${name} with DISTINCT is not supported`);
  const args = expr.children.map((child) => compileIn(scope, child));
  const type = fieldTypeOf(expr.fieldType ?? reject(`the aggregate ${name} has no type`));
  const reads = args.flatMap((arg) => arg.reads);
  const work = fixedWorkOf(expr);
  const ahead = aheadOf(args);
  const counter = (): Aggregate => ({
    ...count(args),
    type: fieldType(MysqlType.LongLong),
    reads,
    work,
    ahead,
  });
  if (expr.tp === ExprType.Count) return [counter()];
  if (args.length !== 1)
    reject(`the aggregate ${name} with ${args.length} arguments is not supported`);
  const aggregate = { type, reads, work, ahead, ...accumulatorOf(scope, expr.tp, args[0]!, type) };
  return expr.tp === ExprType.Avg ? [counter(), aggregate] : [aggregate];
}

function accumulatorOf(scope: Scope, tp: ExprType, arg: Expression, type: FieldType): Accumulator {
  switch (tp) {
    case ExprType.Sum:
    case ExprType.SumInt:
    case ExprType.Avg:
      return sum(scope, arg, type);
    case ExprType.Min:
      return extreme(scope, arg, type, -1);
    case ExprType.Max:
      return extreme(scope, arg, type, 1);
    case ExprType.First:
      return first(scope, arg, type);
    case ExprType.Agg_BitAnd:
      return bitwise(scope, arg, -1, (a, b) => a & b);
    case ExprType.Agg_BitOr:
      return bitwise(scope, arg, 0, (a, b) => a | b);
    case ExprType.Agg_BitXor:
      return bitwise(scope, arg, 0, (a, b) => a ^ b);
    default:
      return reject(`the aggregate ${ExprTypeName(tp)} is not supported`);
  }
}

function count(args: readonly Expression[]): Accumulator {
  const nullable = args.filter(({ constant }) => constant === undefined || constant === null);
  const counts: number[] = [];
  return {
    addGroup: () => void counts.push(0),
    *update({ columns, rows, count: rowCount }, groups, budget, { work, ahead }) {
      for (let i = 0; i < rowCount; i++) {
        if (ahead?.overruns(columns, rows[i]!) === true) yield* ahead.finish();
        let k = 0;
        while (k < nullable.length && nullable[k]!.at(columns, rows[i]!) !== null) k++;
        if (k === nullable.length) counts[groups[i]!]! += 1;
        if (budget.endRow(work)) yield;
      }
    },
    result: (group) => counts[group]!,
  };
}

/** Combines the values that are not NULL. A state is NULL before the first. */
function fold<K extends Kind>(
  read: Evaluator<K>,
  combine: (state: Value<K>, value: ValueOf[K]) => Value<K>,
  finish: (state: Value<K>) => Value = (state) => state,
): Accumulator {
  const states: Value<K>[] = [];
  return {
    addGroup: () => void states.push(null),
    *update({ columns, rows, count: rowCount }, groups, budget, { work, ahead }) {
      for (let i = 0; i < rowCount; i++) {
        if (ahead?.overruns(columns, rows[i]!) === true) yield* ahead.finish();
        const value = read(columns, rows[i]!);
        if (value !== null) states[groups[i]!] = combine(states[groups[i]!]!, value);
        if (budget.endRow(work)) yield;
      }
    },
    result: (group) => finish(states[group]!),
  };
}

function sum({ context }: Scope, arg: Expression, type: FieldType): Accumulator {
  const kind = kindOf(type);
  if (kind === "real") {
    // A cast to FLOAT does not round. TiDB rounds when it stores the result for the sum.
    const isFloat = arg.type.tp === MysqlType.Float;
    return fold<"real">(
      readAs(arg, "real", context),
      (total, value) => (total ?? 0) + (isFloat ? Math.fround(value) : value),
      (total) => (Number.isFinite(total ?? 0) ? total : overflow("DOUBLE")),
    );
  }
  if (kind !== "int" && kind !== "decimal") reject(`a sum cannot be of type ${type.tp}`);
  if (kind === "decimal" && arg.kind !== "int") {
    return fold<"decimal">(readAs(arg, "decimal", context), (total, value) =>
      total === null ? value : (addDecimals(total, value) ?? overflow("DECIMAL")),
    );
  }
  return fold<"int">(
    readAs(arg, "int", context),
    (total, value) => addInts(total ?? 0, value),
    (total) => {
      if (total === null) return null;
      if (kind === "decimal") return decimal(total);
      return fitsInt64(total, isUnsigned(type))
        ? total
        : overflow(isUnsigned(type) ? "BIGINT UNSIGNED" : "BIGINT");
    },
  );
}

function overflow(typeName: string): never {
  throw outOfRange(typeName, "sum");
}

function extreme(scope: Scope, arg: Expression, type: FieldType, sign: number): Accumulator {
  const { context, meter } = scope;
  const kind = kindOf(type);
  // Unlike ORDER BY, MIN and MAX compare an ENUM or SET by its name.
  const isByName = type.tp === MysqlType.Enum || type.tp === MysqlType.Set;
  const compare = comparatorOf(isByName ? "bytes" : kind, type, context);
  const keyOf = (value: NonNullable<Value>): NonNullable<Value> =>
    isByName ? hybridBytes(value as Int, arg.type) : value;
  const better = (best: Value, value: NonNullable<Value>): Value => {
    if (best !== null && sign * compare(keyOf(value), keyOf(best)) <= 0) return best;
    meter.release(best);
    return meter.retain(value);
  };
  const column = binaryColumnOf(scope, arg, type);
  return column === undefined
    ? fold<Kind>(readAs(arg, kind, context), better)
    : extremeString(column, sign, better);
}

/** Decodes only the values whose stored bytes do not show that they lose. */
function extremeString(
  column: number,
  sign: number,
  better: (best: Value, value: string) => Value,
): Accumulator {
  const states: Value[] = [];
  return {
    reads: [],
    addGroup: () => void states.push(null),
    *update(batch, groups, budget, { work }) {
      const { source, rows, count: rowCount } = batch;
      if (source?.compareBytes === undefined) batch.load([column]);
      for (let i = 0; i < rowCount; i++) {
        const best = states[groups[i]!] as string | null;
        if (best === null || source?.compareBytes?.(column, rows[i]!, best) !== -sign) {
          const value = (batch.loadOne(column, rows[i]!) ?? null) as string | null;
          if (value !== null) states[groups[i]!] = better(best, value);
        }
        if (budget.endRow(work)) yield;
      }
    },
    result: (group) => states[group]!,
  };
}

function first({ context, meter }: Scope, arg: Expression, type: FieldType): Accumulator {
  const read = readAs(arg, kindOf(type), context);
  const values: Value[] = [];
  return {
    addGroup: () => undefined,
    *update({ columns, rows, count: rowCount }, groups, budget, { work, ahead }) {
      // Groups are numbered in the order of their first rows.
      for (let i = 0; i < rowCount; i++) {
        if (groups[i] === values.length) {
          if (ahead?.overruns(columns, rows[i]!) === true) yield* ahead.finish();
          values.push(meter.retain(read(columns, rows[i]!)));
        }
        if (budget.endRow(work)) yield;
      }
    },
    result: (group) => values[group]!,
  };
}

function bitwise(
  { context }: Scope,
  arg: Expression,
  neutral: number,
  operate: (a: bigint, b: bigint) => bigint,
): Accumulator {
  return fold<"int">(
    readAs(arg, "int", context),
    (bits, value) => intOf(operate(BigInt(bits ?? neutral), BigInt(asSigned(value)))),
    (bits) => asUnsigned(bits ?? neutral),
  );
}
