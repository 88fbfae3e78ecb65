/** How long the leader holds a lookup for which it has no safe route. */
import { checkCluster } from "./calls/calls.ts";
import { missingReport } from "./calls/routes.ts";
import type { Held } from "./leadership.ts";
import type { Turn } from "./turn.ts";

/**
 * A lookup waits for a missing region for half the time after which `expireHeld` would refuse it.
 * It waits for a store until silent stores count as disconnected, and may be refused meanwhile.
 */
export function awaitsRoute({ draft, now }: Turn, { call, sinceMs }: Held): boolean {
  const { leadership, catalog, config } = draft;
  const missing = leadership && missingReport(leadership, call);
  if (leadership === undefined || missing === undefined) return false;
  const untilMs =
    missing === "region"
      ? sinceMs + config.holdMs / 2
      : leadership.sinceMs + config.storeDisconnectedMs;
  return (
    now.monotonicMs < untilMs && catalog.bootstrapped && checkCluster(catalog, call) === undefined
  );
}
