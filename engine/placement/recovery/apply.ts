/** Applies recovery commands to the catalog. */
import { unreachable } from "../../base/assert.ts";
import { intersecting } from "../../base/range-set.ts";
import { type Store, StoreState } from "../../protocol/gen/metapb.ts";
import type { AffectedRange, RebuiltCatalog, RecoveryRun } from "../../protocol/gen/recoverypb.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { unreported, put } from "../catalog/registry.ts";
import { clusterVersionAfter, storeById, withStore, withStoreState } from "../catalog/stores.ts";
import { publishSafePoint } from "../etcd/gc-keys.ts";
import { type RecoveryCommand, isRecovering } from "./state.ts";

/** Holds GC after `recover-pd`, in place of the barriers that were lost. */
export const RECOVERY_BARRIER = "recover-pd";
const BARRIER_SECONDS = 24 * 3600;

export const ALREADY_RUNNING = "unsafe recovery is already running";
export const NOT_RUNNING = "no ongoing unsafe recovery";

export const notEmpty = (cluster: string): string =>
  `the placement driver is not empty: it serves cluster ${cluster}. recover-pd needs members with empty directories, which no store has joined`;

/** Returns the new catalog, or why the command is refused. */
export function applyRecovery(catalog: Catalog, command: RecoveryCommand): Catalog | string {
  const { recovery } = catalog;
  switch (command.type) {
    case "rebuild":
      return catalog.bootstrapped
        ? notEmpty(String(catalog.clusterId))
        : rebuild(catalog, command.rebuilt, command.nowSeconds);
    case "set_run": {
      const { run } = command;
      if (run.endedMs === 0) return startRun(catalog, run);
      if (!isRecovering(catalog) || run.number !== recovery.run?.number) return NOT_RUNNING;
      return { ...catalog, recovery: { ...recovery, run } };
    }
    case "add_affected": {
      // A plan that was not executed is made again, with other region ids.
      const isRepeated = (old: AffectedRange): boolean =>
        intersecting(command.ranges, old).some(
          ({ start, end, source }) =>
            start === old.start && end === old.end && source === old.source,
        );
      const affected = recovery.affected.filter((old) => !isRepeated(old)).concat(command.ranges);
      return { ...catalog, recovery: { ...recovery, affected } };
    }
    default:
      return unreachable(command);
  }
}

function startRun(catalog: Catalog, run: RecoveryRun): Catalog | string {
  if (isRecovering(catalog)) return ALREADY_RUNNING;
  const { recovery } = catalog;
  let { stores } = catalog;
  for (const id of run.failedStores) {
    if (storeById(stores, id) !== undefined)
      stores = withStoreState(stores, id, StoreState.Tombstone, true);
  }
  const affected = recovery.run?.failure === "" ? [] : recovery.affected;
  return { ...catalog, stores, recovery: { ...recovery, run, affected } };
}

function rebuild(catalog: Catalog, rebuilt: RebuiltCatalog, nowSeconds: number): Catalog {
  const stores = rebuilt.stores.reduce<readonly Store[]>((all, store) => withStore(all, store), []);
  const { txnSafePoint: transaction, gcSafePoint: gc } = rebuilt;
  const barrier = {
    id: RECOVERY_BARRIER,
    timestamp: transaction,
    expiresAt: nowSeconds + BARRIER_SECONDS,
    global: true,
  };
  const safePoints = { gc, transaction, moves: transaction > 0n ? 1 : 0, barriers: [barrier] };
  return {
    ...catalog,
    clusterId: rebuilt.clusterId,
    nextId: Math.max(catalog.nextId, rebuilt.nextId),
    windowEnd: Math.max(catalog.windowEnd, rebuilt.windowEnd),
    bootstrapped: true,
    maxPeerCount: rebuilt.maxReplicas || catalog.maxPeerCount,
    clusterVersion: clusterVersionAfter(catalog.clusterVersion, stores),
    stores,
    regions: rebuilt.regions.reduce(
      (all, region) => put(all, unreported(region)) ?? all,
      catalog.regions,
    ),
    etcd: publishSafePoint(catalog, safePoints),
    safePoints,
    recovery: { ...catalog.recovery, groupId: catalog.clusterId },
  };
}
