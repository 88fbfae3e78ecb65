/** PD's `pd_regions_status`: how many regions fail each replica check. */
import { inspect, isCollectingReports } from "../../engine/placement/admin/queries.ts";
import { matchesCheck } from "../../engine/placement/admin/region-queries.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import { readClocks } from "../../runtime/clock.ts";
import type { Answer } from "../../runtime/http/server.ts";
import type { Metrics, Sample } from "../../runtime/metrics/registry.ts";
import { scanRegions } from "../pd-api/region-json.ts";

const CATALOG_CHECKS = ["miss-peer", "extra-peer", "offline-peer"] as const;
/** A new leader leaves these out while it waits for the regions' reports. */
const REPORTED_CHECKS = ["down-peer", "pending-peer"] as const;

/** The route `/metrics`. It scans the regions between steps; concurrent scrapes share a scan. */
export function metricsWithRegionStatus(metrics: Metrics, state: () => PlacementState): Answer {
  let samples: readonly Sample[] = [];
  let scan: Promise<readonly Sample[]> | undefined;
  metrics.add({
    name: "pd_regions_status",
    help: "Number of regions with a missing, extra, down, pending or offline peer; reported by the PD leader",
    type: "gauge",
    read: () => samples,
  });
  return async () => {
    scan ??= countRegions(state()).finally(() => (scan = undefined));
    samples = await scan;
    return metrics.page();
  };
}

async function countRegions(state: PlacementState): Promise<readonly Sample[]> {
  const context = inspect(state, readClocks());
  if (context === undefined) return [];
  const isEarly = isCollectingReports(context, context.config.storeDisconnectedMs);
  const checks = isEarly ? CATALOG_CHECKS : [...CATALOG_CHECKS, ...REPORTED_CHECKS];
  const counts = checks.map((check) => ({ check, value: 0 }));
  for await (const info of scanRegions(state)) {
    for (const count of counts) if (matchesCheck(context, info, count.check)) count.value += 1;
  }
  return counts.map(({ check, value }) => ({ labels: { type: `${check}-region-count` }, value }));
}
