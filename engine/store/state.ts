/**
 * The state of one store, between steps.
 */
import type { LogIndex, RegionId, Term, Ticket } from "../base/ids.ts";
import type { Queue } from "../base/queue.ts";
import type { Timestamp } from "../base/timestamp.ts";
import type { Wire } from "../base/wire.ts";
import type { Key } from "../base/bytes.ts";
import type { MvccWrite } from "../mvcc/calls.ts";
import type { Region } from "../protocol/gen/metapb.ts";
import type { RawProposal } from "../region/propose.ts";
import type { Replicas } from "../region/registry.ts";
import type { Persisting } from "../region/turn.ts";
import type { StorageState } from "../storage/state.ts";
import type { Identity, StorageEffect } from "../storage/types.ts";
import type { GcState } from "./gc/state.ts";
import type { StoreRecovery } from "./recovery/state.ts";
import type { Transactions } from "./scheduler/state.ts";
import type { Sizes } from "./sizes.ts";
import type { Bucket } from "./throttle.ts";
import type { StoreConfig, StoreDiskFailure } from "./types.ts";
import type { StaleCheck } from "./stale-replicas.ts";
import type { PeerCheck, TombstoneCheck } from "./tombstones.ts";
import type { SpaceState } from "./space/state.ts";
import type { ReadPool } from "./reads/state.ts";
import type { Drain } from "./drain.ts";
import type { HibernationState } from "./hibernation/state.ts";
import type { Tree } from "../base/tree.ts";
import type { Load } from "./load/state.ts";
import type { Imports } from "./import/state.ts";
import type { KeyspaceSafePoints } from "../base/keyspace.ts";
import type { Problems } from "../base/problems.ts";
import type { CatalogMark } from "../protocol/gen/recoverypb.ts";

export interface StoreState {
  readonly config: StoreConfig;
  /** Scratch space for encoding; holds nothing from one call to the next. */
  readonly wire: Wire;
  /** Undefined until the store has joined a cluster for the first time. */
  readonly identity: Identity | undefined;
  readonly storage: StorageState;
  readonly replicas: Replicas;
  readonly disk: DiskState;
  readonly flow: FlowState;
  readonly pd: PdState;
  readonly transactions: Transactions;
  /** See `Turn.safePoint`. */
  readonly safePoint: Timestamp | undefined;
  readonly keyspaceSafePoints: KeyspaceSafePoints;
  readonly space: SpaceState;
  readonly gc: GcState;
  readonly sizes: Sizes;
  readonly load: Load;
  readonly hibernation: HibernationState;
  readonly readPool: ReadPool;
  readonly imports: Imports;
  readonly problems: Problems;
  readonly nextTicket: Ticket;
  /** Wall clock at the start, in seconds of the Unix epoch. */
  readonly startedSeconds: number;
}

/** Disk writes in flight and the health of the disk. Times are monotonic. */
export interface DiskState {
  /** True once the recovered state is durable. Until then the store only rejects requests. */
  readonly opened: boolean;
  /** Set by a fatal write error. From then on the store only rejects requests. */
  readonly failure: StoreDiskFailure | undefined;
  /** Storage events that have not been handled yet. */
  readonly events: readonly StorageEffect[];
  /** Log batches that are not durable yet, oldest first. */
  readonly unsynced: readonly UnsyncedBatch[];
  /** Writes of snapshot tables in flight. */
  readonly fileWrites: readonly FileWrite[];
  /** Bytes logged since the memtable was last frozen. */
  readonly loggedBytes: number;
  /** Free space at the last tick. */
  readonly freeBytes: number;
  /** When failed writes are retried, and when their failure was last logged. */
  readonly retryAt: number;
  readonly warnedAt: number;
  readonly idle: IdleState;
}

/** Write flow control. */
export interface FlowState {
  /** Throttled writes, oldest first. */
  readonly queue: Queue<QueuedWrite>;
  readonly queuedBytes: number;
  readonly bucket: Bucket;
  /** Memory used by all Raft logs at the last tick. */
  readonly raftBytes: number;
}

/** The store as a client of the placement driver (PD). */
export interface PdState {
  readonly registration: Registration;
  /** Calls in flight. */
  readonly calls: PdCalls;
  /** Monotonic time of the last store heartbeat. */
  readonly heartbeatAt: number;
  /** Set once the store has been asked to stop. */
  readonly drain: Drain | undefined;
  readonly recovery: StoreRecovery | undefined;
  readonly marks: Marks;
}

/** PD's marks (`directory-marks.ts`). */
export interface Marks {
  readonly last: CatalogMark | undefined;
  /** False if `last` was read from the disk. */
  readonly isReceived: boolean;
  /** The window end of the last durable mark. */
  readonly durable: number;
  readonly writing: { readonly ticket: Ticket; readonly windowEnd: number } | undefined;
}

export const NO_MARKS: Marks = {
  last: undefined,
  isReceived: false,
  durable: 0,
  writing: undefined,
};

export interface UnsyncedBatch {
  readonly ticket: Ticket;
  readonly persisting: readonly Persisting[];
}

/** A write of a snapshot's tables. */
export interface FileWrite {
  readonly ticket: Ticket;
  readonly region: RegionId;
}

/** A write that flow control applies to. Commits and rollbacks are exempt. */
export type IncomingWrite =
  /** It has passed all checks. */
  | { readonly type: "raw"; readonly region: RegionId; readonly proposal: RawProposal }
  | {
      readonly type: "transactional";
      readonly ticket: Ticket;
      readonly call: Extract<
        MvccWrite,
        { readonly method: "KvPrewrite" | "KvPessimisticLock" | "KvFlush" | "KvImport" }
      >;
    };

export interface QueuedWrite {
  readonly write: IncomingWrite;
  readonly bytes: number;
  /** Monotonic time at which it came. */
  readonly since: number;
  readonly deadlineAt: number;
}

/** The stage of registration with PD. */
export type Registration =
  /** Gets the cluster id, and compares it with the stored one. */
  | { readonly type: "find_cluster" }
  /** PD has another cluster id. If it is empty, the store waits for `recover-pd`. */
  | { readonly type: "other_cluster"; readonly cluster: bigint; readonly isLogged: boolean }
  | { readonly type: "get_store_id"; readonly cluster: bigint }
  /** Waits for the identity to be durable. */
  | { readonly type: "identify"; readonly ticket: Ticket }
  | { readonly type: "check_bootstrap"; readonly hasWarned?: boolean }
  /** Collects ids for the first region and its peer. */
  | { readonly type: "get_first_ids" }
  /** Waits for the first region to be durable here. */
  | { readonly type: "prepare"; readonly region: Region; readonly ticket: Ticket }
  | { readonly type: "bootstrap"; readonly region: Region }
  /** The cluster was bootstrapped before: by this store's region, or by another's? */
  | { readonly type: "compare"; readonly region: Region }
  | { readonly type: "put_store" }
  | { readonly type: "joined" };

export interface PdCalls {
  /** By `idKey` of the ticket. */
  readonly byTicket: Tree<PendingPdCall>;
  /** The number of calls for each purpose, region and term. */
  readonly counts: Tree<number>;
}

export interface PendingPdCall {
  readonly ticket: Ticket;
  /** Monotonic time. */
  readonly at: number;
  readonly purpose: Purpose;
}

/** Why PD was called. */
export type Purpose =
  | StaleCheck
  | TombstoneCheck
  | PeerCheck
  | { readonly type: "registration" }
  | { readonly type: "store_heartbeat" }
  | { readonly type: "safe_points" }
  | { readonly type: "recovery" }
  | { readonly type: "region_heartbeat"; readonly region: RegionId }
  /** Syncs `max_ts` for a new leader. */
  | {
      readonly type: "max_timestamp";
      readonly region: RegionId;
      readonly term: Term;
      readonly mergedAt: LogIndex;
    }
  /** Gets the timestamp that the resolver advances to. */
  | { readonly type: "resolved_timestamp" }
  /** Reports the minimum resolved timestamp. */
  | { readonly type: "resolved_report" }
  /** Samples the oracle, to check clients' timestamps. */
  | { readonly type: "oracle" }
  /** Who leads the first region? */
  | { readonly type: "detector" }
  /** Is this silent replica still a member? */
  | { readonly type: "check_membership"; readonly region: RegionId }
  | {
      readonly type: "split";
      readonly region: RegionId;
      /** Of the client's call; undefined where the region has grown too large. */
      readonly ticket: Ticket | undefined;
      readonly keys: readonly Key[];
      readonly version: number;
      readonly confVer: number;
    };

export const isJoined = (state: StoreState): boolean => state.pd.registration.type === "joined";

/** Tracks how long nothing has been logged. */
export interface IdleState {
  /** Bytes that had been logged since the last freeze. */
  readonly loggedBytes: number;
  /** On the monotonic clock. */
  readonly since: number;
  /** True once storage has been notified. */
  readonly notified: boolean;
}
