/**
 * How far the stores say that their data are settled: no transaction commits at or below the least
 * of it any more. Soft state of the leader, which the stores tell again and again.
 */
import { idKey } from "../base/big-endian.ts";
import * as tree from "../base/tree.ts";
import { StoreState } from "../protocol/gen/metapb.ts";
import type { Catalog } from "./catalog/catalog.ts";
import { allReported, byId, loadOf, type RegionInfo, scan } from "./catalog/registry.ts";
import type { Leadership } from "./leadership.ts";

export interface Resolved {
  /**
   * The minimum over all stores that lead a region. It is 0 while one of them, or a region's
   * leader, has not reported.
   */
  readonly least: bigint;
  /** By store; 0 for one that has not told. */
  readonly stores: ReadonlyMap<number, bigint>;
}

/**
 * Only stores that lead a region count: without one there is nothing that a store could settle, be
 * it new or dead.
 */
export function resolvedOf({ resolved, registry }: Leadership, catalog: Catalog): Resolved {
  const stores = new Map<number, bigint>();
  let least: bigint | undefined;
  for (const { id, state } of catalog.stores) {
    const ts = tree.get(resolved, idKey(id)) ?? 0n;
    if (state !== StoreState.Tombstone) stores.set(id, ts);
    const { leaders } = loadOf(registry, id);
    if (leaders > 0 && (least === undefined || ts < least)) least = ts;
  }
  return { least: allReported(registry) ? (least ?? 0n) : 0n, stores };
}

/**
 * The stores' reports once `info` has replaced what the registry knew. A new leader's store may
 * have reported before it had the region, so it counts for no more than the previous leader's store
 * until it reports again.
 */
export function reportsAfter(
  { resolved, registry }: Leadership,
  { region, leader }: RegionInfo,
): Leadership["resolved"] {
  if (leader === undefined) return resolved;
  const known = byId(registry, region.id);
  if (known?.leader?.storeId === leader.storeId) return resolved;
  const reportOf = (store: number): bigint => tree.get(resolved, idKey(store)) ?? 0n;
  let least = reportOf(leader.storeId);
  for (const { leader: previous } of scan(registry, region.startKey, region.endKey, 0)) {
    if (previous !== undefined && reportOf(previous.storeId) < least)
      least = reportOf(previous.storeId);
  }
  return least === reportOf(leader.storeId)
    ? resolved
    : tree.set(resolved, idKey(leader.storeId), least);
}
