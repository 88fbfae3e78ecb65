/**
 * Tells a saturated store which of its regions have too much work to be balanced by moves. The
 * store splits them if its samples show that this pays (`store/load/split.ts`).
 */
import type { LoadSplit, StoreStats } from "../../../protocol/gen/pdpb.ts";
import { byId, type RegionInfo } from "../../catalog/registry.ts";
import { poolOf } from "../cluster/store-pool.ts";
import { rulesAt, type StoreInfo, viewOf } from "../cluster/view.ts";
import { acceptsLeaders, acceptsPeers } from "../filters/filters.ts";
import { isSchedulable } from "../filters/moves.ts";
import { statsOf } from "../filters/scores.ts";
import {
  flowOf,
  isMeasuredHot,
  loadOfFlow,
  movesHotRegions,
  refreshLoads,
  totalLoad,
} from "../hot-cache.ts";
import { peerOn } from "../operators/order.ts";
import { isDue } from "../timers.ts";
import { movesTimer } from "./hot-region.ts";
import type { SchedulerContext } from "./selection.ts";

const MAX_REGIONS = 4;
const MAX_PARTS = 32;
/**
 * A region with less than this fraction of a store's mean load is never split. That bounds the
 * number of regions that a steady load makes.
 */
const MIN_SHARE = 0.5;
/** A store with this fraction of the saturated one's utilization can take none of its load. */
const BUSY_FRACTION = 0.9;
/** The schedulers have so many store heartbeats to move the parts of a split. */
const SETTLE_REPORTS = 10;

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

function splitOf(
  context: SchedulerContext,
  info: RegionInfo,
  { storeId, utilizationPercent }: StoreStats,
): LoadSplit | undefined {
  const others = otherLeaders(context, info);
  if (others.length === 0) return undefined;
  const load = totalLoad(context, storeId);
  const meanOf = (measure: (store: StoreInfo) => number): number =>
    others.reduce((sum, store) => sum + measure(store), load) / (others.length + 1);
  const meanLoad = meanOf(({ id }) => totalLoad(context, id));
  // Utilization does not tell how much more a store can take, because its batches would grow.
  const hasSpareTime = (store: StoreInfo): boolean =>
    statsOf(context, store)?.lacksIdleCore !== true &&
    (statsOf(context, store)?.utilizationPercent || 100) < BUSY_FRACTION * utilizationPercent;
  const spreadLoad = meanOf((store) => (hasSpareTime(store) ? totalLoad(context, store.id) : load));
  if (!others.some(hasSpareTime) || load <= Math.max(meanLoad, spreadLoad)) return undefined;
  const flow = flowOf(context, info.region.id)!;
  const followers = Math.min(info.region.peers.length - 1, others.length);
  const share = (loadOfFlow(flow, "leader") + followers * loadOfFlow(flow, "follower")) / meanLoad;
  const parts = Math.round(share);
  // A region that fits on one store is split only when moves have done what they can.
  const hasSettled = flow.reports >= SETTLE_REPORTS && isDue(context, movesTimer(storeId));
  if (parts < 2 && (share < MIN_SHARE || !hasSettled)) return undefined;
  return {
    regionId: info.region.id,
    parts: Math.min(Math.max(parts, 2), others.length + 1, MAX_PARTS),
    gain: load / Math.max(meanLoad, spreadLoad),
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
