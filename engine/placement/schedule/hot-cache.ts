/**
 * The read and write rates of the busiest regions, from store heartbeats. A region's load counts
 * for the stores that will hold it once its operator has finished, so a move is never made twice
 * while the statistics lag.
 */
import { idKey } from "../../base/big-endian.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { QueryStats, StoreStats } from "../../protocol/gen/pdpb.ts";
import { byId, type RegionInfo } from "../catalog/registry.ts";
import { viewOf, type ViewState } from "./cluster/view.ts";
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
}

/** A leader serves reads and writes; every peer applies the writes. */
export type LoadKind = "leader" | "peer";

export interface HotState {
  readonly regions: Tree<RegionFlow>;
  readonly stores: Tree<Flow>;
  /** By store, as of the last `refreshLoads`. */
  readonly loads: ReadonlyMap<number, Readonly<Record<LoadKind, number>>>;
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
/** So many bytes weigh as much as one request. */
const BYTES_PER_QUERY = 4096;
/** PD's thresholds. */
const THRESHOLDS: Readonly<Record<"read" | "write", Rates>> = {
  read: { bytes: 8192, keys: 128, queries: 128 },
  write: { bytes: 1024, keys: 32, queries: 32 },
};

const weigh = ({ bytes, queries }: Rates): number => queries + bytes / BYTES_PER_QUERY;

export const loadOfFlow = (flow: Flow, kind: LoadKind): number =>
  weigh(flow.write) + (kind === "leader" ? weigh(flow.read) : 0);

export function exceedsThreshold(flow: Flow, kind: "read" | "write"): boolean {
  const [rates, least] = [flow[kind], THRESHOLDS[kind]];
  return rates.bytes >= least.bytes || rates.keys >= least.keys || rates.queries >= least.queries;
}

export const flowOf = ({ scheduling }: HotContext, region: number): RegionFlow | undefined =>
  tree.get(scheduling.hot.regions, idKey(region));

export const isHot = (context: HotContext, region: number): boolean =>
  (flowOf(context, region)?.degree ?? 0) >=
  Math.max(viewOf(context).settings["hot-region-cache-hits-threshold"], 1);

export const storeLoad = ({ scheduling }: HotContext, store: number, kind: LoadKind): number =>
  scheduling.hot.loads.get(store)?.[kind] ?? 0;

/** The hot scheduler acts only if the target stays below this fraction of the source's load. */
export const HOT_TOLERANCE = 0.8;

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
  const margin = (1 + HOT_TOLERANCE) / 2;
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
  const regions = tree.edit(hot.regions);
  for (const peer of stats.peerStats.slice(0, MAX_PEER_STATS)) {
    const key = idKey(peer.regionId);
    const old = regions.get(key);
    const read = average(
      old?.read,
      rates(peer.readBytes, peer.readKeys, readQueries(peer.queryStats)),
    );
    const write = average(
      old?.write,
      rates(peer.writtenBytes, peer.writtenKeys, writeQueries(peer.queryStats)),
    );
    const flow = { read, write, expiresMs };
    if (
      old === undefined &&
      (loadOfFlow(flow, "leader") <= hot.minLoad || hot.regions.size >= 2 * MAX_REGIONS)
    )
      continue;
    if (byId(registry, peer.regionId)?.leader?.storeId !== stats.storeId) continue;
    const isAbove = exceedsThreshold(flow, "read") || exceedsThreshold(flow, "write");
    regions.set(key, {
      read,
      write,
      expiresMs,
      region: peer.regionId,
      degree: isAbove ? (old?.degree ?? 0) + 1 : 0,
    });
  }
  const stores = tree.set(hot.stores, idKey(stats.storeId), {
    read: rates(stats.bytesRead, stats.keysRead, readQueries(stats.queryStats)),
    write: rates(stats.bytesWritten, stats.keysWritten, writeQueries(stats.queryStats)),
    expiresMs,
  });
  context.scheduling.hot = { ...hot, regions: regions.done(), stores };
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
function average(old: Rates | undefined, next: Rates): Rates {
  if (old === undefined) return next;
  const mix = (field: keyof Rates): number => (2 * old[field] + next[field]) / 3;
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
  const loads = new Map<number, Record<LoadKind, number>>();
  for (const flow of flows) {
    const info = byId(registry, flow.region);
    if (info === undefined) continue;
    regions.set(idKey(flow.region), flow);
    const { stores, leader } = finalPlacement(context, info);
    for (const store of stores) {
      const load = loads.get(store) ?? { leader: 0, peer: 0 };
      load.peer += loadOfFlow(flow, "peer");
      if (store === leader) load.leader += loadOfFlow(flow, "leader");
      loads.set(store, load);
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
