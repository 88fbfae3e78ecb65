/** The settings of a run. `../knobs.ts` draws them, and `../configs.ts` applies them. */

/** Fields of the servers' configurations by their paths (`small-limits.ts`). */
export type FieldOverrides = Readonly<
  Partial<Record<`${"store" | "placement"}.${string}`, number>>
>;

export interface Knobs extends FieldOverrides {
  readonly stores: number;
  /** How many hosts the stores are dealt to in turn; 0 if each store has its own. */
  readonly hosts: number;
  readonly members: number;
  readonly replicas: number;
  /** Microseconds between the arrival of the first input and a turn, and how long a turn takes. */
  readonly turnDelayUs: number;
  readonly turnUs: number;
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
  readonly catalogChunkBytes: number;
  /** Whether every timer has its default, so that no shortened fallback hides a broken path. */
  readonly productionTimers: boolean;
  readonly tickMs: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly leaseMs: number;
  /** Whether each server draws some settings of its own (`changeable-settings.ts`). */
  readonly unequalSettings: boolean;
  readonly maxAppendBytes: number;
  readonly maxApplyBytes: number;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  readonly segmentBytes: number;
  /** 0 in a schedule that does not state it. */
  readonly preallocateBytes: number;
  readonly sliceBytes: number;
  readonly freezeLogBytes: number;
  readonly memtableBytes: number;
  readonly cacheBytes: number;
  readonly memoryBytes: number;
  readonly reserveBytes: number;
  readonly admittedBytesPerSecond: number;
  /** Of the tree of tables: sizes are small, so that every run flushes, compacts and ingests. */
  readonly blockBytes: number;
  readonly restartInterval: number;
  readonly compression: "none" | "lz4";
  readonly compressFrom: number;
  readonly filterBits: number;
  readonly partitionBlocks: number;
  readonly tableBytes: number;
  readonly levelZeroTables: number;
  readonly levelBytes: number;
  readonly levelGrowth: number;
  readonly compactions: number;
  readonly compactionBytesPerSecond: number;
  readonly debtBytes: number;
  readonly manifestBytes: number;
  readonly retainedEntries: number;
  readonly chunkBytes: number;
  readonly batchBytes: number;
  readonly placementCheckpointEntries: number;
  readonly windowMs: number;
  readonly valueBytes: number;
  readonly slots: number;
  /**
   * The next settings have extreme values that reach rare branches: a freeze at almost every write,
   * ids reserved one by one, snapshots abandoned early.
   */
  readonly freezesEagerly: boolean;
  readonly idBatch: number;
  readonly inMemoryLocks: boolean;
  readonly pipelinedLocks: boolean;
  readonly lockWaitMs: number;
  readonly snapshotGiveUpMs: number;
  readonly chunkRetryMs: number;
  readonly maxUncommittedBytes: number;
  readonly sweepRecords: number;
  readonly resolveMs: number;
  /** The interval of polls for the safe points. */
  readonly pollMs: number;
  readonly regionHeartbeatMs: number;
  /** PD's timeouts for stores and operators are multiples of it. */
  readonly storeHeartbeatMs: number;
  /** Peers a minute that a store may gain or lose where the run `balances`. */
  readonly storeLimit: number;
  readonly lineBytes: number;
  /** The split size in entries. A region is split at 1.5 times this size. */
  readonly regionEntries: number;
  /** Whether the placement driver is told of racks, and keeps replicas on different ones. */
  readonly spreadsReplicas: boolean;
  /** Whether scheduling limits and load-based split are scaled to the simulated load. */
  readonly balances: boolean;
  /** PD's `split-merge-interval`. */
  readonly mergeIntervalMs: number;
  readonly maxTombstones: number;
  /** From this size on an upload is ingested as tables. */
  readonly ingestBytes: number;
  /** Interval of space reclamation; 0: off. */
  readonly spaceCheckMs: number;
  readonly ttlEnabled: boolean;
  /** Work after which a read is suspended. */
  readonly readSliceWork: number;
  /** Idle time after which a region hibernates. */
  readonly hibernateMs: number;
  /** Switches of the configuration files. */
  readonly compactionFilter: boolean;
  readonly resolvedTs: boolean;
  readonly hibernates: boolean;
  readonly schedulers: boolean;
  readonly rawBorders: boolean;
  readonly oneWayMerges: boolean;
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
