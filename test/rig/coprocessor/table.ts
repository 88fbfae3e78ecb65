/** The keys of the table in `sim/workloads/table/`, and an aggregation over it. */
import type { Key } from "../../../engine/base/bytes.ts";
import { orderedInt, rowKey } from "../../../engine/coprocessor/codec/table-keys.ts";
import { ExecType, Executor, Expr, ExprType } from "../../../engine/protocol/gen/tipb.ts";
import { fieldType } from "../../../sim/workloads/table/plans.ts";
import { type Row, TABLE_ID } from "../../../sim/workloads/table/schema.ts";

export const keyOfRow = (id: number): Key => rowKey(TABLE_ID, orderedInt(id));

export const keyOfCategory = (category: number): Key =>
  `t${orderedInt(TABLE_ID)}_i${orderedInt(1)}\x03${orderedInt(category)}` as Key;

export const keyOfEntry = ([id, category]: Row): Key =>
  `${keyOfCategory(category)}\x03${orderedInt(id)}` as Key;

/** Produces count, sum and group. */
export function sumBy(value: Expr, group: Expr): Executor {
  const aggFunc = [ExprType.Count, ExprType.SumInt].map((tp) =>
    Expr.make({ tp, children: [value], fieldType }),
  );
  return Executor.make({
    tp: ExecType.TypeAggregation,
    aggregation: { aggFunc, groupBy: [group] },
  });
}
