/**
 * The read and write rates of the busiest regions, from store heartbeats. A region's load counts
 * for the stores that will hold it once its operator has finished, so a move is never made twice
 * while the statistics lag.
 */
import { idKey } from "../../base/big-endian.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { QueryStats, StoreStats } from "../../protocol/gen/pdpb.ts";
import { readWork, writeWork } from "../../protocol/work.ts";
import { byId, type RegionInfo, versionOf } from "../catalog/registry.ts";
import { isSchedulerEnabled, viewOf, type ViewState } from "./cluster/view.ts";
import type { Draft } from "./context.ts";
import { runningOperator } from "./operators/controller.ts";
import type { OperatorContext, OperatorState } from "./operators/state.ts";

/** All rates are per second. */
export interface Rates {
  readonly bytes: number;
  readonly keys: number;
  readonly queries: number;
}

export interface Flow {
  readonly read: Rates;
  readonly write: Rates;
  /** Monotonic time after which it is too old to count. */
  readonly expiresMs: number;
}

export interface RegionFlow extends Flow {
  readonly region: number;
  /** In how many reports in a row the region was above a threshold. */
  readonly degree: number;
  /** The store of the last report, the region's version then, and the reports at that version. */
  readonly store: number;
  readonly version: number;
  readonly reports: number;
}

/**
 * Leaders move by the work of the regions that a store leads. Followers, which are lighter, then
 * even out all its work. With one figure for both, a store of many followers would get no leader.
 */
export type LoadKind = "leader" | "follower";

interface StoreFlow extends Flow {
  readonly isSaturated: boolean;
  readonly reports: number;
}

interface StoreLoad {
  led: number;
  total: number;
}

export interface HotState {
  readonly regions: Tree<RegionFlow>;
  readonly stores: Tree<StoreFlow>;
  /** By store, as of the last `refreshLoads`. */
  readonly loads: ReadonlyMap<number, Readonly<StoreLoad>>;
  /** A region needs more load than this to enter a full cache. */
  readonly minLoad: number;
}

export interface HotCacheState {
  readonly hot: HotState;
}

export interface HotContext extends OperatorContext {
  readonly scheduling: ViewState & OperatorState & Draft<HotCacheState>;
}

const MAX_REGIONS = 512;
const MAX_PEER_STATS = 128;
const AVERAGED_REPORTS = 3;
/** A store is new until it has sent so many. */
const NEW_STORE_REPORTS = 5;
/**
 * A follower's work for a write, as a fraction of the leader's. One with time to spare uses more,
 * but only because its batches are small.
 */
const FOLLOWER_SHARE = 0.25;
/** A region with less than this fraction of its store's load is not worth a move. */
export const MIN_LOAD_SHARE = 0.02;
/** PD's thresholds. */
const THRESHOLDS: Readonly<Record<"read" | "write", Rates>> = {
  read: { bytes: 8192, keys: 128, queries: 128 },
  write: { bytes: 1024, keys: 32, queries: 32 },
};

export function loadOfFlow({ read, write }: Flow, kind: LoadKind): number {
  const writing = writeWork(write.queries, write.keys, write.bytes);
  if (kind === "follower") return FOLLOWER_SHARE * writing;
  return writing + readWork(read.queries, read.keys, read.bytes);
}

export function exceedsThreshold(flow: Flow, kind: "read" | "write"): boolean {
  const [rates, least] = [flow[kind], THRESHOLDS[kind]];
  return rates.bytes >= least.bytes || rates.keys >= least.keys || rates.queries >= least.queries;
}

export const flowOf = ({ scheduling }: HotContext, region: number): RegionFlow | undefined =>
  tree.get(scheduling.hot.regions, idKey(region));

export const isHot = (context: HotContext, region: number): boolean =>
  (flowOf(context, region)?.degree ?? 0) >=
  Math.max(viewOf(context).settings["hot-region-cache-hits-threshold"], 1);

/** Whether the region is hot, and its rates are those of its present range. */
export function isMeasuredHot(context: HotContext, { region }: RegionInfo): boolean {
  const flow = flowOf(context, region.id);
  return flow?.version === versionOf(region) && flow.reports > 1 && isHot(context, region.id);
}

export const totalLoad = ({ scheduling }: HotContext, store: number): number =>
  scheduling.hot.loads.get(store)?.total ?? 0;

/** The load that decides whether such a replica moves. */
export const storeLoad = (context: HotContext, store: number, kind: LoadKind): number =>
  kind === "leader"
    ? (context.scheduling.hot.loads.get(store)?.led ?? 0)
    : totalLoad(context, store);

/** The hot scheduler acts only if the target stays below this fraction of the source's load. */
export const HOT_TOLERANCE = 0.8;
/** The same for a leader on a saturated source, which limits the cluster. */
export const SATURATED_TOLERANCE = 0.9;

/**
 * Whether the region's store may be about to split it for the new store `to`. A move would delay
 * the split, and copy data that must then move again.
 */
export const awaitsSplit = (
  { scheduling: { hot } }: HotContext,
  flow: RegionFlow,
  to: number,
): boolean =>
  tree.get(hot.stores, idKey(flow.store))?.isSaturated === true &&
  (tree.get(hot.stores, idKey(to))?.reports ?? 0) < NEW_STORE_REPORTS;

/** Whether the hot scheduler would want to take this move back. */
export function createsHotSpot(
  context: HotContext,
  region: number,
  from: number,
  to: number,
  kind: LoadKind,
): boolean {
  const flow = flowOf(context, region);
  if (flow === undefined || flow.degree === 0) return false;
  if (awaitsSplit(context, flow, to)) return true;
  if (loadOfFlow(flow, kind) === 0) return false;
  const margin = (1 + SATURATED_TOLERANCE) / 2;
  return (
    storeLoad(context, from, kind) <
    margin * (storeLoad(context, to, kind) + loadOfFlow(flow, kind))
  );
}

/** A heartbeat with an empty interval carries no flow. */
export function recordFlows(context: HotContext, stats: StoreStats): void {
  const seconds = (stats.interval?.endTimestamp ?? 0) - (stats.interval?.startTimestamp ?? 0);
  if (seconds <= 0) return;
  const { registry } = context.leadership;
  const { hot } = context.scheduling;
  const expiresMs = context.now.monotonicMs + 3000 * Math.min(seconds, 60);
  const rates = (bytes: number, keys: number, queries: number): Rates => ({
    bytes: bytes / seconds,
    keys: keys / seconds,
    queries: queries / seconds,
  });
  const total = {
    read: rates(stats.bytesRead, stats.keysRead, readQueries(stats.queryStats)),
    write: rates(stats.bytesWritten, stats.keysWritten, writeQueries(stats.queryStats)),
    expiresMs,
    isSaturated: stats.isSaturated,
    reports: (tree.get(hot.stores, idKey(stats.storeId))?.reports ?? 0) + 1,
  };
  // Rates below the thresholds can saturate a slow store.
  const hotLoad = stats.isSaturated ? MIN_LOAD_SHARE * loadOfFlow(total, "leader") : Infinity;
  const regions = tree.edit(hot.regions);
  for (const peer of stats.peerStats.slice(0, MAX_PEER_STATS)) {
    const key = idKey(peer.regionId);
    const old = regions.get(key);
    const latest = {
      read: rates(peer.readBytes, peer.readKeys, readQueries(peer.queryStats)),
      write: rates(peer.writtenBytes, peer.writtenKeys, writeQueries(peer.queryStats)),
      expiresMs,
    };
    if (
      old === undefined &&
      (loadOfFlow(latest, "leader") <= hot.minLoad || hot.regions.size >= 2 * MAX_REGIONS)
    )
      continue;
    const info = byId(registry, peer.regionId);
    if (info?.leader?.storeId !== stats.storeId) continue;
    regions.set(key, withReport(old, latest, info, hotLoad));
  }
  const stores = tree.set(hot.stores, idKey(stats.storeId), total);
  context.scheduling.hot = { ...hot, regions: regions.done(), stores };
}

/**
 * The first report after a split, a merge or a change of leader covers only a part of its interval,
 * or another range. It does not enter the average.
 */
function withReport(
  old: RegionFlow | undefined,
  latest: Flow,
  { region, leader }: RegionInfo,
  hotLoad: number,
): RegionFlow {
  const { expiresMs } = latest;
  const store = leader!.storeId;
  const version = versionOf(region);
  if (old?.version === version && old.store !== store) return { ...old, store, expiresMs };
  const reports = old?.version === version ? old.reports + 1 : 1;
  const weight = 1 / Math.min(Math.max(reports - 1, 1), AVERAGED_REPORTS);
  const read = average(old?.read, latest.read, weight);
  const write = average(old?.write, latest.write, weight);
  const flow = { read, write, expiresMs };
  const isAbove =
    exceedsThreshold(flow, "read") ||
    exceedsThreshold(flow, "write") ||
    loadOfFlow(flow, "leader") > hotLoad;
  const degree = isAbove ? (old?.degree ?? 0) + 1 : 0;
  return { read, write, expiresMs, region: region.id, degree, store, version, reports };
}

const readQueries = (q: QueryStats | undefined): number =>
  q === undefined ? 0 : q.get + q.scan + q.coprocessor;
const writeQueries = (q: QueryStats | undefined): number =>
  q === undefined
    ? 0
    : q.put +
      q.delete +
      q.deleteRange +
      q.prewrite +
      q.commit +
      q.rollback +
      q.acquirePessimisticLock;

/** An exponential moving average. */
function average(old: Rates | undefined, next: Rates, weight: number): Rates {
  if (old === undefined) return next;
  const mix = (field: keyof Rates): number => old[field] + weight * (next[field] - old[field]);
  return { bytes: mix("bytes"), keys: mix("keys"), queries: mix("queries") };
}

/** Drops old and surplus entries, and sums the stores' loads. Returns the rest, busiest first. */
export function refreshLoads(context: HotContext): readonly RegionFlow[] {
  const { registry } = context.leadership;
  const { hot } = context.scheduling;
  const flows = Array.from(tree.entries(hot.regions), ([, flow]) => flow)
    .filter(({ expiresMs }) => expiresMs > context.now.monotonicMs)
    .sort((a, b) => loadOfFlow(b, "leader") - loadOfFlow(a, "leader"))
    .slice(0, MAX_REGIONS);
  const regions = tree.edit(tree.empty<RegionFlow>());
  const loads = new Map<number, StoreLoad>();
  for (const flow of flows) {
    const info = byId(registry, flow.region);
    if (info === undefined) continue;
    regions.set(idKey(flow.region), flow);
    const { stores, leader } = finalPlacement(context, info);
    for (const store of stores) {
      const load = loadOfFlow(flow, store === leader ? "leader" : "follower");
      const sums = loads.get(store) ?? { led: 0, total: 0 };
      sums.total += load;
      if (store === leader) sums.led += load;
      loads.set(store, sums);
    }
  }
  const last = flows[MAX_REGIONS - 1];
  const minLoad = last === undefined ? 0 : loadOfFlow(last, "leader");
  context.scheduling.hot = { regions: regions.done(), stores: hot.stores, loads, minLoad };
  return flows;
}

function finalPlacement(
  context: HotContext,
  info: RegionInfo,
): { stores: ReadonlySet<number>; leader: number | undefined } {
  const stores = new Set(info.region.peers.map(({ storeId }) => storeId));
  let leader = info.leader?.storeId;
  for (const step of runningOperator(context, info.region.id)?.plan.steps ?? []) {
    if (step.type === "add_learner") stores.add(step.store);
    else if (step.type === "remove") stores.delete(step.store);
    else if (step.type === "transfer_leader") leader = step.store;
  }
  return { stores, leader };
}

const SCHEDULER = "balance-hot-region-scheduler";

export function movesHotRegions(context: OperatorContext): boolean {
  const { settings } = viewOf(context);
  const pausedUntilMs = context.catalog.policy.schedulers.get(SCHEDULER)?.pausedUntilMs ?? 0;
  return (
    isSchedulerEnabled(context, SCHEDULER) &&
    context.now.wallMs >= pausedUntilMs &&
    !settings["halt-scheduling"] &&
    settings["hot-region-schedule-limit"] > 0
  );
}
