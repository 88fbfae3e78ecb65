/** The metrics that a placement member has only because PD's alert rules use them. */
import type { StoreStatus } from "../../engine/placement/admin/queries.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import * as engine from "../../engine/placement/index.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import { leadMs } from "../../engine/placement/oracle/oracle.ts";
import { readClocks } from "../../runtime/clock.ts";
import type { Families } from "../../runtime/metrics/families.ts";
import type { Histogram } from "../../runtime/metrics/histogram.ts";
import { addQuotas, labelled } from "./alert-series.ts";

/** PD calls a store unhealthy after this much silence, and slow from this score on. */
const UNHEALTHY_MS = 600_000;
const SLOW_SCORE = 80;
/** A new leader begins up to one window of the oracle ahead of its clock, which is no fault. */
const SLOW_CLOCK_WINDOWS = 3;

/** The samples of `pd_cluster_status` for unhealthy and slow stores, and for their space. */
export function storeTotals(
  { now, leadership }: CallContext,
  stores: readonly StoreStatus[],
): Readonly<Record<string, number>> {
  const silentMs = ({ lastHeartbeatMs }: StoreStatus): number =>
    lastHeartbeatMs === undefined
      ? now.monotonicMs - leadership.sinceMs
      : now.wallMs - lastHeartbeatMs;
  const present = stores.filter(({ stateName }) => stateName !== "Tombstone");
  const sum = (field: "usedSize" | "capacity"): number =>
    present.reduce((total, { stats }) => total + (stats?.[field] ?? 0), 0);
  return {
    store_unhealth_count: stores.filter(
      (store) => store.stateName === "Disconnected" && silentMs(store) >= UNHEALTHY_MS,
    ).length,
    store_slow_count: stores.filter(
      ({ stateName, stats }) => stateName === "Up" && (stats?.slowScore ?? 0) >= SLOW_SCORE,
    ).length,
    storage_size: sum("usedSize"),
    storage_capacity: sum("capacity"),
  };
}

/** Counts the windows of timestamps that this member has stored while it led. */
export class WindowSaves {
  count = 0;
  #windowEnd: number | undefined;

  /** The host calls this after each step. */
  observe(state: PlacementState): void {
    const { windowEnd } = engine.catalogOf(state);
    if (windowEnd === this.#windowEnd) return;
    if (this.#windowEnd !== undefined && engine.isLeader(state)) this.count += 1;
    this.#windowEnd = windowEnd;
  }
}

export function addMemberAlertSeries(
  metrics: Families,
  state: () => PlacementState,
  logWrites: Histogram,
  saves: WindowSaves,
): void {
  addQuotas(metrics, "pd_service_maxprocs", "pd_service_memory_quota_bytes");
  metrics.add({
    name: "etcd_server_is_leader",
    help: "1 if this member leads the Raft group of the PD members, else 0",
    type: "gauge",
    read: () => [{ value: Number(engine.isLeader(state())) }],
  });
  metrics.addHistogram({
    name: "etcd_disk_wal_fsync_duration_seconds",
    help: "Seconds that a write of the member's Raft log has taken, with its sync",
    read: () => [{ distribution: logWrites }],
  });
  let slowClocks = 0;
  metrics.add({
    name: "pd_tso_events",
    help: "Windows of timestamps that this member has stored as leader (save), and scrapes that have found its clock seconds behind the oracle (system_time_slow)",
    type: "counter",
    read() {
      const { leadership, config } = state();
      const aheadMs = leadership?.ready === true ? leadMs(leadership.oracle, readClocks()) : 0;
      if (aheadMs > SLOW_CLOCK_WINDOWS * config.windowMs) slowClocks += 1;
      return labelled("type", { save: saves.count, system_time_slow: slowClocks });
    },
  });
}
