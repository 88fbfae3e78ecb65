/** What scheduling does with the heartbeats of regions and stores. */
import type { StoreHeartbeatResponse, StoreStats } from "../../protocol/gen/pdpb.ts";
import type { CallContext } from "../calls/answer.ts";
import type { RegionInfo } from "../catalog/registry.ts";
import type { LastContact } from "../leadership.ts";
import { checkRegion } from "./check-region.ts";
import { canSchedule, invalidateView } from "./cluster-view.ts";
import { runningOperator } from "./controller.ts";
import { recordFlows } from "./hot-cache.ts";
import type { Operator } from "./operator.ts";
import type { Order } from "./order.ts";
import { advance } from "./progress.ts";
import { planScatter } from "./scatter.ts";
import { activityOf, updateActivity } from "./state.ts";

/** The order for a region that has just reported. `later`: ids have to be reserved first. */
export function dispatch(context: CallContext, info: RegionInfo): Order | "later" | undefined {
  planScatter(context, info);
  const order = advance(context, info);
  if (order !== undefined) return order;
  const running = runningOperator(context.leadership, info.region.id);
  if (running !== undefined && !awaitsLearner(running)) return undefined;
  return checkRegion(context, info, true) ? advance(context, info) : undefined;
}

/** Whether a repair has nothing left to order, and only counts against the limits. */
const awaitsLearner = ({ plan, current }: Operator): boolean =>
  plan.kind === "replica" && plan.steps[current]?.type === "catch_up";

/** Takes in a store's statistics. `previous` is its last heartbeat to this leader. */
export function onStoreHeartbeat(
  context: CallContext,
  stats: StoreStats,
  previous: LastContact | undefined,
): Partial<StoreHeartbeatResponse> {
  const { storeId } = stats;
  const health = context.leadership.scheduling.view?.stores.get(storeId)?.health;
  const hasReturned = health === "down" || health === "disconnected";
  if (hasReturned || (stats.capacity > 0 && context.leadership.scheduling.view?.meanCapacity === 0))
    invalidateView(context);
  if (!canSchedule(context)) return {};
  recordFlows(context, stats);
  const { toReport } = activityOf(context, storeId);
  if (toReport.length > 0) updateActivity(context, storeId, { toReport: [] });
  return { reportRegions: toReport, requireDetailedReport: previous === undefined };
}
