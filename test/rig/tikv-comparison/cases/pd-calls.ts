/** Fixed gRPC calls to the placement driver. The cases run in this order on a new cluster. */
import { Key } from "../../../../engine/base/bytes.ts";
import { encodeBound } from "../../../../engine/mvcc/keys.ts";
import {
  type Case,
  fixedCase,
  type PlacementMethod,
  type PlacementRequest,
  type Step,
  UNKNOWN_ID,
} from "../steps.ts";

const PART = "PD's gRPC";
const FOR_EVER = String(2n ** 63n - 1n);

export const pd = <M extends PlacementMethod>(
  method: M,
  label: string = "",
  request?: PlacementRequest<M>,
): Step => ({
  kind: "pd",
  method,
  label,
  request: request ?? {},
});

const bound = (key: string): string => encodeBound(Key(key));
const range = (from: string, to: string): { startKey: string; endKey: string } => ({
  startKey: bound(from),
  endKey: bound(to),
});

export const pdCalls = (): Case[] =>
  [cluster(), timestamps(), regions(), safePoints(), globalConfig()].map((steps) =>
    fixedCase(PART, steps, { pastTimestamps: 1 }),
  );

const cluster = (): Step[] => [
  pd("GetMembers"),
  pd("GetClusterInfo"),
  pd("IsBootstrapped"),
  pd("AllocID"),
  pd("IsSnapshotRecovering"),
  pd("GetAllStores"),
  pd("GetClusterConfig"),
  pd("GetStore", "", { storeId: "STORE" }),
  pd("GetStore", "of no store", { storeId: UNKNOWN_ID }),
  pd("GetStore", "of 0"),
  ...(["Tso", "GetRegion", "GetMembers", "GetAllStores"] as const).flatMap((method) => {
    const request = method === "Tso" ? { count: 1 } : {};
    return [
      pd(method, "of another cluster", { ...request, header: { clusterId: 5 } }),
      { ...pd(method, "without a header", request), withoutHeader: true } as Step,
    ];
  }),
];

const timestamps = (): Step[] => [
  ...[1, 0, 100_000, 2 ** 18].map((count) => pd("Tso", `of ${count}`, { count })),
  pd("Tso", "for the location global", { count: 1, dcLocation: "global" }),
  pd("Tso", "for another location", { count: 1, dcLocation: "dc-1" }),
  pd("GetMinTS"),
  pd("GetExternalTimestamp"),
  pd("SetExternalTimestamp", "", { timestamp: "t0+5" }),
  pd("SetExternalTimestamp", "back", { timestamp: "t0+4" }),
  pd("SetExternalTimestamp", "again", { timestamp: "t0+5" }),
  pd("SetExternalTimestamp", "ahead", { timestamp: "t0+86400s" }),
  pd("GetExternalTimestamp", "later"),
];

const regions = (): Step[] => [
  pd("SplitRegions", "", { splitKeys: [bound("y1"), bound("y2")], retryLimit: 3 }),
  { kind: "border", key: "y1" },
  { kind: "border", key: "y2" },
  pd("SplitRegions", "again", { splitKeys: [bound("y1")], retryLimit: 1 }),
  pd("SplitRegions", "without keys"),
  pd("GetRegion", "", { regionKey: bound("y1") }),
  pd("GetRegion", "with buckets", { regionKey: bound("y1"), needBuckets: true }),
  pd("GetPrevRegion", "", { regionKey: bound("y2") }),
  pd("GetPrevRegion", "of the first"),
  pd("GetRegionByID", "", { regionId: "REGION" }),
  pd("GetRegionByID", "of no region", { regionId: UNKNOWN_ID }),
  pd("ScanRegions", "", range("y1", "")),
  pd("ScanRegions", "with a limit", { ...range("y1", ""), limit: 1 }),
  pd("ScanRegions", "with limit -1", { ...range("y1", ""), limit: -1 }),
  pd("ScanRegions", "of an inverted range", range("y2", "y1")),
  pd("ScanRegions", "of an empty range", range("y11", "y11")),
  pd("BatchScanRegions", "", {
    ranges: [range("y1", "y11"), range("y12", "y3")],
    limit: 10,
    containAllKeyRange: true,
  }),
  pd("BatchScanRegions", "with a limit", {
    ranges: [range("y1", "")],
    limit: 1,
    containAllKeyRange: true,
  }),
  pd("BatchScanRegions", "with limit 0", { ranges: [range("y1", "")] }),
  pd("BatchScanRegions", "out of order", {
    ranges: [range("y2", "y3"), range("y1", "y11")],
    limit: 10,
  }),
  pd("BatchScanRegions", "of an inverted range", { ranges: [range("y2", "y1")], limit: 10 }),
  pd("BatchScanRegions", "of nothing", { limit: 10 }),
  pd("GetOperator", "of no region", { regionId: UNKNOWN_ID }),
  pd("GetOperator", "without one", { regionId: "REGION" }),
  pd("ScatterRegion", "", { regionsId: ["REGION"], retryLimit: 1 }),
  pd("ScatterRegion", "of a list with no region", { regionsId: [UNKNOWN_ID], retryLimit: 1 }),
  pd("ScatterRegion", "of no region", { regionId: UNKNOWN_ID }),
];

function safePoints(): Step[] {
  const service = (label: string, serviceId: string, ttl: number | string, offset: string): Step =>
    pd("UpdateServiceGCSafePoint", label, { serviceId, ttl, safePoint: `t0${offset}` });
  return [
    pd("GetGCSafePoint"),
    service("first", "backup", 1000, "+10"),
    service("of gc_worker", "gc_worker", FOR_EVER, "+20"),
    service("too low", "late", 1000, ""),
    service("moved back", "backup", 1000, "+5"),
    service("moved on", "backup", 1000, "+15"),
    service("removed", "backup", 0, ""),
    service("of gc_worker, moved on", "gc_worker", FOR_EVER, "+20"),
    service("of gc_worker with a TTL", "gc_worker", 10, "+20"),
    service("that removes gc_worker", "gc_worker", 0, ""),
    service("at the minimum", "reader", 1000, "+20"),
    service("below the minimum", "other", 1000, "+19"),
    service("without a name", "", 1000, "+30"),
    service("ahead of the oracle", "ahead", 1000, "+3600s"),
    service("of gc_worker, moved back", "gc_worker", FOR_EVER, "+1"),
    pd("UpdateGCSafePoint", "", { safePoint: "t0+20" }),
    pd("UpdateGCSafePoint", "back", { safePoint: "t0" }),
    pd("UpdateGCSafePoint", "past a service", { safePoint: "t0+25" }),
    pd("GetGCSafePoint", "past a service"),
  ];
}

const globalConfig = (): Step[] => [
  pd("StoreGlobalConfig", "", {
    changes: [
      { name: "a", value: "1" },
      { name: "b", payload: "2" },
    ],
  }),
  pd("LoadGlobalConfig", "by name", { names: ["a", "b", "c"] }),
  pd("LoadGlobalConfig", "of all"),
];
