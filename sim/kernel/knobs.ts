/** The settings of a run. `runs/knobs.ts` draws them, and `cluster/configs.ts` applies them. */

/** Fields of the servers' configurations by their paths (`small-limits.ts`). */
export type FieldOverrides = Readonly<
  Partial<Record<`${"store" | "placement"}.${string}`, number>>
>;

/**
 * Each setting has its usual value, its extremes, and the values that a restart may give it. A
 * switch that removes a feature has its usual value among its extremes, so it changes half as
 * often. Restarts draw by position, so a change of this order changes existing seeds.
 */
export const SETTINGS = {
  maxAppendBytes: [1_048_576, [1, 200, 4000], [1, 4000, 1_048_576]],
  maxApplyBytes: [1_048_576, [1, 200, 4000], [1, 4000, 1_048_576]],
  maxInflightMessages: [256, [1, 2, 8], [1, 8, 256]],
  segmentBytes: [1_048_576, [2000, 20_000, 200_000], [2000, 200_000, 1_048_576]],
  sliceBytes: [65_536, [200, 4000], [200, 65_536]],
  freezeLogBytes: [32_768, [2000, 8000, 16_777_216], [2000, 32_768, 16_777_216]],
  memtableBytes: [32_768, [2000, 8000, 16_777_216], [2000, 32_768, 16_777_216]],
  cacheBytes: [1_048_576, [0, 4000], [0, 1_048_576]],
  memoryBytes: [67_108_864, [2_097_152], [2_097_152, 67_108_864]],
  /** Sizes are small, so that every run flushes, compacts and ingests. */
  blockBytes: [1024, [64, 256, 16_384], [64, 1024, 16_384]],
  restartInterval: [16, [1, 2], [1, 16]],
  compression: ["none", ["lz4"], ["none", "lz4"]],
  filterBits: [10, [0, 1], [0, 10]],
  tableBytes: [8192, [300, 2000, 1_048_576], [300, 8192, 1_048_576]],
  levelZeroTables: [4, [1, 2, 8], [1, 4, 8]],
  levelBytes: [16_384, [500, 4000, 1_048_576], [500, 16_384, 1_048_576]],
  manifestBytes: [8192, [200, 1_048_576], [200, 8192]],
  retainedEntries: [500, [0, 5, 50], [0, 50, 500]],
  chunkBytes: [65_536, [1000, 4000], [1000, 65_536]],
  batchBytes: [65_536, [1, 500], [1, 65_536]],
  placementCheckpointEntries: [500, [5, 50], [5, 500]],
  windowMs: [3000, [20, 300], [20, 3000]],
  heartbeatMs: [150, [50, 300], [50, 150]],
  maxInflightBytes: [16_777_216, [500, 10_000], [500, 16_777_216]],
  maxUncommittedBytes: [16_777_216, [3000], [3000, 16_777_216]],
  preallocateBytes: [8192, [0, 2048, 8192, 8192], [0, 2048, 8192]],
  reserveBytes: [20_000, [0, 100_000], [0, 100_000]],
  admittedBytesPerSecond: [1_048_576, [10_000], [10_000, 1_048_576]],
  lineBytes: [16_384, [0], [0, 16_384]],
  compressFrom: [6, [1, 2, 7], [1, 7]],
  partitionBlocks: [128, [2, 4, 128], [2, 128]],
  levelGrowth: [4, [2, 10], [2, 10]],
  compactions: [1, [2, 4], [1, 4]],
  compactionBytesPerSecond: [4_194_304, [0, 262_144], [0, 262_144, 4_194_304]],
  debtBytes: [65_536, [1000, 16_777_216], [1000, 16_777_216]],
  idBatch: [1000, [1], [1, 1000]],
  inMemoryLocks: [true, [false], [true, false]],
  pipelinedLocks: [true, [false], [true, false]],
  lockWaitMs: [1000, [10], [10, 1000]],
  snapshotGiveUpMs: [5000, [1000], [1000, 5000]],
  chunkRetryMs: [500, [50], [50, 500]],
  sweepRecords: [64, [1], [1, 64]],
  compactionFilter: [true, [true, false], [true, false]],
  resolvedTs: [true, [true, false], [true, false]],
  resolveMs: [500, [50, 3000], [50, 3000]],
  regionHeartbeatMs: [1000, [200, 3000], [200, 3000]],
  /** The split size in entries. A region is split at 1.5 times this size. */
  regionEntries: [1_000_000, [40, 160], [160, 1_000_000]],
  /** Interval of space reclamation; 0: off. */
  spaceCheckMs: [2000, [200, 1000], [200, 2000]],
  /** Work after which a read is suspended. */
  readSliceWork: [262_144, [1500, 6000], [1500, 262_144]],
  hibernates: [true, [true, false], [true, false]],
  /** Idle time after which a region hibernates. */
  hibernateMs: [3000, [0, 100, 500], [100, 3000]],
  /** From this size on an upload is ingested as tables. */
  ingestBytes: [1_048_576, [1, 200], [1, 1_048_576]],
  maxTombstones: [1024, [3], [3, 1024]],
  oneWayMerges: [false, [false, true], [true, false]],
  /** Microseconds between the arrival of the first input and a turn, and how long a turn takes. */
  turnDelayUs: [20, [1, 500, 3000]],
  turnUs: [20, [1, 400, 2000]],
  tickMs: [50, [20, 100]],
  catalogChunkBytes: [16_384, [60, 300]],
  valueBytes: [32, [4, 300, 2000]],
  slots: [12, [3, 40]],
  /** A freeze at almost every write. */
  freezesEagerly: [false, [false, true]],
  /** Whether the placement driver is told of racks, and keeps replicas on different ones. */
  spreadsReplicas: [false, [true]],
  rawBorders: [false, [false, true]],
  electionMs: [1000, [600, 2000]],
} as const;

type Row<Name extends keyof typeof SETTINGS> = (typeof SETTINGS)[Name];
type Widened<T> = T extends number ? number : T extends boolean ? boolean : T;
export type ListedKnobs = {
  readonly [Name in keyof typeof SETTINGS]: Widened<Row<Name>[0] | Row<Name>[1][number]>;
};

/** With the settings whose draw depends on the scenario or on other settings. */
export interface Knobs extends ListedKnobs, FieldOverrides {
  readonly stores: number;
  /** How many hosts the stores are dealt to in turn; 0 if each store has its own. */
  readonly hosts: number;
  /** If set, PD knows those hosts only by this label, its `isolation-level`, and not as nodes. */
  readonly isolationLevel?: "host" | "zone";
  readonly members: number;
  readonly replicas: number;
  /** Messages are passed on as they are, not as bytes. Faster; the trace then knows less. */
  readonly byReference: boolean;
  /** The highest feature level of the nodes. Lower only in a schedule that an older build saved. */
  readonly featureLevel: number;
  /** Whether the nodes start with the old build. */
  readonly upgrades: boolean;
  /** The highest feature level of the build that the nodes start with. */
  readonly firstLevel: number;
  /** See `ClusterShape`; 0 if no member uses `--join`. */
  readonly founders: number;
  /** Whether every timer has its default, so that no shortened fallback hides a broken path. */
  readonly productionTimers: boolean;
  readonly leaseMs: number;
  /** Whether each server draws some settings of its own (`changeable-settings.ts`). */
  readonly unequalSettings: boolean;
  /** The interval of polls for the safe points. */
  readonly pollMs: number;
  /** PD's timeouts for stores and operators are multiples of it. */
  readonly storeHeartbeatMs: number;
  /** Peers a minute that a store may gain or lose where the run `balances`. */
  readonly storeLimit: number;
  /** Whether scheduling limits and load-based split are scaled to the simulated load. */
  readonly balances: boolean;
  /** PD's `split-merge-interval`. */
  readonly mergeIntervalMs: number;
  /** The period in which stores verify their tables, if it is shorter than in production. */
  readonly verifyMs?: number;
  /**
   * Whether a server that is down refuses connections, and a stream reports its unread commands.
   */
  readonly reportsUnsent?: boolean;
  /** The settings `server.enable-overload-control` and `server.assumed-deadline`. */
  readonly overloadControl?: boolean;
  readonly assumedDeadlineMs?: number;
  /** Whether the levels from `compressFrom` on have zstd, and not LZ4. */
  readonly zstd: boolean;
  readonly ttlEnabled: boolean;
  readonly schedulers: boolean;
  /** Whether restarts change the method of an encrypted disk. */
  readonly changesEncryption: boolean;
}

export interface Timing {
  /** Multiplies the costs below. 0 in a schedule without the setting: work is then free. */
  readonly cpuFactor: number;
  /** Latency of a read that misses the block cache, on top of the disk's own time. */
  readonly readUs: number;
  /**
   * The share of a store's reads that the page cache answers, which spares them `readUs`. -1 in a
   * schedule without the setting: reads are then not timed, and always block.
   */
  readonly pageCachePercent: number;
}
