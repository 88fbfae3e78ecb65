/** Builds executors from their descriptions, and estimates their cost. */
import {
  ExecType,
  ExecTypeName,
  type Executor as Plan,
  type Expr,
} from "../../protocol/gen/tipb.ts";
import { reject } from "../failure.ts";
import { Aggregation } from "./aggregation.ts";
import type { Executor } from "./batch.ts";
import type { Scope } from "./scope.ts";
import { limit, projection, selection } from "./streaming.ts";
import { TopN } from "./top-n.ts";

/** Per row: of a column, and of a function call. */
const COLUMN_WORK = 16;
const CALL_WORK = 48;

export const lacksBody = ({ tp }: Plan): never =>
  reject(`the executor ${ExecTypeName(tp)} has no description`);

export function executorOf(scope: Scope, plan: Plan): Executor {
  switch (plan.tp) {
    case ExecType.TypeSelection:
      return selection(scope, plan.selection ?? lacksBody(plan));
    case ExecType.TypeProjection:
      return projection(scope, plan.projection ?? lacksBody(plan));
    case ExecType.TypeLimit:
      return limit(scope, plan.limit ?? lacksBody(plan));
    case ExecType.TypeTopN:
      return new TopN(scope, plan.topN ?? lacksBody(plan));
    case ExecType.TypeAggregation:
    case ExecType.TypeStreamAgg:
      return new Aggregation(
        scope,
        plan.aggregation ?? lacksBody(plan),
        plan.tp === ExecType.TypeStreamAgg,
      );
    default:
      return reject(`the executor ${ExecTypeName(plan.tp)} is not supported above a scan`);
  }
}

export function rowWorkOf({
  tblScan,
  idxScan,
  selection,
  projection,
  aggregation,
  topN,
}: Plan): number {
  const lists = [
    selection?.conditions,
    projection?.exprs,
    aggregation?.aggFunc,
    aggregation?.groupBy,
    topN?.orderBy.map(({ expr }) => expr),
  ];
  let work = COLUMN_WORK * (1 + ((tblScan ?? idxScan)?.columns.length ?? 0));
  for (const list of lists) for (const expr of list ?? []) work += COLUMN_WORK + callWork(expr);
  return work;
}

function callWork(expr: Expr | undefined): number {
  if (expr === undefined || expr.children.length === 0) return 0;
  let work = CALL_WORK;
  for (const child of expr.children) work += callWork(child);
  return work;
}
