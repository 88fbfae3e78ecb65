/** Builds executors from their descriptions, and estimates their cost. */
import { ExecType, ExecTypeName, type Executor as Plan } from "../../protocol/gen/tipb.ts";
import { reject } from "../failure.ts";
import { Aggregation } from "./aggregation.ts";
import type { Executor } from "./batch.ts";
import { COLUMN_WORK, fixedWorkOf, type Scope } from "./scope.ts";
import { limit, projection, selection } from "./streaming.ts";
import { TopN } from "./top-n.ts";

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
  selection: filter,
  projection: projected,
  aggregation,
  topN,
}: Plan): number {
  const lists = [
    filter?.conditions,
    projected?.exprs,
    aggregation?.aggFunc,
    aggregation?.groupBy,
    topN?.orderBy.map(({ expr }) => expr),
  ];
  let work = COLUMN_WORK * (1 + ((tblScan ?? idxScan)?.columns.length ?? 0));
  for (const list of lists) for (const expr of list ?? []) work += fixedWorkOf(expr);
  return work;
}
