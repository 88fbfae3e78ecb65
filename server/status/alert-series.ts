/** The metrics that a store has only because TiKV's alert rules use them. */
import { coreQuota } from "../../runtime/cgroup.ts";
import { isLeader } from "../../engine/raft/query.ts";
import * as idMap from "../../engine/base/id-map.ts";
import { regionId } from "../../engine/region/replica.ts";
import type { AdmissionStatistics } from "../../engine/service/admission/admission.ts";
import * as engine from "../../engine/store/index.ts";
import type { StoreState } from "../../engine/store/index.ts";
import { machineBytes } from "../../runtime/memory.ts";
import type { Families, Sample } from "../../runtime/metrics/families.ts";
import { doubling, Histogram } from "../../runtime/metrics/histogram.ts";
import type { Transport } from "../peers/network.ts";

export interface AlertSources {
  readonly state: () => StoreState;
  readonly admission: () => AdmissionStatistics;
  readonly transport: Pick<Transport, "undelivered">;
  /** How often the store has found damaged data since it started. */
  readonly corruptions: () => number;
}

export const labelled = (label: string, values: Readonly<Record<string, number>>): Sample[] =>
  Object.entries(values).map(([name, value]) => ({ labels: { [label]: name }, value }));

/** The processors and the memory that the process may use, under the given names. */
export function addQuotas(metrics: Families, cores: string, memory: string): void {
  metrics.add({
    name: cores,
    help: "Processor cores that the process may use",
    type: "gauge",
    read: () => [{ value: coreQuota() }],
  });
  metrics.add({
    name: memory,
    help: "Memory of the machine, or the limit of the process's control group, in bytes",
    type: "gauge",
    read: () => [{ value: machineBytes() }],
  });
}

export function addAlertSeries(metrics: Families, sources: AlertSources): void {
  const { state, admission, transport, corruptions } = sources;
  addQuotas(metrics, "tikv_server_cpu_cores_quota", "tikv_server_memory_quota_bytes");
  addRegionHistograms(metrics, state);
  metrics.add({
    name: "tikv_critical_error_total",
    help: "Findings of damaged data, and disk errors that have stopped the store",
    type: "counter",
    read: () =>
      labelled("type", {
        sst_corruption: corruptions(),
        disk_failure: Number(engine.diskFailure(state()) !== undefined),
      }),
  });
  metrics.add({
    name: "tikv_server_report_failure_msg_total",
    help: "Messages to each other store that were dropped, because it was unreachable or too slow",
    type: "counter",
    read: () =>
      Array.from(transport.undelivered(), ([store, value]) => ({
        labels: { type: "unreachable", store_id: String(store) },
        value,
      })),
  });
  metrics.add({
    name: "tikv_channel_full_total",
    help: "Requests that the store has refused because its admission queue was full",
    type: "counter",
    read: () => labelled("type", { admission: admission().refused.queue_full }),
  });
  metrics.add({
    name: "tikv_worker_pending_task_total",
    help: "Requests that wait for admission, for flow control, or to continue their read",
    type: "gauge",
    read: () =>
      labelled("name", {
        admission: admission().waiting,
        "flow-control": state().flow.queue.length,
        "read-pool": state().readPool.tasks.length,
      }),
  });
  metrics.add({
    // The misspelling is TiKV's.
    name: "tikv_scheduler_contex_total",
    help: "Transactional writes that have started and not ended",
    type: "gauge",
    read: () => [{ value: state().scheduler.running.size }],
  });
  metrics.add({
    name: "tikv_pd_heartbeat_tick_total",
    help: "Number of regions that this store leads, and so reports to PD",
    type: "gauge",
    read: () => labelled("type", { leader: leadersOf(state()).length }),
  });
}

const leadersOf = (state: StoreState): ReturnType<typeof engine.replicas> =>
  engine.replicas(state).filter(({ raft }) => isLeader(raft));

/** Each scrape observes every region that the store leads, so that an idle store does no work. */
function addRegionHistograms(metrics: Families, state: () => StoreState): void {
  const lag = new Histogram(doubling(1, 21));
  metrics.addHistogram({
    name: "tikv_raftstore_log_lag",
    help: "Log entries that the slowest follower of a region lacks; each scrape observes all leaders",
    read() {
      for (const { raft } of leadersOf(state())) {
        // A leader knows nothing of a follower that has not answered it yet.
        const known = raft.peers.filter(({ matched }) => matched > 0);
        lag.observe(Math.max(0, ...known.map(({ matched }) => raft.log.last - matched)));
      }
      return [{ distribution: lag }];
    },
  });
  const size = new Histogram(doubling(2 ** 20, 20));
  metrics.addHistogram({
    name: "tikv_raftstore_region_size",
    help: "Estimated size of a region, in bytes; each scrape observes all leaders",
    read() {
      for (const replica of leadersOf(state())) {
        const known = idMap.get(state().sizes.known, regionId(replica));
        if (known !== undefined) size.observe(known.bytes);
      }
      return [{ distribution: size }];
    },
  });
}
