/**
 * Tells a saturated store which of its regions have too much work to be balanced by moves. The
 * store splits them if its samples show that this pays (`store/load/split.ts`).
 */
import type { LoadSplit, StoreStats } from "../../../protocol/gen/pdpb.ts";
import { byId, type RegionInfo } from "../../catalog/registry.ts";
import { poolOf } from "../cluster/store-pool.ts";
import { isSchedulerEnabled, rulesAt, type StoreInfo, viewOf } from "../cluster/view.ts";
import { acceptsLeaders, acceptsPeers } from "../filters/filters.ts";
import { isSchedulable } from "../filters/moves.ts";
import { statsOf } from "../filters/scores.ts";
import { flowOf, isMeasuredHot, loadOfFlow, refreshLoads, totalLoad } from "../hot-cache.ts";
import { peerOn } from "../operators/order.ts";
import { isDue } from "../timers.ts";
import { movesTimer } from "./hot-region.ts";
import type { SchedulerContext } from "./selection.ts";

const SCHEDULER = "balance-hot-region-scheduler";
const MAX_REGIONS = 4;
const MAX_PARTS = 32;
/**
 * A region with less than this fraction of a store's mean load is never split. That bounds the
 * number of regions that a steady load makes.
 */
const MIN_SHARE = 0.5;

export function loadSplits(context: SchedulerContext, stats: StoreStats): readonly LoadSplit[] {
  if (!stats.isSaturated || !movesHotRegions(context)) return [];
  refreshLoads(context);
  const splits: LoadSplit[] = [];
  // A store reports its busiest regions first.
  for (const { regionId } of stats.peerStats.slice(0, MAX_REGIONS)) {
    const info = byId(context.leadership.registry, regionId);
    if (info?.leader?.storeId !== stats.storeId) continue;
    if (!isMeasuredHot(context, info) || !isSchedulable(context, info)) continue;
    const split = splitOf(context, info, stats);
    if (split !== undefined) splits.push(split);
  }
  return splits;
}

function movesHotRegions(context: SchedulerContext): boolean {
  const { settings } = viewOf(context);
  const pausedUntilMs = context.catalog.policy.schedulers.get(SCHEDULER)?.pausedUntilMs ?? 0;
  return (
    isSchedulerEnabled(context, SCHEDULER) &&
    context.now.wallMs >= pausedUntilMs &&
    !settings["halt-scheduling"] &&
    settings["hot-region-schedule-limit"] > 0
  );
}

function splitOf(
  context: SchedulerContext,
  info: RegionInfo,
  { storeId, utilizationPercent }: StoreStats,
): LoadSplit | undefined {
  const others = otherLeaders(context, info);
  if (others.length === 0) return undefined;
  const meanOf = (own: number, measure: (store: StoreInfo) => number): number =>
    others.reduce((sum, store) => sum + measure(store), own) / (others.length + 1);
  const load = totalLoad(context, storeId);
  const meanLoad = meanOf(load, ({ id }) => totalLoad(context, id));
  const meanUtilization = meanOf(
    utilizationPercent,
    // A store that reports none is not known to have time to spare.
    (store) => statsOf(context, store)?.utilizationPercent || 100,
  );
  if (load <= meanLoad || utilizationPercent <= meanUtilization) return undefined;
  const flow = flowOf(context, info.region.id)!;
  const followers = Math.min(info.region.peers.length - 1, others.length);
  const share = (loadOfFlow(flow, "leader") + followers * loadOfFlow(flow, "follower")) / meanLoad;
  const parts = Math.round(share);
  // A region that fits on one store is split only when moves have done what they can.
  if (parts < 2 && (share < MIN_SHARE || !isDue(context, movesTimer(storeId)))) return undefined;
  return {
    regionId: info.region.id,
    parts: Math.min(Math.max(parts, 2), others.length + 1, MAX_PARTS),
    gain: Math.min(load / meanLoad, utilizationPercent / meanUtilization),
  };
}

/** The other stores that could lead a part of the region, if necessary after a move. */
function otherLeaders(context: SchedulerContext, info: RegionInfo): readonly StoreInfo[] {
  const view = viewOf(context);
  const rules = rulesAt(view, info.region.startKey);
  const wanted = rules.some(({ role }) => role === "leader") ? "leader" : "voter";
  const stores = rules.flatMap((rule) => (rule.role === wanted ? poolOf(view, rule).up : []));
  return [...new Set(stores)].filter(
    (store) =>
      store.id !== info.leader?.storeId &&
      store.policy.leaderWeight > 0 &&
      acceptsLeaders(context, store) &&
      (peerOn(info, store.id) !== undefined ||
        (store.policy.regionWeight > 0 && acceptsPeers(context, store))),
  );
}
