/**
 * GC scopes. A keyspace with keyspace-level GC has its own safe points and barriers. All other keys
 * share the unified ones. Global barriers hold every scope.
 */
import { allows } from "../../base/features.ts";
import type { Catalog } from "./catalog.ts";
import type { RunningTransaction, SafePointCommand, SafePoints } from "../safe-point.ts";
import { isApiV2 } from "./stores.ts";
import { etcdOf, isUsedByTidb, oldestTransaction, publishSafePoint } from "../etcd/gc-keys.ts";
import { keyspaceById, listKeyspaces, withKeyspace } from "../keyspaces/keyspaces.ts";

/** The id of a keyspace with keyspace-level GC, or undefined for the unified GC. */
export type Scope = number | undefined;

/** Stores of API version 1 collect by the unified safe points alone, whatever a keyspace's are. */
export const scopeOf = ({ keyspaces }: Catalog, id: number | undefined): Scope =>
  keyspaceById(keyspaces, id)?.safePoints === undefined ? undefined : id;

/** The keyspaces that stores collect by their own safe points, in any state. */
export const keyspaceScopes = ({ keyspaces, stores }: Catalog): readonly number[] =>
  isApiV2(stores)
    ? listKeyspaces(keyspaces).flatMap(({ id, safePoints }) =>
        safePoints === undefined ? [] : [id],
      )
    : [];

/** The result includes the global barriers. */
export function safePointsOf({ keyspaces, safePoints }: Catalog, scope: Scope): SafePoints {
  const own = keyspaceById(keyspaces, scope)?.safePoints;
  if (own === undefined) return safePoints;
  return {
    ...own,
    barriers: [...own.barriers, ...safePoints.barriers.filter(({ global }) => global)],
  };
}

export function withSafePoints(catalog: Catalog, scope: Scope, points: SafePoints): Catalog {
  const keyspace = keyspaceById(catalog.keyspaces, scope);
  if (keyspace?.safePoints === undefined) {
    return { ...catalog, safePoints: points, etcd: publishSafePoint(catalog, points) };
  }
  const safePoints = { ...points, barriers: points.barriers.filter(({ global }) => !global) };
  const isPublished =
    points.transaction !== keyspace.safePoints.transaction &&
    (allows(catalog.level, "keyspace_safe_point_keys") || isUsedByTidb(catalog, scope));
  return {
    ...catalog,
    keyspaces: withKeyspace(catalog.keyspaces, { ...keyspace, safePoints }),
    etcd: isPublished
      ? publishSafePoint({ etcd: etcdOf(catalog), safePoints: keyspace.safePoints }, points, scope)
      : catalog.etcd,
  };
}

/** The oldest transaction of the TiDB servers whose keys are in this scope. */
export function oldestIn(catalog: Catalog, scope: Scope): RunningTransaction | undefined {
  let oldest = oldestTransaction(catalog, scope);
  if (scope !== undefined || !isApiV2(catalog.stores)) return oldest;
  for (const { id, safePoints } of listKeyspaces(catalog.keyspaces)) {
    const other = safePoints === undefined ? oldestTransaction(catalog, id) : undefined;
    if (other !== undefined && (oldest === undefined || other.startTs < oldest.startTs))
      oldest = other;
  }
  return oldest;
}

/** A global barrier must not lie behind the transaction safe point of any keyspace. */
export function globalBarrierProblem(
  catalog: Catalog,
  command: SafePointCommand,
): string | undefined {
  if (command.type !== "set_barrier" || !command.barrier.global) return undefined;
  const { timestamp } = command.barrier;
  for (const { meta, safePoints } of listKeyspaces(catalog.keyspaces)) {
    if (safePoints === undefined || safePoints.transaction <= timestamp) continue;
    return `[PD:gc:ErrGlobalGCBarrierTSBehindTxnSafePoint]the barrier at ${timestamp} is behind the txn safe point ${safePoints.transaction} of keyspace ${meta.name}`;
  }
  return undefined;
}
