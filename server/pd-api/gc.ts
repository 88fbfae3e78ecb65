/** GC safe points and the minimum resolved timestamp. */
import {
  checkedPointOf,
  GC_WORKER,
  isClientGcMark,
  NEVER,
} from "../../engine/placement/safe-point.ts";
import * as engine from "../../engine/placement/index.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import { RECOVERY_BARRIER } from "../../engine/placement/catalog/recovery.ts";
import { RequestHeader, UpdateServiceGCSafePointRequest } from "../../engine/protocol/gen/pdpb.ts";
import { json } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { outcomePage } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { badRequest, notFound } from "./input.ts";

const MAX_INT64 = (1n << 63n) - 1n;

export function gcRoutes(api: ApiContext): Resource {
  const { driver } = api;
  return {
    "GET /gc/safepoint": () => json(safePointsJson(driver.state)),
    "DELETE /gc/safepoint/*": async (id) => {
      if (id === GC_WORKER) badRequest(`the safe point of ${GC_WORKER} cannot be deleted`);
      const header = RequestHeader.make({ clusterId: driver.state.catalog.clusterId ?? 0n });
      const request = UpdateServiceGCSafePointRequest.make({
        header,
        serviceId: new TextEncoder().encode(id),
        ttl: 0n,
      });
      const problem = await api.call(
        id === RECOVERY_BARRIER
          ? { method: "DeleteGlobalGCBarrier", request: { header, barrierId: id } }
          : { method: "UpdateServiceGCSafePoint", request },
      );
      return outcomePage(problem, "Delete service GC safepoint successfully.");
    },
    "GET /min-resolved-ts": (_, query) => resolvedPage(driver.state, query.get("scope") ?? ""),
    "GET /min-resolved-ts/*": (id) => resolvedPage(driver.state, "", id),
  };
}

function safePointsJson({ catalog }: PlacementState): object {
  const { gc, uncheckedFrom, transaction, barriers } = catalog.safePoints;
  const live = barriers
    .filter(({ expiresAt }) => expiresAt >= Date.now() / 1000)
    // The built-in collector leaves the safe point where it is.
    .map((one) => (isClientGcMark(one) ? { ...one, timestamp: transaction } : one));
  const services = [{ id: GC_WORKER, timestamp: transaction, expiresAt: NEVER }, ...live];
  return {
    service_gc_safe_points: services.map(({ id, timestamp, expiresAt }) => ({
      service_id: id,
      expired_at: expiresAt === NEVER ? MAX_INT64 : expiresAt,
      safe_point: timestamp,
    })),
    // The transaction safe point never passes a live barrier.
    min_service_gc_safe_point: transaction,
    gc_safe_point: gc,
    ...(uncheckedFrom !== undefined && {
      checked_gc_safe_point: checkedPointOf(catalog.safePoints),
    }),
  };
}

/**
 * Shows the resolved timestamp of the cluster, or of store `id`. `scope` adds single stores:
 * `cluster` or a list of ids.
 */
function resolvedPage(state: PlacementState, scope: string, id?: string): Page {
  const resolved = engine.resolved(state);
  if (resolved === undefined) return json(engine.NOT_LEADER, 503);
  const { least, stores } = resolved;
  const asked = new Set(scope.split(","));
  const listed = [...stores].filter(([store]) => scope === "cluster" || asked.has(`${store}`));
  return json({
    is_real_time: true,
    min_resolved_ts: id === undefined ? least : (stores.get(Number(id)) ?? notFound(`store ${id}`)),
    persist_interval: "0s",
    stores_min_resolved_ts: listed.length === 0 ? undefined : Object.fromEntries(listed),
  });
}
