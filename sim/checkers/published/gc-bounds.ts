/**
 * Safe points only rise and stay in order: compaction filter, GC safe point, transaction safe
 * point, barriers and the oracle. A store's are at or below PD's. The same holds in each keyspace.
 */
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { type StoreStep, type PlacementStep, type Problem, verify } from "../published-step.ts";
import { allowedGc } from "../safe-points.ts";
import { checkGrace } from "./gc-grace.ts";
import { publishedOf } from "../published-state.ts";
import { checkedPointOf, NEVER, type SafePoints } from "../../../engine/placement/safe-point.ts";
import { keyspaceById, listKeyspaces } from "../../../engine/placement/keyspaces/keyspaces.ts";

export function checkPlacementSafePoints(step: PlacementStep): void {
  const published = publishedOf(step.world);
  const { safePoints } = step.after.catalog;
  if (safePoints.transaction > published.txnSafePoint)
    published.txnSafePoint = safePoints.transaction;
  if (safePoints !== step.before.catalog.safePoints)
    verify(step, "GC bounds", placementProblem(step, step.before.catalog.safePoints, safePoints));
  if (step.after.catalog.keyspaces !== step.before.catalog.keyspaces) checkKeyspaces(step);
}

function checkKeyspaces(step: PlacementStep): void {
  const { before, after } = step;
  // A keyspace passes an expired global barrier without removing it.
  const global = after.catalog.safePoints.barriers.filter(
    (one) => one.global && one.expiresAt === NEVER,
  );
  for (const { id, safePoints } of listKeyspaces(after.catalog.keyspaces)) {
    const old = keyspaceById(before.catalog.keyspaces, id)?.safePoints;
    if (old === undefined || safePoints === undefined || old === safePoints) continue;
    const barriers = [...safePoints.barriers, ...global];
    const problem = placementProblem(step, old, { ...safePoints, barriers });
    verify(step, "GC bounds", problem && `${problem} in keyspace ${id}`);
  }
}

function placementProblem({ after }: PlacementStep, old: SafePoints, points: SafePoints): Problem {
  const { gc, transaction, barriers } = points;
  if (checkedPointOf(points) < checkedPointOf(old)) return "lowers the checked safe point";
  if (gc < old.gc || transaction < old.transaction) return "lowers a safe point";
  if (gc > transaction)
    return `has GC safe point ${gc} above transaction safe point ${transaction}`;
  if (transaction > composeTimestamp(after.catalog.windowEnd, 0)) {
    return `has safe point ${transaction} ahead of the timestamp oracle`;
  }
  const crossed = barriers.find(
    ({ timestamp }) => timestamp >= old.transaction && timestamp < transaction,
  );
  return (
    crossed &&
    `moves the safe point to ${transaction}, past barrier ${crossed.id} at ${crossed.timestamp}`
  );
}

export function checkStoreSafePoints(step: StoreStep): void {
  const { before, after } = step;
  checkGrace(step);
  const isSame =
    before.safePoint === after.safePoint &&
    before.gc.safePoint === after.gc.safePoint &&
    before.storage.tree.filters === after.storage.tree.filters;
  if (!isSame) verify(step, "GC bounds", storeProblem(step));
  if (before.gc.keyspaces !== after.gc.keyspaces) verify(step, "GC bounds", keyspaceProblem(step));
}

function keyspaceProblem({ world, before, after }: StoreStep): Problem {
  const { keyspaceSafePoints, safePoint } = allowedGc(world);
  for (const [id, point] of after.gc.keyspaces) {
    const allowed = keyspaceSafePoints.get(id) ?? safePoint;
    const readable = after.keyspaceSafePoints.get(id) ?? 0n;
    if (point < (before.gc.keyspaces.get(id) ?? 0n))
      return `lowers the GC safe point of keyspace ${id}`;
    if (point > allowed) return `collects keyspace ${id} at ${point}; PD allows ${allowed}`;
    if (point > readable)
      return `accepts reads of keyspace ${id} from ${readable} and collects at ${point}`;
  }
  return undefined;
}

function storeProblem({ world, before, after }: StoreStep): Problem {
  const { safePoint, gc, storage } = after;
  const filter = storage.tree.filters.write;
  if (gc.safePoint < before.gc.safePoint) return "lowers its GC safe point";
  if (gc.safePoint > allowedGc(world).safePoint)
    return `collects at ${gc.safePoint}; PD allows ${allowedGc(world).safePoint}`;
  if (filter.type === "garbage" && filter.safePoint > gc.safePoint)
    return "compacts above its GC safe point";
  if (safePoint === undefined) return undefined;
  if (safePoint < gc.safePoint)
    return `accepts reads from ${safePoint} and collects at ${gc.safePoint}`;
  const { txnSafePoint } = publishedOf(world);
  return safePoint > txnSafePoint
    ? `has safe point ${safePoint}; PD has ${txnSafePoint}`
    : undefined;
}
