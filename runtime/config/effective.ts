/** The settings that a store uses, defaults included, under the keys of its configuration file. */
import { DEFAULT_LOAD } from "../../engine/store/defaults.ts";
import type { StoreConfig } from "../../engine/store/index.ts";
import { formatAddress } from "../network/address.ts";
import { type BrSettings, brSettings } from "./br.ts";
import { isTable } from "./kinds.ts";
import type { Kind } from "./kinds.ts";
import { DEFAULT_TICK_MS } from "./store.ts";
import { TIKV_SCHEMA } from "./tikv-schema.ts";
import type { TikvFile } from "./tikv-schema.ts";
import type { TikvSettings } from "./tikv.ts";
import { type PluginSettings, pluginSettings } from "./plugins.ts";

type KeyValues = { readonly [K in keyof TikvFile]?: unknown };
type Table = Readonly<Record<string, unknown>>;
type Units = readonly (readonly [name: string, factor: number])[];

const SIZES: Units = [
  ["GiB", 2 ** 30],
  ["MiB", 2 ** 20],
  ["KiB", 2 ** 10],
];
const DURATIONS: Units = [
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
];
const KINDS: ReadonlyMap<string, Kind> = new Map(Object.entries(TIKV_SCHEMA));

/** By dotted key, written as in a file. A key without a line below appears only if it was set. */
export function effectiveValues(settings: TikvSettings, config: StoreConfig): Table {
  const { "log-level": _, "log-file": __, ...file } = settings.file;
  const values: KeyValues = {
    ...file,
    ...nodeValues(settings, config),
    ...storageValues(config),
    ...pluginValues(pluginSettings(file)),
    ...brValues(brSettings(file)),
    ...transactionValues(config),
    ...regionValues(file, config),
    ...loadValues(config),
  };
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [key, written(KINDS.get(key), value)]),
  );
}

/** Turns dotted keys into tables, added to a copy of `base`. */
export function nested(values: Table, base: object = {}): Table {
  const withValue = (
    table: Table,
    [name = "", ...rest]: readonly string[],
    value: unknown,
  ): Table => {
    const inner = table[name];
    return {
      ...table,
      [name]: rest.length === 0 ? value : withValue(isTable(inner) ? inner : {}, rest, value),
    };
  };
  return Object.entries(values).reduce<Table>(
    (table, [key, value]) => withValue(table, key.split("."), value),
    { ...base },
  );
}

function written(kind: Kind | undefined, value: unknown): unknown {
  if (typeof value !== "number" || (kind !== "size" && kind !== "duration")) return value;
  const unit = (kind === "size" ? SIZES : DURATIONS).find(
    ([, size]) => value > 0 && value % size === 0,
  );
  const [name, factor] = unit ?? [kind === "size" ? "B" : "ms", 1];
  return `${value / factor}${name}`;
}

const nodeValues = (settings: TikvSettings, config: StoreConfig): KeyValues => ({
  "log.level": settings.logLevel,
  "log.format": settings.logFormat,
  "log.file.filename": settings.logFile ?? "",
  "log.file.max-size": settings.logRotation.maxBytes / 2 ** 20,
  "log.file.max-days": settings.logRotation.maxDays,
  "log.file.max-backups": settings.logRotation.maxBackups,
  "server.addr": formatAddress(settings.addr),
  "server.advertise-addr": config.address,
  "server.status-addr": formatAddress(settings.statusAddr),
  "server.advertise-status-addr": config.statusAddress,
  "server.labels": Object.fromEntries(config.labels.map(({ key, value }) => [key, value])),
  "pd.endpoints": settings.pdEndpoints,
  "storage.data-dir": settings.dataDir,
  "security.ca-path": settings.file["security.ca-path"] ?? "",
  "security.cert-path": settings.file["security.cert-path"] ?? "",
  "security.key-path": settings.file["security.key-path"] ?? "",
  "security.encryption.data-encryption-method": settings.encryption.method,
  "security.redact-info-log": settings.logRedaction,
  "security.permissions.mode": settings.file["security.permissions.mode"] ?? "off",
  "security.cert-allowed-cn": settings.file["security.cert-allowed-cn"] ?? [],
  "security.cert-allowed-san": settings.file["security.cert-allowed-san"] ?? [],
});

const pluginValues = (plugins: PluginSettings): KeyValues => ({
  "coprocessor-v2.coprocessor-plugin-directory": plugins.directory,
  "coprocessor-v2.workers": plugins.workers,
  "coprocessor-v2.time-limit": plugins.timeLimitMs,
  "coprocessor-v2.memory-limit": plugins.heapBytes,
});

/** BR sizes its concurrency by `import.num-threads`. */
const brValues = (br: BrSettings): KeyValues => ({
  "backup.num-threads": br.backupThreads,
  "backup.sst-max-size": br.fileBytes,
  "import.num-threads": br.importThreads,
  "import.verify-backup-size": br.verifyBytes,
});

function storageValues(config: StoreConfig): KeyValues {
  const { throttle, storage } = config;
  const { lsm } = storage;
  return {
    "memory-usage-limit": throttle.memoryBytes,
    "storage.api-version": config.region.raw.apiV2 === true ? 2 : 1,
    "storage.enable-ttl": config.region.raw.ttlEnabled,
    "storage.max-key-size": config.region.maxKeyBytes,
    "storage.block-cache.capacity": config.cacheBytes,
    "storage.reserve-space": throttle.reserveBytes,
    "storage.flow-control.l0-files-threshold": throttle.softTables,
    "storage.flow-control.soft-pending-compaction-bytes-limit": throttle.softDebtBytes,
    "storage.flow-control.hard-pending-compaction-bytes-limit": throttle.hardDebtBytes,
    "rocksdb.max-background-jobs": lsm.compactions,
    "rocksdb.rate-bytes-per-sec": lsm.bytesPerSecond,
    "rocksdb.max-manifest-file-size": lsm.manifestBytes,
    "rocksdb.defaultcf.write-buffer-size": config.memtableBytes,
    "rocksdb.defaultcf.block-size": lsm.table.blockBytes,
    "rocksdb.defaultcf.bloom-filter-bits-per-key": lsm.table.filterBits,
    "rocksdb.defaultcf.compression-per-level": Array.from({ length: 7 }, (_, level) =>
      level < lsm.compressFrom ? "no" : "lz4",
    ),
    "rocksdb.defaultcf.bottommost-level-compression": lsm.compressesLast ? "lz4" : "disable",
    "rocksdb.defaultcf.target-file-size-base": lsm.tableBytes,
    "rocksdb.defaultcf.level0-file-num-compaction-trigger": lsm.levelZeroTables,
    "rocksdb.defaultcf.max-bytes-for-level-base": lsm.levelBytes,
    "rocksdb.defaultcf.max-bytes-for-level-multiplier": lsm.levelGrowth,
    "raft-engine.target-file-size": storage.segmentBytes,
    "raft-engine.purge-threshold": config.freezeLogBytes,
  };
}

const transactionValues = ({
  collection,
  pessimistic,
  maxTs,
  resolveMs,
  feed,
}: StoreConfig): KeyValues => ({
  "cdc.min-ts-interval": feed.resolveMs,
  "cdc.sink-memory-quota": feed.quotaBytes,
  "gc.batch-keys": collection.sweepRecords,
  "gc.enable-compaction-filter": collection.inCompactions,
  "pessimistic-txn.pipelined": pessimistic.pipelined,
  "pessimistic-txn.in-memory": pessimistic.inMemory,
  "pessimistic-txn.in-memory-peer-size-limit": pessimistic.regionBytes,
  "pessimistic-txn.in-memory-instance-size-limit": pessimistic.storeBytes,
  "pessimistic-txn.wait-for-lock-timeout": pessimistic.waitMs,
  "pessimistic-txn.wake-up-delay-duration": pessimistic.wakeDelayMs,
  "resolved-ts.enable": resolveMs > 0,
  "resolved-ts.advance-ts-interval": resolveMs,
  "storage.max-ts.action-on-invalid-update": maxTs.action,
  "storage.max-ts.cache-sync-interval": maxTs.syncMs,
  "storage.max-ts.max-drift": maxTs.driftMs,
});

const loadValues = ({ load = DEFAULT_LOAD }: StoreConfig): KeyValues => ({
  "split.qps-threshold": load.splitQps,
  "split.byte-threshold": load.splitBytesPerSecond,
  "split.detect-times": load.detectMs / 1000,
  "split.split-balance-score": load.splitBalance,
  "raftstore.inspect-interval": load.inspectMs,
  "server.snap-io-max-bytes-per-sec": load.bulkBytesPerSecond,
});

function regionValues(file: TikvFile, config: StoreConfig): KeyValues {
  const { region, split } = config;
  const tickMs = file["raftstore.raft-base-tick-interval"] ?? DEFAULT_TICK_MS;
  return {
    "raftstore.capacity": config.capacityBytes,
    "raftstore.raft-base-tick-interval": tickMs,
    "raftstore.raft-heartbeat-ticks": region.raft.heartbeatMs / tickMs,
    "raftstore.raft-election-timeout-ticks": region.raft.electionMs / tickMs,
    "raftstore.raft-store-max-leader-lease": region.raft.leaseMs,
    "raftstore.raft-max-size-per-msg": region.raft.maxAppendBytes,
    "raftstore.raft-max-inflight-msgs": region.raft.maxInflightMessages,
    "raftstore.raft-entry-max-size": region.maxEntryBytes,
    "raftstore.raft-log-gc-count-limit": region.retainedEntries,
    "raftstore.pd-heartbeat-tick-interval": config.regionHeartbeatMs,
    "raftstore.pd-store-heartbeat-tick-interval": config.storeHeartbeatMs,
    "raftstore.region-compact-check-interval": config.space.checkMs,
    "raftstore.hibernate-regions": config.hibernation !== undefined,
    "raftstore.max-peer-down-duration": region.downAfterMs,
    "raftstore.split-region-check-tick-interval": split.checkMs,
    "coprocessor.region-split-size": split.bytes.target,
    "coprocessor.region-max-size": split.bytes.max,
    "coprocessor.region-split-keys": split.keys.target,
    "coprocessor.region-max-keys": split.keys.max,
    "coprocessor.batch-split-limit": split.atOnce,
  };
}
