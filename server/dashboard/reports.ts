/** The problems that the placement leader and the live stores have logged. */
import {
  describeProblems,
  NO_OPERATOR,
  OPERATOR_TIMED_OUT,
  SILENT_STORE,
} from "../../engine/base/problems.ts";
import type { Observed } from "../../engine/base/problems.ts";
import type { Findings, StoreRow } from "../../engine/placement/admin/dashboard-types.ts";
import { isReplicated } from "../../engine/placement/admin/region-queries.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { byId } from "../../engine/placement/catalog/registry.ts";
import { isUnavailable } from "./health.ts";
import { storeReports } from "./stores.ts";

/** Leaves out what `stores` already show, and what has ended. */
export function reportedFindings(context: CallContext, stores: readonly StoreRow[]): Findings {
  const own = (holds: (problem: Observed) => boolean): readonly string[] =>
    describeProblems(context.problems.filter(holds), context.now);
  // A timeout is in the past. If its region still needs the operator, the region is a problem.
  const isPast = ({ message }: Observed): boolean => message === OPERATOR_TIMED_OUT;
  const failed = new Set(stores.filter(isUnavailable).map(({ id }) => id));
  const blamesFailed = (id: number, line: string): boolean =>
    Array.from(line.matchAll(/\bstore (\d+)/g), (match) => Number(match[1])).some(
      (other) => other !== id && failed.has(other),
    );
  return {
    problems: [
      ...own((problem) => !isPast(problem) && !isRepaired(context, problem)),
      ...storeReports(context)
        .filter(({ id, line }) => !line.startsWith(SILENT_STORE) && !blamesFailed(id, line))
        .map(({ id, line }) => `store ${id}: ${line}`),
    ],
    warnings: own(isPast),
  };
}

function isRepaired(context: CallContext, { message, subject }: Observed): boolean {
  if (message !== NO_OPERATOR) return false;
  const info = byId(context.leadership.registry, Number(subject.slice("region ".length)));
  return info === undefined || isReplicated(context, info);
}
