/** What scheduling does with the heartbeats of regions and stores. */
import type { StoreHeartbeatResponse, StoreStats } from "../../protocol/gen/pdpb.ts";
import type { RegionInfo } from "../catalog/registry.ts";
import { checkRegion } from "./checkers/check-region.ts";
import { invalidateView, type StoreInfo } from "./cluster/view.ts";
import { acceptsLeaders } from "./filters/filters.ts";
import { recordFlows } from "./hot-cache.ts";
import { planScatter } from "./jobs/scatter.ts";
import { leaderRanks } from "./leader-ranks.ts";
import { runningOperator } from "./operators/controller.ts";
import type { Order } from "./operators/order.ts";
import { advance, type TakeId } from "./operators/progress.ts";
import { activityOf, updateActivity } from "./operators/state.ts";
import { loadSplits } from "./schedulers/load-splits.ts";
import type { ScheduleContext } from "./state.ts";

/** The order for a region that has just reported. `later`: ids have to be reserved first. */
export function dispatch(
  context: ScheduleContext,
  info: RegionInfo,
  takeId: TakeId,
): Order | "later" | undefined {
  planScatter(context, info);
  const accepts = (store: StoreInfo): boolean => acceptsLeaders(context, store);
  const order = advance(context, info, takeId, accepts);
  if (order !== undefined) return order;
  const running = runningOperator(context, info.region.id);
  if (running !== undefined && running.plan.kind !== "replica") return undefined;
  return checkRegion(context, info) ? advance(context, info, takeId, accepts) : undefined;
}

/** Takes in a store's statistics. `previous` is its last heartbeat to this leader. */
export function onStoreHeartbeat(
  context: ScheduleContext,
  stats: StoreStats,
  previous: object | undefined,
): Partial<StoreHeartbeatResponse> {
  const { storeId } = stats;
  const health = context.scheduling.view?.stores.get(storeId)?.health;
  const hasReturned = health === "down" || health === "disconnected";
  if (hasReturned || (stats.capacity > 0 && context.scheduling.view?.meanCapacity === 0))
    invalidateView(context);
  recordFlows(context, stats);
  const { toReport } = activityOf(context, storeId);
  if (toReport.length > 0) updateActivity(context, storeId, { toReport: [] });
  return {
    reportRegions: toReport,
    requireDetailedReport: previous === undefined,
    loadSplits: loadSplits(context, stats),
    leaderRanks: stats.isStopping ? leaderRanks(context) : undefined,
  };
}
