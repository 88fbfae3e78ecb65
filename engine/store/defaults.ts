/**
 * The default settings of a store. The runtime applies a configuration file to them, and the
 * simulator scales them. Those of a placement member are in `placement/config.ts`.
 */
import { LEASE_PERCENT } from "../raft/promise.ts";
import { DEFAULT_MAX_SNAPSHOTS } from "../region/snapshot/limit.ts";
import { DEFAULT_LSM } from "../storage/lsm/config.ts";
import { MANY_TOMBSTONES } from "../region/lock-tombstones.ts";
import { MANY_ENTRIES } from "../storage/lsm/memtable/memtable.ts";
import {
  type AdmissionConfig,
  FEW_ENTRIES,
  type SizeLimit,
  type StoreConfig,
  type ReadConfig,
  type LoadConfig,
  type PermissionsConfig,
} from "./types.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

export const MAX_TOMBSTONES = 1024;
export const DEFAULT_MAX_ELECTIONS = 256;
/** Each ingestion of tables flushes the memtable, which less data is not worth. */
export const DEFAULT_INGEST_BYTES: number = MIB;

export const DEFAULT_ADMISSION: AdmissionConfig = { ranks: true, assumedDeadlineMs: 0 };

export const defaultReads = (memoryBytes: number): ReadConfig => ({
  sliceWork: 256 << 10,
  stepWork: 2 << 20,
  resumeWork: 512 << 10,
  replyBytes: replyLimit(memoryBytes / 8),
  // A reply is in memory twice while it is encoded.
  scanBytes: replyLimit(memoryBytes / 4),
});

const replyLimit = (bytes: number): number =>
  Math.min(Math.max(Math.floor(bytes), 64 << 20), 1 << 30);

/** The settings that TiKV also has keep its defaults. */
export const DEFAULT_LOAD: LoadConfig = {
  splitQps: 3000,
  splitBytesPerSecond: 30 << 20,
  detectMs: 10_000,
  splitBalance: 0.25,
  saturation: 0.75,
  lightWork: 5000,
  samplesPerPart: 128,
  minGain: 1.25,
  inspectMs: 100,
  bulkBytesPerSecond: 100 * MIB,
};

type Optional = "load" | "maxTombstones" | "reads";

/** Everything that is not one store's own. */
export type StoreSettings = Omit<
  StoreConfig,
  "address" | "statusAddress" | "labels" | "capacityBytes" | "storesOnDisk" | "seed" | Optional
> &
  Required<Pick<StoreConfig, Optional>>;

/** The settings from which other defaults are derived. */
export interface BaseSettings {
  readonly memoryBytes: number;
  readonly cacheBytes: number;
  readonly memtableBytes: number;
  readonly freezeLogBytes: number;
  readonly electionMs: number;
}

/** The runtime derives the first three from the memory of the machine. */
export const DEFAULT_BASE: BaseSettings = {
  memoryBytes: 4096 * MIB,
  cacheBytes: 128 * MIB,
  memtableBytes: 128 * MIB,
  freezeLogBytes: 128 * MIB,
  electionMs: 1000,
};

/** A region is split when it is half as large again as the target, as in TiKV. */
export const splitLimit = (target: number): SizeLimit => ({
  target,
  max: Math.floor(target * 1.5),
});

/** The default number of keys in a region of this size. */
export const splitKeys = (targetBytes: number): number => Math.ceil((targetBytes / MIB) * 10_000);

const SPLIT_BYTES = 256 * MIB;

export function defaultStoreSettings(base: BaseSettings = DEFAULT_BASE): StoreSettings {
  const { memoryBytes, cacheBytes, memtableBytes, freezeLogBytes, electionMs } = base;
  // Level 1 holds about as much as level 0 does when it is compacted.
  const levelBytes = DEFAULT_LSM.levelZeroTables * memtableBytes;
  return {
    version: "8.5.0",
    tickMs: 50,
    storeHeartbeatMs: 3000,
    regionHeartbeatMs: 3000,
    resolveMs: 20_000,
    collection: {
      pollMs: 10_000,
      graceMs: 15_000,
      fewEntries: FEW_ENTRIES,
      sweepRecords: 512,
      inCompactions: true,
    },
    split: {
      checkMs: 10_000,
      bytes: splitLimit(SPLIT_BYTES),
      keys: splitLimit(splitKeys(SPLIT_BYTES)),
      atOnce: 10,
    },
    load: DEFAULT_LOAD,
    maxTombstones: MAX_TOMBSTONES,
    ingestBytes: DEFAULT_INGEST_BYTES,
    memtableBytes,
    cacheBytes,
    throttle: {
      softFrozenBytes: 2 * memtableBytes,
      hardFrozenBytes: 5 * memtableBytes,
      softTables: 12,
      hardTables: 36,
      softDebtBytes: 512 * MIB,
      hardDebtBytes: 4096 * MIB,
      bytesPerSecond: 32 * MIB,
      lineBytes: 4 * MIB,
      lineMs: 2000,
      memoryBytes,
      reserveBytes: 256 * MIB,
    },
    freezeLogBytes,
    space: {
      checkMs: 5000,
      logBytes: Math.min(freezeLogBytes, Math.floor(memoryBytes / 8)),
      gcSpeedup: 8,
    },
    verifyMs: 7 * 24 * 3_600_000,
    pessimistic: {
      inMemory: true,
      regionBytes: 512 * KIB,
      storeBytes: 100 * MIB,
      pipelined: true,
      waitMs: 1000,
      wakeDelayMs: 20,
    },
    reads: defaultReads(memoryBytes),
    hibernation: { idleMs: 2 * electionMs, checkMs: 30 * electionMs },
    maxElections: DEFAULT_MAX_ELECTIONS,
    limits: {
      maxVisits: 1024,
      maxPolls: 128,
      maxHeartbeats: 64,
      maxSettled: 4096,
      maxWithdrawals: 1024,
      maxFeedScans: 10_000,
      maxReadTasks: 16_384,
      maxIngestions: 4,
    },
    feed: {
      resolveMs: 1000,
      quotaBytes: Math.min(512 * MIB, Math.floor(memoryBytes / 8)),
      stallMs: 10_000,
    },
    admission: DEFAULT_ADMISSION,
    maxTs: { action: "error", syncMs: 15_000, driftMs: 60_000 },
    region: {
      raft: {
        heartbeatMs: 200,
        electionMs,
        leaseMs: Math.floor((electionMs * LEASE_PERCENT) / 100),
        maxAppendBytes: MIB,
        maxApplyBytes: 4 * MIB,
        maxInflightMessages: 256,
        maxInflightBytes: 16 * MIB,
        maxUncommittedBytes: 64 * MIB,
      },
      raw: { ttlEnabled: false },
      maxKeyBytes: 8 * KIB,
      maxEntryBytes: 8 * MIB,
      batchBytes: 256 * KIB,
      chunkBytes: MIB,
      chunkRetryMs: 1000,
      snapshotGiveUpMs: 30_000,
      readTimeoutMs: Math.max(2000, 2 * electionMs),
      downAfterMs: 600_000,
      retainedEntries: 10_000,
      maxSnapshots: DEFAULT_MAX_SNAPSHOTS,
      manyEntries: MANY_ENTRIES,
      manyTombstones: MANY_TOMBSTONES,
    },
    storage: {
      segmentBytes: Math.min(32 * MIB, Math.floor(memoryBytes / 32)),
      preallocateBytes: 256 * KIB,
      sliceBytes: 256 * KIB,
      lsm: { ...DEFAULT_LSM, levelBytes, debtBytes: levelBytes },
    },
  };
}

export const DEFAULT_STORE: StoreSettings = defaultStoreSettings();

export const DEFAULT_PERMISSIONS: PermissionsConfig = {
  enforces: true,
  pollMs: 1000,
  maxAgeMs: 60_000,
};
