/** Applies recovery commands to the catalog. */
import { unreachable } from "../../base/assert.ts";
import { intersecting } from "../../base/range-set.ts";
import { type Store, StoreState } from "../../protocol/gen/metapb.ts";
import type {
  AffectedRange,
  CatalogFloor,
  RebuiltCatalog,
  RecoveryRun,
} from "../../protocol/gen/recoverypb.ts";
import type { Catalog } from "./catalog.ts";
import { unreported, put } from "./registry.ts";
import { withRemovedStores } from "./removed-stores.ts";
import { clusterVersionAfter, isApiV2, storeById, withStore, withStoreState } from "./stores.ts";
import { etcdOf, publishSafePoint } from "../etcd/gc-keys.ts";
import { type RecoveryCommand, isRecovering } from "./recovery-state.ts";
import { allows } from "../../base/features.ts";
import type { Barrier } from "../safe-point.ts";
import { compactTo, type EtcdStore } from "../etcd/store.ts";
import { keyspaceScopes, safePointsOf, withSafePoints } from "./keyspace-gc.ts";

/** Holds GC after `recover-pd` or a restore, in place of the barriers that were lost. */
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
    case "raise":
      return raise(catalog, command.floor);
    case "record_marks": {
      const marks = new Map(command.marks);
      const stores = catalog.stores.map((store) => {
        const directoryMark = marks.get(store.id) ?? 0;
        return directoryMark > store.directoryMark ? { ...store, directoryMark } : store;
      });
      return { ...catalog, stores };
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
  const next = withRemovedStores(catalog, recovery.run?.failedStores ?? []);
  return { ...next, stores, recovery: { ...recovery, run, affected } };
}

function rebuild(catalog: Catalog, rebuilt: RebuiltCatalog, nowSeconds: number): Catalog {
  const stores = rebuilt.stores.reduce<readonly Store[]>((all, store) => withStore(all, store), []);
  const { txnSafePoint: transaction, gcSafePoint: gc } = rebuilt;
  const barrier = barrierAt(transaction, nowSeconds);
  // Keyspaces that had their own safe points now lie in the unified scope, with their older locks.
  const isUnchecked = gc > 0n && isApiV2(stores) && allows(catalog.level, "checked_safe_points");
  const safePoints = {
    gc,
    ...(isUnchecked && { uncheckedFrom: 1n }),
    transaction,
    moves: transaction > 0n ? 1 : 0,
    barriers: [barrier],
  };
  const etcd = allows(catalog.level, "directory_marks")
    ? etcdFrom(catalog, revisionAt(rebuilt.windowEnd))
    : catalog.etcd;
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
    etcd: publishSafePoint({ ...catalog, etcd }, safePoints),
    safePoints,
    access: rebuilt.policy ?? catalog.access,
    recovery: { ...catalog.recovery, groupId: catalog.clusterId },
  };
}

function raise(catalog: Catalog, floor: CatalogFloor): Catalog {
  let next: Catalog = {
    ...catalog,
    nextId: Math.max(catalog.nextId, floor.nextId),
    windowEnd: Math.max(catalog.windowEnd, floor.windowEnd),
    etcd: etcdFrom(catalog, floor.etcdRevision),
  };
  const transaction = floor.txnSafePoint;
  for (const scope of [...keyspaceScopes(catalog), undefined]) {
    const points = safePointsOf(next, scope);
    if (points.transaction < transaction)
      next = withSafePoints(next, scope, { ...points, transaction, moves: points.moves + 1 });
  }
  const { safePoints } = next;
  const barriers = safePoints.barriers
    .filter(({ id, global }) => !global || id !== RECOVERY_BARRIER)
    .concat(barrierAt(safePoints.transaction, floor.nowSeconds))
    .sort((a, b) => Number(a.id > b.id) - Number(a.id < b.id));
  return { ...next, safePoints: { ...safePoints, barriers } };
}

const barrierAt = (timestamp: bigint, nowSeconds: number): Barrier => ({
  id: RECOVERY_BARRIER,
  timestamp,
  expiresAt: nowSeconds + BARRIER_SECONDS,
  global: true,
});

/** An etcd revision above all that any history has reached by this time of the oracle. */
export const revisionAt = (ms: number): number => ms * 100;

/** Earlier revisions count as compacted, so that a watcher from the lost history reads again. */
function etcdFrom(catalog: Catalog, revision: number): EtcdStore {
  const store = etcdOf(catalog);
  return store.revision >= revision ? store : compactTo({ ...store, revision }, revision);
}
