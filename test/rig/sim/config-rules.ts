/**
 * How each field of a simulated server's configuration may differ from production's default. A new
 * field does not compile until it has a rule here.
 */
import type { PlacementConfig } from "../../../engine/placement/config.ts";
import type { SharedConfig } from "../../../engine/raft/config.ts";
import type { StorageConfig } from "../../../engine/storage/types.ts";
import type { StoreConfig } from "../../../engine/store/types.ts";

export type Rule =
  /** Always the default. */
  | "fixed"
  /** Any positive number. Some seeds have the defaults of all timers at once. */
  | "time"
  /** Any positive number: bytes, a count or a rate. */
  | "size"
  /** A size that may also be 0, which switches nothing else off. */
  | "size or 0"
  /** A time that users may set to 0. Most seeds have a positive value. */
  | "time or off"
  /** A wait for clients that the simulator does not run. It is 0 unless a seed draws one. */
  | "delay"
  /** Users can change it. Most seeds have the default, and some have another value. */
  | "switch"
  /** Identifies a node or describes the deployment. */
  | "own";

type Rules<Config> = {
  readonly [Field in keyof Config]-?: NonNullable<Config[Field]> extends
    string | number | boolean | bigint | readonly unknown[]
    ? Rule
    : Rules<NonNullable<Config[Field]>>;
};

const RAFT: Rules<SharedConfig> = {
  heartbeatMs: "time",
  electionMs: "time",
  leaseMs: "time",
  maxAppendBytes: "size",
  maxApplyBytes: "size",
  maxInflightMessages: "size",
  maxInflightBytes: "size",
  maxUncommittedBytes: "size",
};

const STORAGE: Rules<StorageConfig> = {
  isEncrypted: "own",
  segmentBytes: "size",
  preallocateBytes: "size or 0",
  sliceBytes: "size",
  lsm: {
    table: {
      blockBytes: "size",
      zstdBlockBytes: "size",
      restartInterval: "size",
      filterBits: "switch",
      partitionBlocks: "size",
    },
    tableBytes: "size",
    levelZeroTables: "size",
    levelBytes: "size",
    levelGrowth: "size",
    compactions: "size",
    bytesPerSecond: "size or 0",
    debtBytes: "size",
    codecs: "switch",
    manifestBytes: "size",
    smallMergeBytes: "size",
  },
};

const STORE: Rules<StoreConfig> = {
  address: "own",
  statusAddress: "own",
  version: "fixed",
  maxLevel: "own",
  labels: "own",
  capacityBytes: "own",
  storesOnDisk: "own",
  seed: "own",
  tickMs: "time",
  storeHeartbeatMs: "time",
  regionHeartbeatMs: "time",
  resolveMs: "time or off",
  memtableBytes: "size",
  cacheBytes: "size or 0",
  collection: {
    pollMs: "time",
    graceMs: "delay",
    sweepRecords: "size",
    fewEntries: "size",
    inCompactions: "switch",
  },
  verifyMs: "time",
  space: { checkMs: "time", logBytes: "size", gcSpeedup: "fixed" },
  split: {
    checkMs: "time",
    bytes: { max: "size", target: "size" },
    keys: { max: "size", target: "size" },
    atOnce: "size",
    rawBorders: "switch",
  },
  load: {
    splitQps: "size",
    splitBytesPerSecond: "size",
    detectMs: "time",
    splitBalance: "fixed",
    saturation: "size",
    lightWork: "size",
    samplesPerPart: "size",
    minGain: "size",
    inspectMs: "time",
    bulkBytesPerSecond: "size",
  },
  maxTombstones: "size",
  ingestBytes: "size",
  throttle: {
    softFrozenBytes: "size",
    hardFrozenBytes: "size",
    softTables: "size",
    hardTables: "size",
    softDebtBytes: "size",
    hardDebtBytes: "size",
    bytesPerSecond: "size",
    lineBytes: "size or 0",
    lineMs: "time",
    memoryBytes: "size",
    reserveBytes: "size or 0",
  },
  freezeLogBytes: "size",
  pessimistic: {
    inMemory: "switch",
    regionBytes: "size",
    storeBytes: "size",
    pipelined: "switch",
    waitMs: "time",
    wakeDelayMs: "time",
  },
  reads: {
    sliceWork: "size",
    stepWork: "size",
    resumeWork: "size",
    replyBytes: "size",
    scanBytes: "fixed",
  },
  hibernation: { idleMs: "time or off", checkMs: "time or off" },
  maxElections: "size",
  limits: {
    maxVisits: "size",
    maxPolls: "size",
    maxHeartbeats: "size",
    maxSettled: "size",
    maxWithdrawals: "size",
    maxFeedScans: "size",
    maxReadTasks: "size",
    maxIngestions: "size",
  },
  plugins: "own",
  feed: { resolveMs: "time", quotaBytes: "size", stallMs: "time" },
  permissions: { enforces: "own", pollMs: "own", maxAgeMs: "own" },
  admission: { ranks: "switch", assumedDeadlineMs: "switch" },
  maxTs: { action: "fixed", syncMs: "time", driftMs: "time" },
  region: {
    raft: RAFT,
    raw: { ttlEnabled: "switch", apiV2: "switch" },
    maxKeyBytes: "size",
    maxEntryBytes: "size",
    batchBytes: "size",
    chunkBytes: "size",
    chunkRetryMs: "time",
    snapshotGiveUpMs: "time",
    readTimeoutMs: "time",
    downAfterMs: "time",
    retainedEntries: "size or 0",
    maxSnapshots: "size",
    manyEntries: "size",
    manyTombstones: "size",
    maxStoreSlots: "fixed",
  },
  storage: STORAGE,
};

const PLACEMENT: Rules<PlacementConfig> = {
  members: "own",
  id: "own",
  seed: "own",
  clusterIdSeed: "own",
  raft: RAFT,
  storage: STORAGE,
  maxReplicas: "own",
  locationLabels: "own",
  allowsFakeClock: "fixed",
  hasFixedWindow: "fixed",
  isEmbedded: "fixed",
  windowMs: "time",
  idBatch: "size",
  holdMs: "time",
  storeDisconnectedMs: "time",
  storeDownMs: "time",
  schedule: {
    "max-replicas": "fixed",
    "location-labels": "fixed",
    "isolation-level": "fixed",
    "strictly-match-label": "fixed",
    "enable-placement-rules": "fixed",
    "key-type": "fixed",
    "max-store-down-time": "time",
    "max-snapshot-count": "size",
    "max-pending-peer-count": "size",
    "patrol-region-interval": "time",
    "leader-schedule-limit": "size",
    "leader-schedule-policy": "fixed",
    "region-schedule-limit": "size",
    "replica-schedule-limit": "size",
    "hot-region-schedule-limit": "size",
    "hot-region-cache-hits-threshold": "size",
    "merge-schedule-limit": "size",
    "max-merge-region-size": "size",
    "max-merge-region-keys": "size",
    "split-merge-interval": "time",
    "enable-one-way-merge": "switch",
    "enable-cross-table-merge": "fixed",
    "tolerant-size-ratio": "fixed",
    "low-space-ratio": "fixed",
    "high-space-ratio": "fixed",
    "enable-make-up-replica": "fixed",
    "enable-remove-down-replica": "fixed",
    "enable-replace-offline-replica": "fixed",
    "enable-remove-extra-replica": "fixed",
    "enable-location-replacement": "fixed",
    "halt-scheduling": "fixed",
    "default-add-peer-limit": "size",
    "default-remove-peer-limit": "size",
  },
  schedulers: "switch",
  keyspaces: "own",
  operatorMs: "time",
  checkpointEntries: "size",
  chunkBytes: "size",
  joins: "own",
  version: "fixed",
  maxLevel: "own",
};

export const RULES: object = { store: STORE, placement: PLACEMENT };
