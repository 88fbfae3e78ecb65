/** The routes of a store's status port, and its metrics. */
import * as engine from "../../engine/store/index.ts";
import type { StoreInput, StoreState } from "../../engine/store/index.ts";
import { isLeader } from "../../engine/raft/query.ts";
import type { TableCache } from "../../engine/storage/table/cache.ts";
import { effectiveValues } from "../config/effective.ts";
import { nested } from "../config/setting.ts";
import type { TikvSettings } from "../config/tikv.ts";
import type { Driver } from "../../runtime/driver.ts";
import { withTikvLabels } from "../../runtime/metrics/tikv-labels.ts";
import type { AdmissionStatistics } from "../../engine/service/admission/admission.ts";
import { admissionFamilies } from "./admission-status.ts";
import { addAlertSeries } from "./alert-series.ts";
import { timedMethod } from "../timing/methods.ts";
import type { RequestTimer } from "../timing/request-timer.ts";
import { STAGES } from "../timing/trace.ts";
import { engineFamilies, engineStatus } from "./engine-status.ts";
import type { ObservedEngine } from "./engine-status.ts";
import type { GrpcServer } from "../../runtime/grpc/server.ts";
import { json, text } from "../../runtime/http/server.ts";
import type { JobRunner } from "../../runtime/jobs/jobs.ts";
import type { Answer, HttpRequest, Page, Routes } from "../../runtime/http/server.ts";
import type { LatencyTable } from "../../runtime/metrics/latency.ts";
import { createMetrics } from "../../runtime/metrics/registry.ts";
import type { Metrics } from "../../runtime/metrics/registry.ts";
import { expiryFamily } from "./certificate-status.ts";
import type { Transport } from "../peers/network.ts";
import type { Requests } from "../service/requests.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import { INVENTORY_PATH, serveInventory } from "./inventory.ts";
import { ioFamilies } from "./io-status.ts";
import { Readiness } from "../../engine/service/readiness.ts";
import { TIMERS } from "../../runtime/timers.ts";
import { capacityOf, diskUsage, usedSizeOf } from "../../engine/store/disk/usage.ts";
import { regionsToRepair } from "../../engine/store/query.ts";
import { remainingTables } from "../../engine/store/verification/pass.ts";

/** TiDB logs two warnings every 12 s unless `/config` has this interval. */
const NO_LOG_BACKUP = { "log-backup.enable": false, "log-backup.max-flush-interval": "3m" };

const AVAILABLE_SAMPLE = /^(tikv_store_size_bytes\{type="available"\}) .*/m;

/** The parts of the store that the routes read. No route modifies them. */
export interface Observed {
  readonly settings: TikvSettings;
  readonly driver: Driver<StoreState, StoreInput>;
  readonly grpc: GrpcServer;
  readonly transport: Transport;
  readonly calls: LatencyTable;
  readonly tables: TableCache;
  readonly jobs: JobRunner;
  readonly requests: Requests;
  readonly admission: () => AdmissionStatistics;
  readonly timer: RequestTimer;
  readonly corruptions: () => number;
}

export function statusRoutes(observed: Observed): Routes {
  const state = (): StoreState => observed.driver.state;
  const storage: ObservedEngine = {
    state,
    tables: observed.tables,
    jobs: observed.jobs,
    network: () => observed.grpc.memory(),
  };
  const readiness = new Readiness(state, observed.requests, TIMERS);
  const metrics = storeMetrics(observed);
  metrics.add(expiryFamily(observed.settings.tls));
  for (const family of engineFamilies(storage)) metrics.add(family);
  for (const family of ioFamilies(observed.tables.reads.io)) metrics.add(family);
  for (const family of admissionFamilies(observed.admission)) metrics.add(family);
  for (const family of observed.timer.durations.families()) metrics.addHistogram(family);
  addAlertSeries(metrics, { ...observed, state });
  return new Map<string, Answer>([
    ["/status", () => json({ ...statusOf(state()), ...engineStatus(storage) })],
    ["/config", (_, query, request) => json(configOf(observed, query, request))],
    ["/ready", async () => readyPage(await new Promise((resolve) => readiness.check(resolve)))],
    ["/metrics", (_, query) => metricsPage(observed, metrics, query.get("labels"))],
    [INVENTORY_PATH, (_, query) => serveInventory(state(), observed.tables, query)],
  ]);
}

const readyPage = (problem: string | undefined): Page =>
  problem === undefined ? text("ready\n") : text(`not ready: ${problem}\n`, 503);

/** By default, the engine's names of the settings follow the keys of the file. */
function configOf(
  { settings, driver }: Observed,
  query: URLSearchParams,
  { headers }: HttpRequest,
): object {
  const values = { ...effectiveValues(settings, driver.state.config), ...NO_LOG_BACKUP };
  if (query.get("internal") === "false") return nested(values);
  const { config } = driver.state;
  // TiDB sends this header, and warns of every item that differs between stores.
  const { address: _, statusAddress: __, seed: ___, ...shared } = config;
  const internal = headers["pd-allow-follower-handle"] === undefined ? config : shared;
  return { ...nested(values), ...nested(values, internal) };
}

/** One page has one set of labels, so that a sum counts each call once. */
async function metricsPage(
  { driver, tables }: Observed,
  metrics: Metrics,
  labels: string | null,
): Promise<Page> {
  if (labels === null) return metrics.page();
  if (labels !== "tikv") return text('labels must be "tikv"\n', 400);
  const page = await metrics.page();
  const { config, storage, disk } = driver.state;
  // TiKV's available space is what PD is told: it counts a configured capacity and the reserve.
  const { available } = diskUsage(config, storage, tables.disk, disk.freeBytes);
  const body = withTikvLabels(page.body, (method) => timedMethod(method).label);
  return { ...page, body: body.replace(AVAILABLE_SAMPLE, `$1 ${available}`) };
}

function statusOf(state: StoreState): object {
  const replicas = engine.replicas(state);
  const identity = engine.identity(state);
  const failure = engine.diskFailure(state);
  return {
    name: "Rutile",
    version: RUTILE_VERSION,
    store_id: identity?.store ?? 0,
    cluster_id: String(identity?.cluster ?? 0n),
    address: state.config.address,
    joined: engine.isJoined(state),
    regions: replicas.length,
    leaders: replicas.filter(({ raft }) => isLeader(raft)).length,
    /** The fatal disk error and its file, or null. */
    trouble: failure ?? null,
    /** The quarantined replicas. */
    damage: engine.damage(state),
    verification: verificationOf(state),
    collection: collectionOf(state),
    labels: Object.fromEntries(state.config.labels.map(({ key, value }) => [key, value])),
  };
}

/** Timestamps are strings, because JSON numbers would round them. */
const collectionOf = ({ safePoint, gc }: StoreState): object => ({
  txn_safe_point: safePoint === undefined ? null : String(safePoint),
  gc_safe_point: String(gc.safePoint),
  sweeping: gc.round !== undefined,
  removed: gc.removed,
});

function storeMetrics({ driver, grpc, transport, calls, tables, timer }: Observed): Metrics {
  const metrics = createMetrics();
  metrics.addLatency("tikv_grpc_msg_duration_seconds", "gRPC requests to the store", calls);
  metrics.add({
    name: "tikv_storage_command_total",
    help: "gRPC requests that the store has answered, by method",
    type: "counter",
    read: () =>
      [...calls.entries()].map(([type, { count }]) => ({ labels: { type }, value: count })),
  });
  metrics.add({
    name: "tikv_server_slow_requests_total",
    help: "Requests that have taken slow-log-threshold or longer, by the stage that took longest",
    type: "counter",
    read: () => STAGES.map((cause, i) => ({ labels: { cause }, value: timer.slowLog.counts[i]! })),
  });
  metrics.add({
    name: "tikv_raftstore_region_count",
    help: "Number of region replicas on this store, and of leaders among them",
    type: "gauge",
    read() {
      const replicas = engine.replicas(driver.state);
      const leaders = replicas.filter(({ raft }) => isLeader(raft)).length;
      return [
        { labels: { type: "region" }, value: replicas.length },
        { labels: { type: "leader" }, value: leaders },
      ];
    },
  });
  metrics.add({
    name: "tikv_store_size_bytes",
    help: "Disk capacity, and used, available and reserved space in bytes; writes are refused while available is below reserved",
    type: "gauge",
    read() {
      const { throttle, storesOnDisk = 1 } = driver.state.config;
      return [
        { labels: { type: "capacity" }, value: capacityOf(driver.state.config, tables.disk) },
        { labels: { type: "used" }, value: usedSizeOf(driver.state.storage) },
        { labels: { type: "available" }, value: driver.state.disk.freeBytes / storesOnDisk },
        { labels: { type: "reserved" }, value: throttle.reserveBytes / storesOnDisk },
      ];
    },
  });
  for (const [name, help, read] of [
    [
      "tikv_store_swept_records_total",
      "Old MVCC versions and their values removed by the GC worker",
      () => driver.state.gc.removed,
    ],
    [
      "tikv_raftstore_step_total",
      "Steps of the store's state machine; each handles a batch of inputs",
      () => driver.counts.steps,
    ],
    [
      "tikv_raftstore_input_total",
      "Inputs handled by the store's state machine: requests, messages, disk completions and ticks",
      () => driver.counts.inputs,
    ],
    [
      "tikv_raftstore_effect_total",
      "Outputs of the store's state machine, such as replies, messages and disk writes",
      () => driver.counts.effects,
    ],
    [
      "tikv_raftstore_busy_seconds_total",
      "Seconds that the store's main thread has spent in its state machine and in performing its outputs",
      () => driver.counts.busyMs / 1000,
    ],
    [
      "tikv_server_raft_client_dropped_total",
      "Raft and other messages to other stores that were dropped before sending",
      () => transport.load().dropped,
    ],
  ] as const) {
    metrics.add({ name, help, type: "counter", read: () => [{ value: read() }] });
  }
  for (const [name, help, read] of [
    [
      "tikv_gcworker_autogc_safe_point",
      "The GC safe point, as a TSO timestamp; MVCC versions that were replaced before it are removed",
      () => Number(driver.state.gc.safePoint),
    ],
    ["tikv_grpc_connections", "Open gRPC connections to the store", () => grpc.load().sessions],
    [
      "tikv_grpc_calls_in_flight",
      "gRPC calls that the store has not answered yet",
      () => grpc.load().calls,
    ],
    [
      "tikv_server_raft_client_queued_bytes",
      "Bytes of Raft and other messages queued for sending to other stores",
      () => transport.load().queuedBytes,
    ],
    [
      "tikv_store_damaged_regions",
      "Region replicas whose data is damaged, in service or not",
      () => engine.damage(driver.state).length + regionsToRepair(driver.state).length,
    ],
    [
      "tikv_store_disk_free_bytes",
      "Free disk space available to the store, in bytes",
      () => driver.state.disk.freeBytes,
    ],
    [
      "tikv_store_writes_waiting",
      "Write requests queued by flow control",
      () => driver.state.flow.queue.length,
    ],
    [
      "tikv_store_reads_suspended",
      "Long read requests that have yielded the main thread and wait to continue",
      () => driver.state.readPool.tasks.length,
    ],
    [
      "tikv_cdc_subscriptions",
      "Region subscriptions of the change feed (CDC)",
      () => driver.state.feeds.count,
    ],
    [
      "tikv_cdc_scan_tasks",
      "Incremental scans of the change feed (CDC) in progress",
      () => driver.state.feeds.scans,
    ],
    [
      "tikv_cdc_sink_memory_bytes",
      "Bytes of unsent rows and tracked locks in the change feed (CDC)",
      () => driver.state.feeds.bytes,
    ],
    [
      "tikv_store_regions_hibernated",
      "Region replicas that need no Raft ticks or heartbeats, because a lease between stores covers them",
      () => driver.state.replicas.activity.hibernating.size,
    ],
    [
      "tikv_store_disk_trouble",
      "1 if the store has stopped serving after a fatal disk error, else 0",
      () => (engine.diskFailure(driver.state) === undefined ? 0 : 1),
    ],
  ] as const) {
    metrics.add({ name, help, type: "gauge", read: () => [{ value: read() }] });
  }
  return metrics;
}

function verificationOf(state: engine.StoreState): object {
  const { tree } = state.storage;
  const { beganAtMs, end, damage } = tree.verifying;
  return {
    began_at: end === 0 ? null : new Date(beganAtMs).toISOString(),
    remaining_tables: remainingTables(tree).length,
    damage: damage.map(({ file, offset, detail }) => ({ file, offset, detail })),
    damaged_regions: regionsToRepair(state),
  };
}
