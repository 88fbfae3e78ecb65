/** The engine's `StoreConfig` from a configuration file, and the file's bounds and consistency. */
import { LEASE_PERCENT } from "../../engine/raft/promise.ts";
import {
  DEFAULT_STORE,
  defaultStoreSettings,
  type StoreSettings,
} from "../../engine/store/defaults.ts";
import type { StoreConfig } from "../../engine/store/index.ts";
import { MAX_FRAME_BYTES } from "../network/frame.ts";
import { allProblems, boundsProblem } from "./bounds.ts";
import type { Bound } from "./bounds.ts";
import { lsmProblem, lsmSettings } from "./lsm.ts";
import { memoryShares } from "./memory.ts";
import { splitProblem, splitSettings } from "./split.ts";
import type { TikvFile } from "./tikv-schema.ts";
import { loadProblem, loadSettings } from "./load.ts";

/** The version reported to PD, and to clients that check for features. */
export const TIKV_VERSION: string = DEFAULT_STORE.version;

const KIB = 1024;
const MIB = 1024 * KIB;

/** The unit in which the file states Raft's timeouts. */
export const DEFAULT_TICK_MS = 100;
const DEFAULT_HEARTBEAT_TICKS = DEFAULT_STORE.region.raft.heartbeatMs / DEFAULT_TICK_MS;
const DEFAULT_ELECTION_TICKS = DEFAULT_STORE.region.raft.electionMs / DEFAULT_TICK_MS;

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
  ["cdc.min-ts-interval", 10, Infinity, "at least 10ms"],
  ["cdc.sink-memory-quota", MIB, Infinity, "at least 1MiB"],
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
  if (locks > (file["raftstore.raft-entry-max-size"] ?? DEFAULT_STORE.region.maxEntryBytes)) {
    return "pessimistic-txn.in-memory-peer-size-limit must be at most raftstore.raft-entry-max-size: the locks are handed over in one entry";
  }
  const drift = file["storage.max-ts.max-drift"] ?? DEFAULT_STORE.maxTs.driftMs;
  if (drift <= (file["storage.max-ts.cache-sync-interval"] ?? DEFAULT_STORE.maxTs.syncMs)) {
    return "storage.max-ts.max-drift must be greater than storage.max-ts.cache-sync-interval";
  }
  return undefined;
}

type DebtLimits = Pick<StoreConfig["throttle"], "softDebtBytes" | "hardDebtBytes">;

const debtLimits = (file: TikvFile): DebtLimits => ({
  softDebtBytes:
    file["storage.flow-control.soft-pending-compaction-bytes-limit"] ??
    DEFAULT_STORE.throttle.softDebtBytes,
  hardDebtBytes:
    file["storage.flow-control.hard-pending-compaction-bytes-limit"] ??
    DEFAULT_STORE.throttle.hardDebtBytes,
});

export function storeSettings(file: TikvFile): StoreSettings {
  const tickMs = file["raftstore.raft-base-tick-interval"] ?? DEFAULT_TICK_MS;
  const { limit: memoryBytes, cache: cacheBytes, memtable: memtableBytes } = memoryShares(file);
  const defaults = defaultStoreSettings({
    memoryBytes,
    cacheBytes,
    memtableBytes,
    freezeLogBytes: file["raft-engine.purge-threshold"] ?? DEFAULT_STORE.freezeLogBytes,
    electionMs: tickMs * (file["raftstore.raft-election-timeout-ticks"] ?? DEFAULT_ELECTION_TICKS),
  });
  const { collection, throttle, space, maxTs, storage } = defaults;
  const softTables = file["storage.flow-control.l0-files-threshold"] ?? throttle.softTables;
  return {
    ...defaults,
    tickMs: Math.min(defaults.tickMs, tickMs),
    storeHeartbeatMs:
      file["raftstore.pd-store-heartbeat-tick-interval"] ?? defaults.storeHeartbeatMs,
    regionHeartbeatMs: file["raftstore.pd-heartbeat-tick-interval"] ?? defaults.regionHeartbeatMs,
    resolveMs:
      file["resolved-ts.enable"] === false
        ? 0
        : (file["resolved-ts.advance-ts-interval"] ?? defaults.resolveMs),
    collection: {
      ...collection,
      sweepRecords: file["gc.batch-keys"] ?? collection.sweepRecords,
      inCompactions: file["gc.enable-compaction-filter"] ?? collection.inCompactions,
    },
    split: splitSettings(file),
    load: loadSettings(file),
    throttle: {
      ...throttle,
      softTables,
      hardTables: softTables * (throttle.hardTables / throttle.softTables),
      ...debtLimits(file),
      reserveBytes: file["storage.reserve-space"] ?? throttle.reserveBytes,
    },
    space: { ...space, checkMs: file["raftstore.region-compact-check-interval"] ?? space.checkMs },
    pessimistic: pessimisticSettings(file, defaults.pessimistic),
    hibernation: file["raftstore.hibernate-regions"] === false ? undefined : defaults.hibernation,
    feed: {
      ...defaults.feed,
      resolveMs: file["cdc.min-ts-interval"] ?? defaults.feed.resolveMs,
      quotaBytes: file["cdc.sink-memory-quota"] ?? defaults.feed.quotaBytes,
    },
    maxTs: {
      action: file["storage.max-ts.action-on-invalid-update"] ?? maxTs.action,
      syncMs: file["storage.max-ts.cache-sync-interval"] ?? maxTs.syncMs,
      driftMs: file["storage.max-ts.max-drift"] ?? maxTs.driftMs,
    },
    region: regionSettings(file, defaults.region, tickMs),
    storage: {
      ...storage,
      segmentBytes: file["raft-engine.target-file-size"] ?? storage.segmentBytes,
      lsm: lsmSettings(file, memtableBytes),
    },
  };
}

function pessimisticSettings(
  file: TikvFile,
  defaults: StoreConfig["pessimistic"],
): StoreConfig["pessimistic"] {
  const pipelined = file["pessimistic-txn.pipelined"] ?? defaults.pipelined;
  return {
    ...defaults,
    // As in TiKV, `pipelined = false` alone makes locks durable.
    inMemory: pipelined && (file["pessimistic-txn.in-memory"] ?? defaults.inMemory),
    regionBytes: file["pessimistic-txn.in-memory-peer-size-limit"] ?? defaults.regionBytes,
    storeBytes: file["pessimistic-txn.in-memory-instance-size-limit"] ?? defaults.storeBytes,
    pipelined,
    waitMs: file["pessimistic-txn.wait-for-lock-timeout"] ?? defaults.waitMs,
    wakeDelayMs: file["pessimistic-txn.wake-up-delay-duration"] ?? defaults.wakeDelayMs,
  };
}

function regionSettings(
  file: TikvFile,
  defaults: StoreConfig["region"],
  tickMs: number,
): StoreConfig["region"] {
  const { raft } = defaults;
  return {
    ...defaults,
    raft: {
      ...raft,
      heartbeatMs: tickMs * (file["raftstore.raft-heartbeat-ticks"] ?? DEFAULT_HEARTBEAT_TICKS),
      leaseMs: Math.floor(file["raftstore.raft-store-max-leader-lease"] ?? raft.leaseMs),
      maxAppendBytes: file["raftstore.raft-max-size-per-msg"] ?? raft.maxAppendBytes,
      maxInflightMessages: file["raftstore.raft-max-inflight-msgs"] ?? raft.maxInflightMessages,
    },
    raw:
      file["storage.api-version"] === 2
        ? { ttlEnabled: true, apiV2: true }
        : { ttlEnabled: file["storage.enable-ttl"] ?? defaults.raw.ttlEnabled },
    maxKeyBytes: file["storage.max-key-size"] ?? defaults.maxKeyBytes,
    maxEntryBytes: file["raftstore.raft-entry-max-size"] ?? defaults.maxEntryBytes,
    downAfterMs: file["raftstore.max-peer-down-duration"] ?? defaults.downAfterMs,
    retainedEntries: file["raftstore.raft-log-gc-count-limit"] ?? defaults.retainedEntries,
  };
}
