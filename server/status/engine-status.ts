/**
 * The storage engine's section of `/status` (disk space, memory, write pressure), and its metrics
 * (levels, caches, jobs) under TiKV's names.
 */
import { hasHungDisk, type StoreState } from "../../engine/store/index.ts";
import { pressure } from "../../engine/storage/lsm/pressure.ts";
import type { TableCache } from "../../engine/storage/table/cache.ts";
import type { LevelSum } from "../../engine/storage/lsm/types.ts";
import { LEVELS, sumAt } from "../../engine/storage/lsm/version.ts";
import { COLUMN_FAMILIES } from "../../engine/storage/types.ts";
import type { JobRunner } from "../../runtime/jobs/jobs.ts";
import type { Family, Sample } from "../../runtime/metrics/registry.ts";
import { capacityOf } from "../../engine/store/disk/usage.ts";
import { damage } from "../../engine/store/query.ts";

/** TiKV labels its data engine `kv` and its log engine `raft`. */
const KV = { db: "kv" } as const;

export interface ObservedEngine {
  /** Bytes that the gRPC server holds for clients, by kind. */
  readonly network?: () => Readonly<Record<string, number>>;
  readonly state: () => StoreState;
  readonly tables: TableCache;
  readonly jobs: JobRunner;
}

/** Bytes that count towards the store's memory limit. */
function memoryOf(state: StoreState, tables: TableCache): Readonly<Record<string, number>> {
  const { memtableBytes, frozenBytes } = pressure(state.storage);
  return {
    "mem-tables": memtableBytes + frozenBytes,
    "block-cache": tables.usedBytes,
    "raft-entries": state.flow.raftBytes,
    "waiting-writes": state.flow.queuedBytes,
  };
}

/** A section of `/status`. */
export function engineStatus({ state, tables, network }: ObservedEngine): object {
  const now = state();
  const { throttle } = now.config;
  const { layers, levelZero, debtBytes, stalled } = pressure(now.storage);
  const memory = { ...memoryOf(now, tables), ...network?.() };
  return {
    disk: {
      capacity_bytes: capacityOf(now.config, tables.disk),
      free_bytes: now.disk.freeBytes,
      reserve_bytes: throttle.reserveBytes,
      /** Writes are refused while the free space is below the reserve. */
      full: now.disk.freeBytes < throttle.reserveBytes,
    },
    memory: {
      used_bytes: Object.values(memory).reduce((sum, bytes) => sum + bytes, 0),
      limit_bytes: throttle.memoryBytes,
    },
    pressure: {
      layers_waiting: layers,
      level_zero_tables: levelZero,
      pending_compaction_bytes: debtBytes,
      writes_waiting: now.flow.queue.length,
      /** Writing a table has failed, and will be retried. */
      stalled,
    },
    quarantined_regions: [
      ...new Set([...now.storage.tree.quarantined, ...damage(now).map(({ region }) => region)]),
    ],
  };
}

/** The families of `/metrics`. */
export function engineFamilies({
  state,
  tables,
  jobs,
  network,
}: ObservedEngine): readonly Family[] {
  const gauge = (name: string, help: string, read: () => readonly Sample[]): Family => ({
    name: `tikv_engine_${name}`,
    help,
    type: "gauge",
    read,
  });
  const counter = (name: string, help: string, read: () => readonly Sample[]): Family => ({
    ...gauge(name, help, read),
    type: "counter",
  });
  const one = (value: number): readonly Sample[] => [{ labels: KV, value }];
  const backlog = (): ReturnType<typeof pressure> => pressure(state().storage);
  return [
    gauge("size_bytes", "Size of the SST files of each column family, in bytes", () =>
      bytesPerFamily(state()),
    ),
    gauge("num_files_at_level", "Number of SST files in each column family and LSM level", () =>
      perLevel(state(), ({ byNumber }) => byNumber.size),
    ),
    gauge(
      "level_bytes",
      "Size of the SST files in each column family and LSM level, in bytes",
      () => perLevel(state(), ({ bytes }) => bytes),
    ),
    gauge(
      "level_data_bytes",
      "Size that tikv_engine_level_bytes would have without compression",
      () => perLevel(state(), ({ dataBytes }) => dataBytes),
    ),
    gauge(
      "compression_ratio",
      "Size without compression divided by the size of the SST files, for each level that has any",
      () =>
        perLevel(state(), ({ bytes, dataBytes }) => dataBytes / bytes).filter(
          ({ value }) => value > 0,
        ),
    ),
    gauge("memory_bytes", "Bytes that count towards the store's memory limit, by component", () =>
      Object.entries({ ...memoryOf(state(), tables), ...network?.() }).map(([type, value]) => ({
        labels: { ...KV, type },
        value,
      })),
    ),
    gauge("block_cache_size_bytes", "Size of the block cache's content, in bytes", () =>
      one(tables.usedBytes),
    ),
    counter("cache_efficiency", "Block cache hits and misses", () => [
      { labels: { ...KV, type: "block_cache_hit" }, value: tables.hits },
      { labels: { ...KV, type: "block_cache_miss" }, value: tables.misses },
    ]),
    counter(
      "disk_reads",
      "Reads of SST files by the store's main thread, blocking or asynchronous",
      () => [
        { labels: { ...KV, type: "blocking" }, value: tables.reads.blockingReads },
        { labels: { ...KV, type: "async" }, value: tables.reads.asyncReads },
      ],
    ),
    gauge("disk_reads_in_flight", "Asynchronous reads of SST files that have not completed", () =>
      one(state().waiters.inFlight),
    ),
    gauge("num_immutable_mem_table", "Immutable memtables waiting to be flushed", () =>
      one(backlog().layers),
    ),
    gauge(
      "pending_compaction_bytes",
      "Bytes in LSM levels 0 and 1 that are due for compaction",
      () => one(backlog().debtBytes),
    ),
    gauge(
      "write_stall",
      "1 while flushes or compactions are stalled by a failed disk write, else 0",
      () => one(backlog().stalled ? 1 : 0),
    ),
    gauge("disk_hung", "1 while a disk read or a log write does not complete, else 0", () =>
      one(hasHungDisk(state()) ? 1 : 0),
    ),
    counter("flow_bytes", "Bytes written to SST files by memtable flushes", () => [
      { labels: { ...KV, type: "flush" }, value: jobs.counts.flush.writtenBytes },
    ]),
    counter("compaction_flow_bytes", "Bytes read and written by compactions", () => [
      { labels: { ...KV, type: "bytes_read" }, value: jobs.counts.compaction.readBytes },
      { labels: { ...KV, type: "bytes_written" }, value: jobs.counts.compaction.writtenBytes },
    ]),
    ...jobFamilies(jobs, counter, gauge),
  ];
}

type Make = (name: string, help: string, read: () => readonly Sample[]) => Family;

function jobFamilies(jobs: JobRunner, counter: Make, gauge: Make): readonly Family[] {
  const each =
    (value: (count: (typeof jobs.counts)["flush"]) => number): (() => Sample[]) =>
    () =>
      Object.entries(jobs.counts).map(([type, count]) => ({
        labels: { ...KV, type },
        value: value(count),
      }));
  return [
    counter(
      "event_total",
      "Completed storage jobs: flushes, compactions and extractions of snapshots",
      each(({ done }) => done),
    ),
    counter(
      "event_fail_total",
      "Failed storage jobs: flushes, compactions and extractions of snapshots",
      each(({ failed }) => failed),
    ),
    gauge(
      "num_running",
      "Running storage jobs: flushes, compactions and extractions of snapshots",
      each(({ running }) => running),
    ),
    counter(
      "event_seconds_total",
      "Seconds spent in storage jobs: flushes, compactions and extractions of snapshots",
      each(({ milliseconds }) => milliseconds / 1000),
    ),
    gauge(
      "flush_slice_max_seconds",
      "Longest time for which a memtable flush has blocked the event loop, in seconds",
      () => [{ labels: KV, value: jobs.longestSliceMs / 1000 }],
    ),
  ];
}

/** One sample for each column family and level. */
function perLevel(state: StoreState, value: (sum: LevelSum) => number): Sample[] {
  const { version } = state.storage.tree;
  return COLUMN_FAMILIES.flatMap((cf) =>
    Array.from({ length: LEVELS }, (_, level) => ({
      labels: { ...KV, cf, level: String(level) },
      value: value(sumAt(version, cf, level)),
    })),
  );
}

function bytesPerFamily(state: StoreState): Sample[] {
  const { sums } = state.storage.tree.version;
  return COLUMN_FAMILIES.map((cf) => ({
    labels: { ...KV, type: cf },
    value: sums[cf].reduce((total, { bytes }) => total + bytes, 0),
  }));
}
