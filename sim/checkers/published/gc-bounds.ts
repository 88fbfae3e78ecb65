/**
 * Safe points only rise and stay in order: compaction filter, GC safe point, transaction safe
 * point, barriers and the oracle. A store's are at or below PD's.
 */
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { type StoreStep, type PlacementStep, type Problem, verify } from "./step.ts";
import { allowedGc } from "../safe-points.ts";
import { publishedOf } from "./state.ts";

export function checkPlacementSafePoints(step: PlacementStep): void {
  const published = publishedOf(step.world);
  const { safePoints } = step.after.catalog;
  if (safePoints.transaction > published.txnSafePoint)
    published.txnSafePoint = safePoints.transaction;
  if (safePoints !== step.before.catalog.safePoints)
    verify(step, "GC bounds", placementProblem(step));
}

function placementProblem({ before, after }: PlacementStep): Problem {
  const old = before.catalog.safePoints;
  const { gc, transaction, barriers } = after.catalog.safePoints;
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
  const isSame =
    before.safePoint === after.safePoint &&
    before.gc.safePoint === after.gc.safePoint &&
    before.storage.tree.filters === after.storage.tree.filters;
  if (!isSame) verify(step, "GC bounds", storeProblem(step));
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
