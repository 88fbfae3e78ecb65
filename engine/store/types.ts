/** The inputs, effects and settings of a store: one server with one disk and many replicas. */
import type { StoreId, Ticket } from "../base/ids.ts";
import type { FeedReply, ImportReply, PdCall, PdReply } from "../protocol/services.ts";
import type { StoreStreamCall, TikvCall } from "../protocol/services.ts";
import type { PieceMessage } from "../region/transfer.ts";
import type { RegionConfig, RegionEffect, StoreMessage } from "../region/types.ts";
import type {
  DiskFailure,
  DiskInput,
  FileName,
  ReadEffect,
  ReadInput,
  WriteEffect,
} from "../storage/disk.ts";
import type { TreeEffect, TreeInput } from "../storage/lsm/types.ts";
import type { StorageConfig } from "../storage/types.ts";
import type { FeatureLevel, PeerLevels } from "../base/features.ts";
import type { StreamEffect, StreamInput } from "../protocol/stream.ts";
import type { LockInfo, RawCoprocessorRequest } from "../protocol/gen/kvrpcpb.ts";

export type { StoreMessage } from "../region/types.ts";

/**
 * The cores of the store's machine, of late. `scarce`: none is idle and the store waits for them,
 * so it can take no more load. `unused`: some are idle, and the node could run a further store.
 */
export type Cores = "scarce" | "unused";

/** What the driver has measured of the store's thread and machine. */
export type Processor = Pick<Extract<StoreInput, { readonly type: "tick" }>, "busyMs" | "cores">;

export type StoreInput =
  /**
   * Time has passed; comes every `tickMs`, but for those `skipped` before it (`idle-ticks.ts`).
   * `isBusy`: the store has had little processor time to spare. `inTransit`: the pieces that
   * have been sent, and have neither arrived nor been lost.
   */
  | {
      readonly type: "tick";
      readonly skipped?: number;
      readonly isBusy?: boolean;
      /** For how long in all the thread has worked, or has waited for a processor. */
      readonly busyMs?: number | undefined;
      readonly cores?: Cores | undefined;
      readonly inTransit?: readonly PieceMessage[] | undefined;
    }
  | {
      readonly type: "received";
      readonly from: StoreId;
      readonly message: StoreMessage;
      readonly levels?: PeerLevels;
    }
  /**
   * A client's call. Answered once, by a `reply` or a `refuse` with this ticket, as soon as its
   * outcome is known: a write may wait for its region to have a quorum again.
   */
  | { readonly type: "request"; readonly ticket: Ticket; readonly call: TikvCall }
  /** Follows a `yield` effect. */
  | { readonly type: "resume" }
  /** The store is about to stop: it transfers its leaders until `isDrained`. */
  | { readonly type: "drain" }
  /** The client no longer waits. */
  | { readonly type: "cancelled"; readonly ticket: Ticket }
  /** The connection to this store broke. */
  | { readonly type: "unreachable"; readonly store: StoreId }
  | { readonly type: "placement_answer"; readonly ticket: Ticket; readonly answer: PlacementAnswer }
  | Extract<TreeInput, { readonly type: "job_done" | "job_failed" }>
  | StreamInput<StoreStreamCall>
  | ReadInput
  | DiskInput;

/** `unavailable`: no PD leader responded in time. The call may have taken effect. */
export type PlacementAnswer =
  | { readonly ok: true; readonly reply: PdReply }
  | { readonly ok: false; readonly reason: "unavailable" };

export type StoreEffect =
  | RegionEffect
  | WriteEffect
  | StreamEffect<ImportReply | FeedReply>
  | ReadEffect
  | Extract<TreeEffect, { readonly type: "job" }>
  /**
   * Ask the leader of the placement driver, then input `placement_answer`. The driver finds the
   * leader, and gives up after a few seconds.
   */
  | { readonly type: "ask_placement"; readonly ticket: Ticket; readonly call: PdCall }
  /** Run a plugin, and answer the request with this ticket. */
  | {
      readonly type: "run_plugin";
      readonly ticket: Ticket;
      readonly request: RawCoprocessorRequest;
    }
  /** Resolve this lock as `client/core/locks/commit-finisher.ts` does. There is no answer. */
  | { readonly type: "finish_commit"; readonly lock: LockInfo }
  /** Work is suspended: handle pending I/O, then input `resume`. */
  | { readonly type: "yield" };

/** A fatal write error. */
export interface StoreDiskFailure {
  readonly reason: DiskFailure;
  readonly file: FileName;
}

/** A region that reaches `max` is divided into regions of about `target`. */
export interface SizeLimit {
  readonly max: number;
  readonly target: number;
}

/** Settings of the split checker. */
export interface SplitConfig {
  /** The interval of size checks; 0 disables them. */
  readonly checkMs: number;
  readonly bytes: SizeLimit;
  readonly keys: SizeLimit;
  /** Most regions that one split adds. */
  readonly atOnce: number;
  /** Splits at raw keys as they are, although transactional clients cannot decode such borders. */
  readonly rawBorders?: boolean;
}

/** A sweep of so many candidates costs no more than an estimate of their garbage. */
export const FEW_ENTRIES = 256;

/** Settings of MVCC garbage collection. */
export interface CollectionConfig {
  /** The interval at which safe points are polled. */
  readonly pollMs: number;
  /** A new safe point is enforced at the first poll after this time. Default: at once. */
  readonly graceMs?: number;
  /** Overrides `FEW_ENTRIES`. */
  readonly fewEntries?: number;
  /** Approximate records scanned per tick. */
  readonly sweepRecords: number;
  /** Enables the compaction filter. */
  readonly inCompactions: boolean;
}

/**
 * Validated settings of one store. Times in milliseconds of the monotonic
 * clock.
 */
export interface StoreConfig {
  /** Where clients and other stores reach this one, as `host:port`. */
  readonly address: string;
  readonly statusAddress: string;
  /** Semantic version told to the placement driver. */
  readonly version: string;
  /** The simulator lowers it to run a store of the previous level. Otherwise it is the build's. */
  readonly maxLevel?: FeatureLevel;
  readonly labels: readonly { readonly key: string; readonly value: string }[];
  /** Bytes the store may use, as told to the placement driver; 0 for its share of the disk. */
  readonly capacityBytes: number;
  /** How many stores divide the free space of the file system; by default 1. */
  readonly storesOnDisk?: number;
  /** Differs from start to start: seeds election timeouts. */
  readonly seed: number;
  readonly tickMs: number;
  readonly storeHeartbeatMs: number;
  readonly regionHeartbeatMs: number;
  /** The interval at which resolved timestamps advance; 0 disables them. */
  readonly resolveMs: number;
  /** Bytes of a memtable at which it is frozen and flushed. */
  readonly memtableBytes: number;
  /** The capacity of the `TableCache`. */
  readonly cacheBytes: number;
  readonly collection: CollectionConfig;
  readonly space: SpaceConfig;
  /** The period in which all tables are verified; 0: never. */
  readonly verifyMs: number;
  readonly split: SplitConfig;
  /** `DEFAULT_LOAD` if absent. */
  readonly load?: LoadConfig;
  /** How many region tombstones are kept; 1,024 by default. */
  readonly maxTombstones?: number;
  /**
   * An upload of this size is ingested as tables, a smaller one through the log; 1 MiB by default.
   */
  readonly ingestBytes?: number;
  /** When writes are slowed down and refused. */
  readonly throttle: ThrottleConfig;
  /** Logged bytes that force a flush, so that the log can be truncated. */
  readonly freezeLogBytes: number;
  readonly pessimistic: PessimisticConfig;
  /** Overrides the default work budgets of reads. */
  readonly reads?: ReadConfig;
  /** Without it no region with a replica on this store hibernates. */
  readonly hibernation?: LeasesConfig | undefined;
  /** How many elections and wake-ups without a request may be in progress; 256 by default. */
  readonly maxElections?: number;
  readonly limits: WorkLimits;
  /** The names of the coprocessor plugins that the driver can run. */
  readonly plugins?: readonly string[];
  readonly feed: FeedConfig;
  /** Without it the store does not ask for the access policy. */
  readonly permissions?: PermissionsConfig | undefined;
  readonly maxTs: MaxTsConfig;
  /** The drivers pass it to admission control. */
  readonly admission?: AdmissionConfig;
  readonly region: RegionConfig;
  readonly storage: StorageConfig;
}

export interface AdmissionConfig {
  /** If false, each connection's requests start in order, and none is refused early. */
  readonly ranks: boolean;
  /** The deadline of callers that hide theirs, or 0. */
  readonly assumedDeadlineMs: number;
}

/** Settings of the change feed. */
export interface FeedConfig {
  /** The interval at which the resolved ts of a subscription advances. */
  readonly resolveMs: number;
  /** Memory for the unsent rows and the tracked locks of all subscriptions. */
  readonly quotaBytes: number;
  /** A stream that accepts no message for this long loses its subscriptions. */
  readonly stallMs: number;
}

export interface PermissionsConfig {
  /** False if the driver only logs what it would refuse. */
  readonly enforces: boolean;
  readonly pollMs: number;
  /** A policy is not used longer than this without PD's confirmation. */
  readonly maxAgeMs: number;
}

/** Handling of timestamps ahead of the oracle. */
export interface MaxTsConfig {
  /** Reject the request, also stop the store, or only log it. */
  readonly action: "error" | "panic" | "log";
  /** Milliseconds after which the oracle's time is asked for again. */
  readonly syncMs: number;
  /** A timestamp further ahead than this is logged, and with `panic` stops the store. */
  readonly driftMs: number;
}

/** How pessimistic locks are taken and waited for. */
export interface PessimisticConfig {
  /** Whether the leader keeps them in memory, as long as there is room. */
  readonly inMemory: boolean;
  /** Bytes of such locks of one region and of the store; further ones are written. */
  readonly regionBytes: number;
  readonly storeBytes: number;
  /** Whether those that are written are answered before they are applied. */
  readonly pipelined: boolean;
  /** Longest wait for a lock, and the wait of requests that do not say how long. */
  readonly waitMs: number;
  /** The delay between waking the first waiter and the others. */
  readonly wakeDelayMs: number;
}

export interface ThrottleConfig {
  /** Limits on the bytes of immutable memtables. */
  readonly softFrozenBytes: number;
  readonly hardFrozenBytes: number;
  /** Limits on the overlapping tables in level 0. */
  readonly softTables: number;
  readonly hardTables: number;
  /** Limits on pending compaction bytes. */
  readonly softDebtBytes: number;
  readonly hardDebtBytes: number;
  /** The write rate at a soft limit. */
  readonly bytesPerSecond: number;
  /** Limits on the size of the write queue and on the time in it. */
  readonly lineBytes: number;
  readonly lineMs: number;
  /** Writes are rejected at this memory usage. */
  readonly memoryBytes: number;
  /** Disk space reserved for the log, flushes, compactions and deletes. */
  readonly reserveBytes: number;
}

export interface SpaceConfig {
  /** Milliseconds between checks for space to reclaim; 0: never. */
  readonly checkMs: number;
  /** Flushed entries are kept for followers only within this many bytes of the log's end. */
  readonly logBytes: number;
  /** GC batches are this many times larger when the store is idle, full or behind with GC. */
  readonly gcSpeedup: number;
}

export interface LoadConfig {
  /** A region is split when its reads exceed either rate for `detectMs`. 0 switches a rate off. */
  readonly splitQps: number;
  readonly splitBytesPerSecond: number;
  readonly detectMs: number;
  /** The most that the two sides of a split may differ, as a fraction of all sampled reads. */
  readonly splitBalance: number;
  /**
   * A store is saturated if its thread is busy for this fraction of the time, and its requests are
   * more than `lightWork` a second (`protocol/work.ts`). With fewer, something else keeps it busy.
   */
  readonly saturation: number;
  readonly lightWork: number;
  /** The sampled requests that a saturated store needs for each part of a split. */
  readonly samplesPerPart: number;
  /** The factor by which such a split must promise to raise the capacity, since batches shrink. */
  readonly minGain: number;
  /** A log write that takes longer counts towards the slow score. */
  readonly inspectMs: number;
  /** The most that snapshots and backups read while clients are served; 0 for no limit. */
  readonly bulkBytesPerSecond: number;
}

export interface ReadConfig {
  /** Work after which a request lets others run. */
  readonly sliceWork: number;
  /** Work per step, each for new reads, new writes and suspended writes. */
  readonly stepWork: number;
  /** Work per step for suspended reads. A point read waits this long during a scan. */
  readonly resumeWork: number;
  /** Largest reply. Also bounds the partial replies, and the flushed memtables, that reads hold. */
  readonly replyBytes: number;
  /** Largest reply to a scan without pages that runs alone. Default: `replyBytes`. */
  readonly scanBytes?: number;
}

export interface LeasesConfig {
  /** A region hibernates after this long without requests or log entries. */
  readonly idleMs: number;
  /** Hibernating leaders check their followers at least this often. */
  readonly checkMs: number;
}

/** Only thousands of regions or requests reach the defaults, so the simulator lowers them. */
export interface WorkLimits {
  /** Regions that a periodic pass visits in one tick. */
  readonly maxVisits: number;
  /** How many of the visited leaders may poll their followers, and send a heartbeat to PD. */
  readonly maxPolls: number;
  readonly maxHeartbeats: number;
  /** Leaders that begin to hibernate in one tick. */
  readonly maxSettled: number;
  /** With more unacknowledged withdrawals, a new epoch withdraws all support at once. */
  readonly maxWithdrawals: number;
  /** Pending incremental scans of the change feed. */
  readonly maxFeedScans: number;
  readonly maxReadTasks: number;
  /** Uploads that the store builds, sends or checks at a time. */
  readonly maxIngestions: number;
}
