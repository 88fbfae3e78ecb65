/** Totals over regions: the statistics of a key range, histograms and gaps. */
import { hasReportedLeaders } from "../../engine/placement/admin/queries.ts";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import type { Key } from "../../engine/base/bytes.ts";
import type { RegionInfo } from "../../engine/placement/index.ts";
import { json } from "../../runtime/http/server.ts";
import type { Answer } from "../../runtime/http/server.ts";
import { type ApiContext, leaderContext, type Resource } from "./context.ts";
import { badRequest, queryKey, unsigned } from "./input.ts";
import { scanRegions, upperHex } from "./region-json.ts";

type Counts = Record<number, number>;

/** PD counts a region of up to this many MiB as empty. */
const EMPTY_REGION_MIB = 1;

export function regionStatsRoutes(api: ApiContext): Resource {
  const { driver } = api;
  const histogram =
    (measure: (info: RegionInfo) => number, defaultBound: number): Answer =>
    async (_, query) => {
      const bound = unsigned(query.get("bound") ?? defaultBound, "bound");
      if (bound === 0) badRequest("bound must be 1 or more");
      const counts: Counts = {};
      for await (const info of scanRegions(driver.state)) {
        add(counts, Math.floor(measure(info) / bound) * bound, 1);
      }
      const starts = Object.keys(counts).map(Number);
      return json(starts.map((start) => ({ start, end: start + bound - 1, count: counts[start] })));
    };
  return {
    "GET /stats/region": async (_, __, request) => {
      const [start, end] = [queryKey(request, "start_key"), queryKey(request, "end_key")];
      const context = leaderContext(api);
      const isKnown = (store: number): boolean => hasReportedLeaders(context, store);
      return json(await statsOf(scanRegions(driver.state, start, end), isKnown));
    },
    "GET /regions/check/hist-size": histogram((info) => info.approximateSize, 10),
    "GET /regions/check/hist-keys": histogram((info) => info.approximateKeys, 10_000),
    "GET /regions/range-holes": async () => json(await holesOf(scanRegions(driver.state))),
  };
}

function add(counts: Counts, key: number, amount: number): void {
  counts[key] = (counts[key] ?? 0) + amount;
}

/** `isKnown` says whether a store is known to lead none of the regions that have not reported. */
async function statsOf(
  regions: AsyncIterable<RegionInfo>,
  isKnown: (store: number) => boolean,
): Promise<object> {
  const stats = {
    count: 0,
    empty_count: 0,
    storage_size: 0,
    storage_keys: 0,
    store_leader_count: {},
    store_leader_size: {},
    store_leader_keys: {},
    store_peer_count: {},
    store_peer_size: {},
    store_peer_keys: {},
  };
  /** The stores that may lead a region which has not reported. */
  const unknown = new Set<number>();
  for await (const { region, leader, approximateSize, approximateKeys } of regions) {
    stats.count += 1;
    if (leader !== undefined && approximateSize <= EMPTY_REGION_MIB) stats.empty_count += 1;
    stats.storage_size += approximateSize;
    stats.storage_keys += approximateKeys;
    const count = (role: "leader" | "peer", store: number): void => {
      add(stats[`store_${role}_count`], store, 1);
      add(stats[`store_${role}_size`], store, approximateSize);
      add(stats[`store_${role}_keys`], store, approximateKeys);
    };
    if (leader !== undefined) count("leader", leader.storeId);
    else for (const { storeId } of region.peers) if (!isKnown(storeId)) unknown.add(storeId);
    for (const { storeId } of region.peers) count("peer", storeId);
  }
  for (const counts of [stats.store_leader_count, stats.store_leader_size, stats.store_leader_keys])
    for (const store of unknown) Object.assign(counts, { [store]: null });
  return { ...stats, user_storage_size: stats.storage_size };
}

async function holesOf(regions: AsyncIterable<RegionInfo>): Promise<string[][]> {
  const holes: Key[][] = [];
  let covered = EMPTY_KEY;
  for await (const { region } of regions) {
    if (region.startKey > covered) holes.push([covered, region.startKey]);
    covered = region.endKey;
  }
  if (covered !== EMPTY_KEY) holes.push([covered, EMPTY_KEY]);
  return holes.map((hole) => hole.map(upperHex));
}
