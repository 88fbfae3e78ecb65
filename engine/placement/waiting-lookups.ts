/**
 * A region is missing between the reports of a split's parts. The leader holds a lookup of it for
 * a moment, which saves the client a pause.
 */
import { checkCluster } from "./calls/calls.ts";
import { byKey } from "./catalog/registry.ts";
import type { Held } from "./leadership.ts";
import type { Turn } from "./turn.ts";

export function awaitsReport({ draft, now }: Turn, { call, sinceMs }: Held): boolean {
  const { leadership, catalog, config } = draft;
  if (call.method !== "GetRegion" || leadership === undefined) return false;
  if (!catalog.bootstrapped || checkCluster(catalog, call) !== undefined) return false;
  const isMissing = byKey(leadership.registry, call.request.regionKey) === undefined;
  return isMissing && now.monotonicMs < sinceMs + config.holdMs / 2;
}
