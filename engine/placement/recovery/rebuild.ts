/** Derives the catalog of a lost PD from the inventories of its stores, for `recover-pd`. */
import { assert } from "../../base/assert.ts";
import { buildTag, type FeatureLevel } from "../../base/features.ts";
import { gapsIn, keyRangeOf } from "../../base/range-set.ts";
import { EVERYWHERE, type KeyRange } from "../../base/range.ts";
import { composeTimestamp } from "../../base/timestamp.ts";
import { AccessPolicy } from "../../protocol/gen/accesspb.ts";
import { PeerRole, Region, type Store } from "../../protocol/gen/metapb.ts";
import type { RebuiltCatalog, StoreInventory } from "../../protocol/gen/recoverypb.ts";
import { isUnregistered } from "../catalog/recovery-state.ts";
import { confVerOf, emptyRegistry, unreported, all, put, versionOf } from "../catalog/registry.ts";

/** For ids and timestamps that PD has issued and no store has seen. */
export const ID_MARGIN = 100_000_000;
export const TIMESTAMP_MARGIN_MS = 60_000;
/** With the access policy. Further regions reach PD with their heartbeats. */
const MAX_REGION_BYTES = 2 << 20;

export interface Survey {
  /** The newest descriptors, in key order. */
  readonly regions: readonly Region[];
  /** Stores that these name, and that gave no inventory. */
  readonly missingStores: readonly number[];
  readonly missingRanges: readonly KeyRange[];
  /**
   * Every store is present and remembers PD's safe points and time. Otherwise the stores' records
   * must be scanned for timestamps.
   */
  readonly isSynced: boolean;
}

/** Two pages of one store as one. */
export const joinPages = (earlier: StoreInventory, later: StoreInventory): StoreInventory => ({
  ...earlier,
  regions: later.regions.length === 0 ? earlier.regions : earlier.regions.concat(later.regions),
  maxId: Math.max(earlier.maxId, later.maxId),
  latestMs: Math.max(earlier.latestMs, later.latestMs),
  recordedMs: Math.max(earlier.recordedMs, later.recordedMs),
  oracleMs: Math.max(earlier.oracleMs, later.oracleMs),
  lastExpiryMs: Math.max(earlier.lastExpiryMs, later.lastExpiryMs),
  next: later.next,
});

export function surveyOf(inventories: readonly StoreInventory[]): Survey {
  const registry = inventories
    .flatMap(({ regions }) => regions)
    .sort((a, b) => versionOf(a) - versionOf(b) || confVerOf(a) - confVerOf(b))
    .reduce((known, region) => put(known, unreported(region)) ?? known, emptyRegistry());
  const regions = Array.from(all(registry), ({ region }) => region);
  const missing = new Set(regions.flatMap(({ peers }) => peers.map(({ storeId }) => storeId)));
  for (const { store } of inventories) missing.delete(store?.id ?? 0);
  const missingRanges = gapsIn(
    EVERYWHERE,
    inventories.flatMap((inventory) => inventory.regions.map(keyRangeOf)),
  );
  const isSynced =
    missing.size + missingRanges.length === 0 && inventories.every(({ synced }) => synced);
  return { regions, missingStores: [...missing].sort((a, b) => a - b), missingRanges, isSynced };
}

/**
 * Where the oracle starts: a margin after the last time that a store knows of it, and not before
 * the stores' clocks. A recovery that is later than the margin therefore skips no time.
 */
export function firstTimeMs(inventories: readonly StoreInventory[], floorMs: number): number {
  const hasRecord = inventories.some(({ recordedMs }) => recordedMs > 1);
  const bounds = inventories.map(({ latestMs, recordedMs }) =>
    Math.max(latestMs, (hasRecord && recordedMs > 0 ? recordedMs : latestMs) + TIMESTAMP_MARGIN_MS),
  );
  return Math.max(floorMs + 1, ...bounds);
}

/** `inventories` are of one cluster. `floor` has the operator's lower bounds. */
export function rebuildCatalog(
  inventories: readonly StoreInventory[],
  survey: Survey,
  floor: { readonly id: number; readonly ms: number },
): RebuiltCatalog {
  const [first] = inventories;
  assert(first?.store !== undefined, "a catalog is rebuilt from at least one store");
  const model = first.store;
  const windowEnd = firstTimeMs(inventories, floor.ms);
  const highest = (field: "txnSafePoint" | "gcSafePoint"): bigint =>
    inventories.reduce((max, one) => (one[field] > max ? one[field] : max), 0n);
  const [policy] = inventories
    .flatMap((one) => (one.policy !== undefined && one.policy.revision > 0 ? one.policy : []))
    .sort((a, b) => b.revision - a.revision);
  let bytes = policy === undefined ? 0 : AccessPolicy.encode(policy).length;
  return {
    clusterId: first.clusterId,
    nextId: Math.max(floor.id, ...inventories.map(({ maxId }) => maxId + ID_MARGIN)),
    windowEnd,
    // A store that does not remember its safe point may have collected at any earlier timestamp.
    txnSafePoint: survey.isSynced ? highest("txnSafePoint") : composeTimestamp(windowEnd, 0),
    gcSafePoint: highest("gcSafePoint"),
    stores: [
      ...inventories.flatMap(({ store }) => store ?? []),
      ...survey.missingStores.map((id) => unregistered({ ...model, id })),
    ],
    regions: survey.regions.filter(
      (region) => (bytes += Region.encode(region).length) <= MAX_REGION_BYTES,
    ),
    maxReplicas: usualVoters(survey.regions),
    policy,
  };
}

/** Stores of an unknown build keep the cluster at `level` until they register. */
export const heldAtLevel = (rebuilt: RebuiltCatalog, level: FeatureLevel): RebuiltCatalog => ({
  ...rebuilt,
  stores: rebuilt.stores.map((store) =>
    isUnregistered(store) ? { ...store, gitHash: buildTag(level) } : store,
  ),
});

/** The record of a store that has yet to tell its addresses and labels. */
export const unregistered = (store: Store): Store => ({
  ...store,
  address: "",
  statusAddress: "",
  labels: [],
  startTimestamp: 0,
  directoryMark: 0,
});

/** The median, rounded down to an odd number: a region that is being moved has one voter more. */
function usualVoters(regions: readonly Region[]): number {
  const counts = regions
    .map(({ peers }) => peers.filter(({ role }) => role === PeerRole.Voter).length)
    .sort((a, b) => a - b);
  const median = counts[counts.length >> 1] ?? 0;
  return median % 2 === 0 ? Math.max(0, median - 1) : median;
}
