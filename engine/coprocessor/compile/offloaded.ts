/**
 * Evaluates an expression on another thread than the store's. Plans, values and outcomes are plain
 * data, so that they can be copied between threads.
 */
import { reject } from "../failure.ts";
import { requestZone } from "../evaluation/zone.ts";
import { SqlError } from "../types/errors.ts";
import type { Value } from "../types/value.ts";
import { MAX_ROW_WORK } from "../evaluation/budget.ts";
import { compileExpression } from "./expressions.ts";
import { evalContext } from "../evaluation/context.ts";
import type { EvalPorts, OffloadedPlan, OffloadedResult } from "../expression/ports.ts";

/** The function takes one row: a value for each offset that the expression reads, in that order. */
export function compileOffloaded(
  { expr, types, settings }: OffloadedPlan,
  ports: EvalPorts,
): (values: readonly Value[]) => OffloadedResult {
  const zone = requestZone(...settings.zoneOfRequest, ports.zones) ?? reject("unknown time zone");
  const context = evalContext(ports, { ...settings, zone });
  const { at, reads } = compileExpression(expr, types, context);
  return (values) => {
    const columns: Value[][] = [];
    for (const [i, offset] of reads.entries()) columns[offset] = [values[i] ?? null];
    context.budget.startSlice(MAX_ROW_WORK);
    context.warningCount = 0;
    try {
      const value = at(columns, 0);
      const { warnings, warningCount, budget } = context;
      return { ok: true, value, warnings: warnings.splice(0), warningCount, work: budget.spent };
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      return { ok: false, code: error.code, message: error.message };
    }
  };
}
