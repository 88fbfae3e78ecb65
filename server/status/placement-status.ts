/** What a placement member serves over HTTP: its metrics, `pd-api/` and `dashboard/`. */
import * as engine from "../../engine/placement/index.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import {
  inspect,
  isCollectingReports,
  operatorTotals,
  storeStatuses,
} from "../../engine/placement/admin/queries.ts";
import { size } from "../../engine/placement/catalog/registry.ts";
import { leadMs } from "../../engine/placement/oracle/oracle.ts";
import { readClocks } from "../../runtime/clock.ts";
import type { HeatRecorder } from "../dashboard/heat-recorder.ts";
import { type DashboardContext, dashboardRoutes } from "../dashboard/routes.ts";
import type { GrpcServer } from "../../runtime/grpc/server.ts";
import type { Routes } from "../../runtime/http/server.ts";
import type { Logger } from "../../runtime/log.ts";
import type { LatencyTable } from "../../runtime/metrics/latency.ts";
import { createMetrics } from "../../runtime/metrics/registry.ts";
import type { Metrics, Sample } from "../../runtime/metrics/registry.ts";
import { expiryFamily } from "./certificate-status.ts";
import type { Transport } from "../peers/network.ts";
import { registryOf } from "../pd-api/context.ts";
import { withLogLevel } from "../pd-api/log-level.ts";
import { pdApiRoutes } from "../pd-api/router.ts";
import { healthFamilies } from "./health-status.ts";
import { addMemberAlertSeries, storeTotals, type WindowSaves } from "./member-alert-series.ts";
import type { Histogram } from "../../runtime/metrics/histogram.ts";
import { metricsWithRegionStatus } from "./region-status.ts";

const SET_CONFIG = "POST /pd/api/v1/config";

export interface Observed extends DashboardContext {
  readonly grpc: GrpcServer;
  readonly transport: Transport;
  readonly calls: LatencyTable;
  readonly logWrites: Histogram;
  readonly saves: WindowSaves;
  readonly heat: HeatRecorder;
  readonly logger: Logger;
}

export function placementRoutes(observed: Observed): Routes {
  const metrics = placementMetrics(observed);
  for (const family of [expiryFamily(observed.tls), ...healthFamilies(observed)])
    metrics.add(family);
  addMemberAlertSeries(metrics, () => observed.driver.state, observed.logWrites, observed.saves);
  const api = new Map(pdApiRoutes(observed));
  return new Map([
    ...api,
    [SET_CONFIG, withLogLevel(api.get(SET_CONFIG)!, observed.logger)],
    ...dashboardRoutes(observed, observed.heat),
    ["/metrics", metricsWithRegionStatus(metrics, observed)],
  ]);
}

/**
 * Only the leader gets heartbeats, so followers report no store states. A new leader counts the
 * leaders of regions once these have reported, or once their silent stores count as disconnected.
 */
function clusterSamples(state: PlacementState): readonly Sample[] {
  const regions = size(registryOf(state));
  const context = inspect(state, readClocks());
  if (context === undefined) return [{ labels: { type: "region_count" }, value: regions }];
  const stores = storeStatuses(context);
  const count = (name: string): number =>
    stores.filter(({ stateName }) => stateName === name).length;
  return Object.entries({
    store_up_count: count("Up"),
    store_disconnected_count: count("Disconnected"),
    store_down_count: count("Down"),
    store_offline_count: count("Offline"),
    store_tombstone_count: count("Tombstone"),
    store_low_space_count: stores.filter(({ isLowSpace }) => isLowSpace).length,
    ...storeTotals(context, stores),
    region_count: regions,
    ...(!isCollectingReports(context, context.config.storeDisconnectedMs) && {
      leader_count: stores.reduce((sum, { load }) => sum + load.leaders, 0),
    }),
  }).map(([type, value]) => ({ labels: { type }, value }));
}

function placementMetrics({ driver, grpc, transport, calls }: Observed): Metrics {
  const metrics = createMetrics();
  const state = (): PlacementState => driver.state;
  metrics.addLatency("pd_grpc_msg_duration_seconds", "gRPC requests to the PD member", calls);
  metrics.add({
    name: "pd_cluster_status",
    help: "Number of stores in each state, of regions and of region leaders, and the stores' used and total bytes; PD followers report only regions",
    type: "gauge",
    read: () => clusterSamples(state()),
  });
  metrics.add({
    name: "pd_schedule_operators_count",
    help: "Scheduling operators that have ended since this member became PD leader, by type and result",
    type: "counter",
    read() {
      const { leadership } = state();
      return (leadership === undefined ? [] : operatorTotals({ leadership })).map((total) => ({
        labels: {
          type: total.description,
          event: total.status === "success" ? "finish" : total.status,
        },
        value: total.count,
      }));
    },
  });
  metrics.add({
    name: "pd_tso_saved_seconds",
    help: "The persisted upper bound of the timestamp oracle (TSO), in Unix seconds",
    type: "gauge",
    read: () => [{ value: engine.catalogOf(state()).windowEnd / 1000 }],
  });
  metrics.add({
    name: "pd_tso_clock_offset_seconds",
    help: "Seconds by which the timestamp oracle (TSO) is ahead of the PD leader's clock; negative if behind",
    type: "gauge",
    read: () => {
      const { leadership } = state();
      if (leadership?.ready !== true) return [];
      return [{ value: leadMs(leadership.oracle, readClocks()) / 1000 }];
    },
  });
  metrics.add({
    name: "pd_server_is_leader",
    help: "1 if this member is the PD leader, else 0",
    type: "gauge",
    read: () => [{ value: engine.isLeader(state()) ? 1 : 0 }],
  });
  for (const [name, help, read] of [
    [
      "pd_server_step_total",
      "Steps of the PD member's state machine; each handles a batch of inputs",
      () => driver.counts.steps,
    ],
    [
      "pd_server_input_total",
      "Inputs handled by the PD member's state machine: requests, messages, disk completions and ticks",
      () => driver.counts.inputs,
    ],
    [
      "pd_server_dropped_total",
      "Messages to other PD members that were dropped before sending",
      () => transport.load().dropped,
    ],
  ] as const) {
    metrics.add({ name, help, type: "counter", read: () => [{ value: read() }] });
  }
  metrics.add({
    name: "pd_grpc_connections",
    help: "Open gRPC connections to the PD member",
    type: "gauge",
    read: () => [{ value: grpc.load().sessions }],
  });
  return metrics;
}
