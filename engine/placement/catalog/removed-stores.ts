/**
 * The ids of removed stores, which outlive their tombstones. PD asks a store that it does not know
 * to register, because a restored catalog may lack it. A removed store must not be taken for one.
 */
import { allows } from "../../base/features.ts";
import type { Catalog } from "./catalog.ts";
import { MAX_REMOVED_STORES } from "../limits.ts";

/** Below the feature level of the list, the last run of unsafe recovery names those of all runs. */
export const isRemoved = ({ removedStores, recovery }: Catalog, id: number): boolean =>
  removedStores.includes(id) || recovery.run?.failedStores.includes(id) === true;

export const removalMessage = (id: number): string =>
  `store ${id} was removed from the cluster: its data is obsolete, start it with an empty directory`;

export function withRemovedStores(catalog: Catalog, ids: readonly number[]): Catalog {
  if (ids.length === 0 || !allows(catalog.level, "removed_stores")) return catalog;
  const all = [...new Set([...catalog.removedStores, ...ids])];
  return { ...catalog, removedStores: all.slice(-MAX_REMOVED_STORES) };
}
