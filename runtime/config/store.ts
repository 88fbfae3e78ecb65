/** The engine's `StoreConfig` from a configuration file: defaults, bounds and consistency. */
import type { StoreConfig } from "../../engine/store/index.ts";
import { MAX_FRAME_BYTES } from "../network/network.ts";
import { allProblems, boundsProblem } from "./bounds.ts";
import type { Bound } from "./bounds.ts";
import { lsmProblem, lsmSettings } from "./lsm.ts";
import { memoryShares } from "./memory.ts";
import { splitProblem, splitSettings } from "./split.ts";
import type { TikvFile } from "./tikv-schema.ts";
import { loadProblem, loadSettings } from "./load.ts";

/** The version that is told to the placement driver and to clients that look for features. */
export const TIKV_VERSION = "8.5.0";

const KIB = 1024;
const MIB = 1024 * KIB;

export const DEFAULT_TICK_MS = 100;
const DEFAULT_ENTRY_BYTES = 8 * MIB;
const MAX_TS_SYNC_MS = 15_000;
const MAX_TS_DRIFT_MS = 60_000;
const DEFAULT_HEARTBEAT_TICKS = 2;
const DEFAULT_ELECTION_TICKS = 10;
const DEFAULT_SOFT_DEBT_BYTES = 512 * MIB;
const DEFAULT_HARD_DEBT_BYTES = 4096 * MIB;

/**
 * Of an election timeout, the part that a lease may last: it is safe between two clocks of which
 * one runs up to a quarter faster than the other.
 */
const LEASE_PERCENT = 80;

/**
 * Entries are at most half as long as a message that followers take, and a store reads whole log
 * segments when it starts.
 */
const BOUNDS: readonly Bound<keyof TikvFile>[] = [
  ["storage.api-version", 1, 2, "1 or 2"],
  ["memory-usage-limit", 16 * MIB, Infinity, "at least 16MiB"],
  ["rocksdb.defaultcf.write-buffer-size", 64 * KIB, Infinity, "at least 64KiB"],
  ["storage.flow-control.l0-files-threshold", 1, Infinity, "at least 1"],
  ["raftstore.raft-base-tick-interval", 10, 10_000, "from 10ms to 10s"],
  ["raftstore.raft-heartbeat-ticks", 1, 500, "from 1 to 500"],
  ["raftstore.raft-election-timeout-ticks", 2, 1000, "from 2 to 1000"],
  ["raftstore.raft-max-size-per-msg", KIB, MAX_FRAME_BYTES / 2, "from 1KiB to 32MiB"],
  ["raftstore.raft-max-inflight-msgs", 1, 16_384, "from 1 to 16384"],
  ["raftstore.raft-entry-max-size", MIB, MAX_FRAME_BYTES / 2, "from 1MiB to 32MiB"],
  ["raftstore.max-peer-down-duration", 10_000, Infinity, "at least 10s"],
  ["raftstore.region-compact-check-interval", 100, Infinity, "at least 100ms"],
  ["raft-engine.target-file-size", 64 * KIB, 1024 * MIB, "from 64KiB to 1GiB"],
  ["raft-engine.purge-threshold", MIB, Infinity, "at least 1MiB"],
];

/** A line for each problem, if there is any. */
export function storeProblem(file: TikvFile): string | undefined {
  return allProblems([
    boundsProblem(file, BOUNDS) ?? consistencyProblem(file),
    lsmProblem(file),
    splitProblem(file),
    loadProblem(file),
  ]);
}

function consistencyProblem(file: TikvFile): string | undefined {
  if (file["storage.api-version"] === 2 && file["storage.enable-ttl"] === false) {
    return "storage.enable-ttl must be true when storage.api-version is 2";
  }
  const heartbeatTicks = file["raftstore.raft-heartbeat-ticks"] ?? DEFAULT_HEARTBEAT_TICKS;
  const electionTicks = file["raftstore.raft-election-timeout-ticks"] ?? DEFAULT_ELECTION_TICKS;
  if (electionTicks < 2 * heartbeatTicks) {
    return "raftstore.raft-election-timeout-ticks must be at least twice raftstore.raft-heartbeat-ticks";
  }
  const tickMs = file["raftstore.raft-base-tick-interval"] ?? DEFAULT_TICK_MS;
  const { limit, cache, memtable } = memoryShares(file);
  if (file["memory-usage-limit"] !== undefined && limit < cache + 5 * memtable) {
    return "memory-usage-limit must hold storage.block-cache.capacity and five of rocksdb.defaultcf.write-buffer-size";
  }
  const { softDebtBytes, hardDebtBytes } = debtLimits(file);
  if (hardDebtBytes <= softDebtBytes) {
    return `storage.flow-control.hard-pending-compaction-bytes-limit (${hardDebtBytes}) must be greater than storage.flow-control.soft-pending-compaction-bytes-limit (${softDebtBytes})`;
  }
  const lease = file["raftstore.raft-store-max-leader-lease"];
  if (lease !== undefined && lease * 100 > electionTicks * tickMs * LEASE_PERCENT) {
    return `raftstore.raft-store-max-leader-lease must be at most ${LEASE_PERCENT}% of the election timeout`;
  }
  const locks = file["pessimistic-txn.in-memory-peer-size-limit"] ?? 0;
  if (locks > (file["raftstore.raft-entry-max-size"] ?? DEFAULT_ENTRY_BYTES)) {
    return "pessimistic-txn.in-memory-peer-size-limit must be at most raftstore.raft-entry-max-size: the locks are handed over in one entry";
  }
  const drift = file["storage.max-ts.max-drift"] ?? MAX_TS_DRIFT_MS;
  if (drift <= (file["storage.max-ts.cache-sync-interval"] ?? MAX_TS_SYNC_MS)) {
    return "storage.max-ts.max-drift must be greater than storage.max-ts.cache-sync-interval";
  }
  return undefined;
}

type DebtLimits = Pick<StoreConfig["throttle"], "softDebtBytes" | "hardDebtBytes">;

const debtLimits = (file: TikvFile): DebtLimits => ({
  softDebtBytes:
    file["storage.flow-control.soft-pending-compaction-bytes-limit"] ?? DEFAULT_SOFT_DEBT_BYTES,
  hardDebtBytes:
    file["storage.flow-control.hard-pending-compaction-bytes-limit"] ?? DEFAULT_HARD_DEBT_BYTES,
});

type StoreSettings = Omit<
  StoreConfig,
  "address" | "statusAddress" | "labels" | "capacityBytes" | "seed"
>;

export function storeSettings(file: TikvFile): StoreSettings {
  const tickMs = file["raftstore.raft-base-tick-interval"] ?? DEFAULT_TICK_MS;
  const heartbeatTicks = file["raftstore.raft-heartbeat-ticks"] ?? DEFAULT_HEARTBEAT_TICKS;
  const electionMs =
    tickMs * (file["raftstore.raft-election-timeout-ticks"] ?? DEFAULT_ELECTION_TICKS);
  const appendBytes = file["raftstore.raft-max-size-per-msg"] ?? MIB;
  const maxEntryBytes = file["raftstore.raft-entry-max-size"] ?? DEFAULT_ENTRY_BYTES;
  const leaseMs =
    file["raftstore.raft-store-max-leader-lease"] ?? (electionMs * LEASE_PERCENT) / 100;
  const { limit: memoryBytes, cache: cacheBytes, memtable: memtableBytes } = memoryShares(file);
  const freezeLogBytes = file["raft-engine.purge-threshold"] ?? 128 * MIB;
  const pipelined = file["pessimistic-txn.pipelined"] ?? true;
  return {
    version: TIKV_VERSION,
    tickMs: Math.min(50, tickMs),
    storeHeartbeatMs: file["raftstore.pd-store-heartbeat-tick-interval"] ?? 3000,
    regionHeartbeatMs: file["raftstore.pd-heartbeat-tick-interval"] ?? 3000,
    resolveMs:
      file["resolved-ts.enable"] === false
        ? 0
        : (file["resolved-ts.advance-ts-interval"] ?? 20_000),
    collection: {
      pollMs: 10_000,
      sweepRecords: file["gc.batch-keys"] ?? 512,
      inCompactions: file["gc.enable-compaction-filter"] ?? true,
    },
    split: splitSettings(file),
    load: loadSettings(file),
    memtableBytes,
    cacheBytes,
    throttle: {
      softFrozenBytes: 2 * memtableBytes,
      hardFrozenBytes: 5 * memtableBytes,
      softTables: file["storage.flow-control.l0-files-threshold"] ?? 12,
      hardTables: 3 * (file["storage.flow-control.l0-files-threshold"] ?? 12),
      ...debtLimits(file),
      bytesPerSecond: 32 * MIB,
      lineBytes: 4 * MIB,
      lineMs: 2000,
      memoryBytes,
      reserveBytes: file["storage.reserve-space"] ?? 256 * MIB,
    },
    freezeLogBytes,
    space: {
      checkMs: file["raftstore.region-compact-check-interval"] ?? 5000,
      logBytes: Math.min(freezeLogBytes, Math.floor(memoryBytes / 8)),
      gcSpeedup: 8,
    },
    pessimistic: {
      // As in TiKV, `pipelined = false` alone makes locks durable.
      inMemory: pipelined && (file["pessimistic-txn.in-memory"] ?? true),
      regionBytes: file["pessimistic-txn.in-memory-peer-size-limit"] ?? 512 * KIB,
      storeBytes: file["pessimistic-txn.in-memory-instance-size-limit"] ?? 100 * MIB,
      pipelined,
      waitMs: file["pessimistic-txn.wait-for-lock-timeout"] ?? 1000,
      wakeDelayMs: file["pessimistic-txn.wake-up-delay-duration"] ?? 20,
    },
    hibernation:
      file["raftstore.hibernate-regions"] === false
        ? undefined
        : { idleMs: 2 * electionMs, checkMs: 30 * electionMs },
    maxTs: {
      action: file["storage.max-ts.action-on-invalid-update"] ?? "error",
      syncMs: file["storage.max-ts.cache-sync-interval"] ?? MAX_TS_SYNC_MS,
      driftMs: file["storage.max-ts.max-drift"] ?? MAX_TS_DRIFT_MS,
    },
    region: {
      raft: {
        heartbeatMs: tickMs * heartbeatTicks,
        electionMs,
        leaseMs: Math.floor(leaseMs),
        preVote: true,
        checkQuorum: true,
        priority: 0,
        maxAppendBytes: appendBytes,
        maxApplyBytes: 4 * MIB,
        maxInflightMessages: file["raftstore.raft-max-inflight-msgs"] ?? 256,
        maxInflightBytes: 16 * MIB,
        maxUncommittedBytes: 64 * MIB,
      },
      raw:
        file["storage.api-version"] === 2
          ? { ttlEnabled: true, apiV2: true }
          : { ttlEnabled: file["storage.enable-ttl"] ?? false },
      maxKeyBytes: file["storage.max-key-size"] ?? 8 * KIB,
      maxEntryBytes,
      batchBytes: 256 * KIB,
      chunkBytes: MIB,
      chunkRetryMs: 1000,
      snapshotGiveUpMs: 30_000,
      readTimeoutMs: Math.max(2000, 2 * electionMs),
      downAfterMs: file["raftstore.max-peer-down-duration"] ?? 600_000,
      retainedEntries: file["raftstore.raft-log-gc-count-limit"] ?? 10_000,
    },
    storage: {
      segmentBytes:
        file["raft-engine.target-file-size"] ?? Math.min(32 * MIB, Math.floor(memoryBytes / 32)),
      sliceBytes: 256 * KIB,
      lsm: lsmSettings(file, memtableBytes),
    },
  };
}
