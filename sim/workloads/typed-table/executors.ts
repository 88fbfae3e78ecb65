/** Random executors over all columns of the table. */
import { decimal } from "../../../engine/coprocessor/types/decimal.ts";
import {
  FieldFlag,
  type FieldType,
  fieldType,
  kindOf,
  MysqlType,
} from "../../../engine/coprocessor/types/field-type.ts";
import { type Int, intOf } from "../../../engine/coprocessor/types/integer.ts";
import { ExecType, Executor, type Expr, ExprType } from "../../../engine/protocol/gen/tipb.ts";
import { below, between, chance, pick, type Random } from "../../base/random.ts";
import { limit, topN, where } from "../table/plans.ts";
import { Column, COLUMNS } from "./domains.ts";
import { columnAt, drawCall, typed } from "./expressions.ts";
import type { Row } from "./schema.ts";
import { SIGNATURES } from "./signatures.ts";

export interface DrawnExecutor {
  readonly plan: Executor;
  /** Computes the result without the engine's executors. */
  readonly model?: (rows: readonly Row[]) => readonly Row[];
}

/** `fails` tells whether an executor ends in an SQL error on some row that the table can have. */
type Draw = (random: Random, fails: (plan: Executor) => boolean) => DrawnExecutor;

const CALLS = 24;
const BIGINT = fieldType(MysqlType.LongLong);
const BITS = fieldType(MysqlType.LongLong, { flag: FieldFlag.Unsigned });
const DECIMAL = fieldType(MysqlType.NewDecimal);
const DOUBLE = fieldType(MysqlType.Double);

const anyColumn = (random: Random): Expr => columnAt(below(random, COLUMNS.length));
const anyCall = (random: Random): Expr => drawCall(random, pick(random, SIGNATURES));
const someColumns = (random: Random, most: number): Expr[] =>
  Array.from({ length: between(random, 0, most) }, () => anyColumn(random));

export const project = (exprs: readonly Expr[]): Executor =>
  Executor.make({ tp: ExecType.TypeProjection, projection: { exprs } });

const aggregate = (tp: ExprType, type: FieldType, column: number): Expr =>
  typed(type, { tp, children: [columnAt(column)] });

/** An error hides all other results, so calls that can fail mostly run alone. */
export const functions: Draw = (random, fails) => {
  const calls = Array.from({ length: CALLS }, () => anyCall(random));
  const failing = calls.filter((call) => fails(project([call])));
  if (failing.length > 0 && chance(random, 200_000)) return { plan: project(failing.slice(0, 1)) };
  return {
    plan: project([columnAt(Column.Id), ...calls.filter((call) => !failing.includes(call))]),
  };
};

export const filter: Draw = (random) => ({
  plan: where(pick(random, [anyColumn, anyCall])(random)),
});

export const firstRows: Draw = (random) => {
  const count = between(random, 1, 5);
  const keyOf = (expr: Expr): { expr: Expr; desc: boolean } => ({
    expr,
    desc: chance(random, 500_000),
  });
  const partitionBy = someColumns(random, 1).map(keyOf);
  if (chance(random, 400_000))
    return { plan: limit(count, { partitionBy, truncateKeyExpr: someColumns(random, 1) }) };
  const first = anyColumn(random);
  const orderBy = [first, ...someColumns(random, 2)].map(keyOf);
  return { plan: topN(first, count, { orderBy, partitionBy }) };
};

export const aggregates: Draw = (random) => {
  const aggFunc = Array.from({ length: 12 }, () => {
    const column = below(random, COLUMNS.length);
    const { type } = COLUMNS[column]!;
    return kindOf(type) === "vector" || chance(random, 700_000)
      ? aggregate(pick(random, [ExprType.Min, ExprType.Max, ExprType.First]), type, column)
      : aggregate(ExprType.Sum, pick(random, [DECIMAL, DOUBLE]), column);
  });
  const tp = pick(random, [ExecType.TypeAggregation, ExecType.TypeStreamAgg]);
  return { plan: Executor.make({ tp, aggregation: { aggFunc, groupBy: someColumns(random, 3) } }) };
};

/** Every aggregate of one BIGINT column, by the small one. */
export const integerAggregates: Draw = () => {
  const { Count, Avg, Min, Max, First, Agg_BitAnd, Agg_BitOr, Agg_BitXor } = ExprType;
  const aggFunc = [
    aggregate(Avg, DECIMAL, Column.Big),
    ...[Count, Min, Max, First].map((tp) => aggregate(tp, BIGINT, Column.Big)),
    ...[Agg_BitAnd, Agg_BitOr, Agg_BitXor].map((tp) => aggregate(tp, BITS, Column.Big)),
  ];
  const aggregation = { aggFunc, groupBy: [columnAt(Column.Small)] };
  return {
    plan: Executor.make({ tp: ExecType.TypeAggregation, aggregation }),
    model: (rows) =>
      [...new Set(rows.map((row) => row[Column.Small]!))].map((group) => {
        const members = rows.filter((row) => row[Column.Small] === group);
        return [...aggregateInts(members.map((row) => row[Column.Big] as Int | null)), group];
      }),
  };
};

function aggregateInts(all: readonly (Int | null)[]): Row {
  type Combine = (a: bigint, b: bigint) => bigint;
  const values = all.filter((value) => value !== null).map(BigInt);
  const fold = (combine: Combine): Int | null =>
    values.length === 0 ? null : intOf(values.reduce(combine));
  const bits = (combine: Combine, neutral: bigint): Int =>
    intOf(BigInt.asUintN(64, values.reduce(combine, neutral)));
  const sum = fold((a, b) => a + b);
  return [
    values.length,
    sum === null ? null : decimal(sum),
    values.length,
    fold((a, b) => (a < b ? a : b)),
    fold((a, b) => (a > b ? a : b)),
    all[0]!,
    bits((a, b) => a & b, -1n),
    bits((a, b) => a | b, 0n),
    bits((a, b) => a ^ b, 0n),
  ];
}
