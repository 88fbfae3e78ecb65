/**
 * Every commit must be above the safe point of its time. Otherwise a version could appear below
 * collected ones, and earlier reads there would have missed it. Each put and delete is checked when
 * it enters the version archive, against PD's safe point at that time.
 */
import { escaped } from "../../engine/base/bytes.ts";
import type { Ports } from "../../client/core/ports.ts";
import type { KeyspaceScope } from "../../engine/protocol/gen/pdpb.ts";
import type { PdCall } from "../../engine/protocol/services.ts";
import type { World } from "../kernel/world.ts";
import { RESTORED_PREFIX } from "./backups.ts";
import { type ArchivedVersion, COMMIT_ARCHIVED, IMPORT_ARCHIVED } from "./version-archive.ts";
import { passed, violated } from "./verdict.ts";
import { mergeSafePoints, safePointOf } from "../../engine/base/keyspace.ts";
import { Timestamp } from "../../engine/base/timestamp.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { listKeyspaces } from "../../engine/placement/keyspaces/keyspaces.ts";
import { checkedPointOf } from "../../engine/placement/safe-point.ts";
import { isApiV2 } from "../../engine/placement/catalog/stores.ts";

import type { KeyspaceSafePoints } from "../../engine/base/keyspace.ts";
import { type PerRun, perRun, on } from "../kernel/run-state.ts";
import { PLACEMENT_CHANGED } from "../kernel/events.ts";

/** The safe points up to which PD lets versions be collected. */
export const allowedGc: PerRun<{ safePoint: bigint; keyspaceSafePoints: KeyspaceSafePoints }> =
  perRun(() => ({ safePoint: 0n, keyspaceSafePoints: new Map() }));

/** The safe points, by keyspace id. */
const transactionSafePoints: PerRun<Map<number | undefined, bigint>> = perRun(() => new Map());

/** PD accepts no GC barrier below it. */
export const transactionSafePoint = (world: World, keyspace: number | undefined): bigint =>
  transactionSafePoints(world).get(keyspace) ?? 0n;

/** A barrier in another scope protects nothing. The default keyspace shares the unified scope. */
export function barrierScopeProblem(
  scope: KeyspaceScope | undefined,
  keyspace: number | undefined,
): string | undefined {
  const named = scope?.keyspace?.case === "keyspaceId" ? scope.keyspace.value : undefined;
  if ((named ?? 0) === (keyspace ?? 0)) return undefined;
  return `a GC barrier for keyspace ${keyspace ?? "none"} names the scope ${named ?? "none"}`;
}

export function watchSafePoints(world: World): void {
  on(world, COMMIT_ARCHIVED, checkAboveSafePoint);
  on(world, IMPORT_ARCHIVED, checkAboveSafePoint);
  on(world, PLACEMENT_CHANGED, (_world, _machine, { catalog }) => {
    noteSafePoint(world, checkedPointOf(catalog.safePoints));
    noteTransactionSafePoint(world, undefined, catalog.safePoints.transaction);
    noteKeyspaceSafePoints(world, catalog);
  });
}

export function noteTransactionSafePoint(
  world: World,
  keyspace: number | undefined,
  ts: bigint,
): void {
  if (ts > transactionSafePoint(world, keyspace)) transactionSafePoints(world).set(keyspace, ts);
}

/** Records PD's current safe point. */
export function noteSafePoint(world: World, safePoint: bigint): void {
  if (safePoint > allowedGc(world).safePoint) allowedGc(world).safePoint = safePoint;
}

export function noteKeyspaceSafePoints(world: World, catalog: Catalog): void {
  if (!isApiV2(catalog.stores)) return;
  const keyspaces = listKeyspaces(catalog.keyspaces);
  for (const { id, safePoints = catalog.safePoints } of keyspaces)
    noteTransactionSafePoint(world, id, safePoints.transaction);
  const points = keyspaces.map(
    ({ id, safePoints = catalog.safePoints }) => [id, checkedPointOf(safePoints)] as const,
  );
  allowedGc(world).keyspaceSafePoints = mergeSafePoints(
    allowedGc(world).keyspaceSafePoints,
    points,
  );
}

function checkAboveSafePoint(
  world: World,
  { key, encoded, commitTs }: ArchivedVersion,
  store: string,
  group: number,
): void {
  const allowed = allowedGc(world);
  const safePoint = safePointOf(encoded, Timestamp(allowed.safePoint), allowed.keyspaceSafePoints);
  if (safePoint === 0n) return;
  // The last batches of an interrupted restore can outlive its barrier. Nobody uses those keys yet.
  if (commitTs > safePoint || key.includes(RESTORED_PREFIX)) return passed(world, "safe points");
  const text = `${store} in region ${group} commits "${escaped(key)}" at ${commitTs}, when the safe point is ${safePoint} already`;
  violated(world, "safe points", text, {
    nodes: [store, ...world.members.map(({ name }) => name)],
    group,
  });
}

/** Shows `onCall` each call to PD before it is sent, for the checks of GC barriers. */
export function withPdListener(ports: Ports, onCall: (call: PdCall) => void): Ports {
  const pd: Ports["transport"]["pd"] = (endpoint, call, options) => {
    onCall(call);
    return ports.transport.pd(endpoint, call, options);
  };
  return { ...ports, transport: { ...ports.transport, pd } };
}
