/** The executors that keep no rows: selection, projection and limit. */
import type { Limit, Projection, Selection } from "../../protocol/gen/tipb.ts";
import type { Steps } from "../evaluation/budget.ts";
import { conditionOf } from "../compile/expressions.ts";
import { sizeOf } from "../meter.ts";
import { Batch, type Executor } from "./batch.ts";
import { aheadOf } from "./offload.ts";
import { compileIn, fixedWorkOf, Grouping, type GroupKey, type Scope } from "./scope.ts";

export function selection(scope: Scope, plan: Selection): Executor {
  const { types, context } = scope;
  const conditions = plan.conditions.map((expr) => {
    const compiled = compileIn(scope, expr);
    return {
      ...conditionOf(compiled, context),
      ahead: aheadOf([compiled]),
      work: fixedWorkOf(expr),
    };
  });
  const { budget } = context;
  return {
    types,
    *push(batch) {
      const { columns, rows } = batch;
      for (const { reads, test, ahead, work } of conditions) {
        batch.load(reads);
        let kept = 0;
        for (let i = 0; i < batch.count; i++) {
          if (ahead?.overruns(columns, rows[i]!) === true) yield* ahead.finish();
          if (test(columns, rows[i]!)) rows[kept++] = rows[i]!;
          if (budget.endRow(work)) yield;
        }
        batch.count = kept;
      }
      return batch;
    },
  };
}

export function projection(scope: Scope, plan: Projection): Executor {
  const expressions = plan.exprs.map((expr) => {
    const compiled = compileIn(scope, expr);
    return { ...compiled, ahead: aheadOf([compiled]), work: fixedWorkOf(expr) };
  });
  const output = new Batch(expressions.length);
  const { meter } = scope;
  return {
    types: expressions.map(({ type }) => type),
    *push(batch) {
      const { columns, rows, count } = batch;
      const before = meter.bytes;
      for (const [offset, { reads, at, ahead, work }] of expressions.entries()) {
        batch.load(reads);
        const column = output.columns[offset]!;
        column.fill(null, count);
        for (let i = 0; i < count; i++) {
          if (ahead?.overruns(columns, rows[i]!) === true) yield* ahead.finish();
          meter.hold(sizeOf((column[i] = at(columns, rows[i]!))));
          if (meter.budget.endRow(work)) yield;
        }
      }
      meter.bytes = before;
      return output.reset(count);
    },
  };
}

export function limit(scope: Scope, plan: Limit): Executor {
  if (plan.partitionBy.length > 0) return limitPerPartition(scope, plan);
  const ties =
    plan.truncateKeyExpr.length > 0 ? new Grouping(scope, plan.truncateKeyExpr) : undefined;
  let left = Number(plan.limit);
  let lastKey: GroupKey | undefined;
  const executor = {
    types: scope.types,
    isSatisfied: left === 0,
    *push(batch: Batch): Steps<Batch | undefined> {
      if (executor.isSatisfied) return undefined;
      const { columns, rows, count } = batch;
      let kept = Math.min(left, count);
      left -= kept;
      if (left === 0 && ties !== undefined) {
        batch.load(ties.reads);
        // The last row within the limit has the key that further rows must have.
        for (let i = Math.max(kept - 1, 0); i < count; i++) {
          if (ties.ahead?.overruns(columns, rows[i]!) === true) yield* ties.ahead.finish();
          const key = ties.keyOf(columns, rows[i]!);
          if (i < kept) lastKey = key;
          else if (key === lastKey) kept += 1;
          else break;
          if (scope.meter.budget.endRow(ties.work)) yield;
        }
      }
      executor.isSatisfied = left === 0 && (ties === undefined || kept < count);
      batch.count = kept;
      return batch;
    },
  };
  return executor;
}

function limitPerPartition(scope: Scope, plan: Limit): Executor {
  const partitions = new Grouping(
    scope,
    plan.partitionBy.map(({ expr }) => expr),
  );
  let partition: GroupKey | undefined;
  let left = 0;
  return {
    types: scope.types,
    *push(batch) {
      const { columns, rows, count } = batch;
      batch.load(partitions.reads);
      batch.count = 0;
      for (let i = 0; i < count; i++) {
        if (partitions.ahead?.overruns(columns, rows[i]!) === true)
          yield* partitions.ahead.finish();
        const key = partitions.keyOf(columns, rows[i]!);
        if (key !== partition) left = Number(plan.limit);
        partition = key;
        if (left-- > 0) rows[batch.count++] = rows[i]!;
        if (scope.meter.budget.endRow(partitions.work)) yield;
      }
      return batch;
    },
  };
}
