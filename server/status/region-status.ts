/** The metrics that need a scan of the regions: their replica checks, and the verdict on losses. */
import { inspect, isCollectingReports } from "../../engine/placement/admin/queries.ts";
import { matchesCheck } from "../../engine/placement/admin/region-queries.ts";
import type { LevelVerdict, Survival } from "../../engine/placement/admin/redundancy/survival.ts";
import { readClocks } from "../../runtime/clock.ts";
import type { Answer } from "../../runtime/http/server.ts";
import type { Metrics, Sample } from "../../runtime/metrics/registry.ts";
import { localMembers } from "../dashboard/routes.ts";
import { storeRows } from "../dashboard/stores.ts";
import { liveSurvival } from "../dashboard/survival.ts";
import type { ApiContext } from "../pd-api/context.ts";
import { scanRegions } from "../pd-api/region-json.ts";

const CATALOG_CHECKS = ["miss-peer", "extra-peer", "offline-peer"] as const;
/** A new leader leaves these out while it waits for the regions' reports. */
const REPORTED_CHECKS = ["down-peer", "pending-peer"] as const;

interface Scan {
  readonly checks: readonly Sample[];
  readonly survival?: Survival | undefined;
}

/** The route `/metrics`. It scans the regions between steps; concurrent scrapes share a scan. */
export function metricsWithRegionStatus(metrics: Metrics, api: ApiContext): Answer {
  let last: Scan = { checks: [] };
  let scan: Promise<Scan> | undefined;
  const gauge = (name: string, help: string, read: () => readonly Sample[] | undefined): void =>
    metrics.add({
      name,
      help: `${help}; reported by the PD leader`,
      type: "gauge",
      read: () => read() ?? [],
    });
  const byLevel = (valueOf: (verdict: LevelVerdict) => number): readonly Sample[] | undefined =>
    last.survival?.levels.map((one) => ({ labels: { level: one.level }, value: valueOf(one) }));
  gauge(
    "pd_regions_status",
    "Number of regions with a missing, extra, down, pending or offline peer",
    () => last.checks,
  );
  gauge(
    "pd_survives_loss",
    "1 if all regions and PD would keep their quorums after the loss of any one node, host or zone",
    () => byLevel(({ survives }) => Number(survives)),
  );
  gauge("pd_failure_domains", "Number of nodes, hosts or zones with stores", () =>
    byLevel(({ domains }) => domains),
  );
  gauge(
    "pd_stores_without_label",
    "Number of stores that lack a location label of others",
    () =>
      last.survival && [
        { value: new Set(last.survival.unlabelled.flatMap(({ stores }) => stores)).size },
      ],
  );
  return async () => {
    scan ??= countRegions(api).finally(() => (scan = undefined));
    last = await scan;
    return metrics.page();
  };
}

async function countRegions(api: ApiContext): Promise<Scan> {
  const { state } = api.driver;
  const context = inspect(state, readClocks());
  if (context === undefined) return { checks: [] };
  const isEarly = isCollectingReports(context, context.config.storeDisconnectedMs);
  const checks = isEarly ? CATALOG_CHECKS : [...CATALOG_CHECKS, ...REPORTED_CHECKS];
  const counts = checks.map((check) => ({ check, value: 0 }));
  const tally = liveSurvival(context, storeRows(context), localMembers(api).members);
  for await (const info of scanRegions(state)) {
    tally.add(info);
    for (const count of counts) if (matchesCheck(context, info, count.check)) count.value += 1;
  }
  return {
    checks: counts.map(({ check, value }) => ({
      labels: { type: `${check}-region-count` },
      value,
    })),
    survival: tally.verdict(),
  };
}
