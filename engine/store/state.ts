/** The state of one store between steps, by subsystem. */
import type { Ticket } from "../base/ids.ts";
import type { Timestamp } from "../base/timestamp.ts";
import type { Wire } from "../base/wire.ts";
import type { EmptyRanges } from "../mvcc/read/empty-ranges.ts";
import type { Delays } from "../raft/delays.ts";
import type { RejectionLog } from "../raft/rejections.ts";
import type { BulkLimit } from "../region/bulk-limit.ts";
import type { Replicas } from "../region/registry.ts";
import type { StorageState } from "../storage/state.ts";
import type { Waiters } from "../storage/table/waiters.ts";
import type { Identity } from "../storage/types.ts";
import type { GcState } from "./gc/state.ts";
import type { StoreRecovery } from "./recovery/state.ts";
import type { Sizes } from "./split/state.ts";
import type { StoreConfig } from "./types.ts";
import type { SpaceState } from "./space/state.ts";
import type { ReadPool } from "./reads/state.ts";
import type { Drain } from "./drain/state.ts";
import type { Promises } from "../raft/promise.ts";
import type { LeasesState } from "./leases/state.ts";
import type { Imports } from "./import/state.ts";
import type { KeyspaceSafePoints } from "../base/keyspace.ts";
import type { Problems } from "../base/problems.ts";
import type { Load } from "./load/state.ts";
import type { DiskState } from "./disk/state.ts";
import type { FlowState } from "./flow/state.ts";
import type { PdState } from "./pd/state.ts";
import type { Timestamps } from "./timestamps/state.ts";
import type { Resolver } from "./resolved-ts/state.ts";
import type { Locks } from "./locks/state.ts";
import type { Scheduler } from "./scheduler/state.ts";
import type { DeadlockState } from "./deadlock/state.ts";
import type { Feeds } from "./feed/state.ts";
import type { DeferredSwap } from "../region/turn.ts";
import type { VerifierState } from "./verification/state.ts";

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
  readonly timestamps: Timestamps;
  readonly resolver: Resolver;
  readonly locks: Locks;
  readonly scheduler: Scheduler;
  readonly deadlock: DeadlockState;
  /** See `Turn.safePoint`. */
  readonly safePoint: Timestamp | undefined;
  readonly keyspaceSafePoints: KeyspaceSafePoints;
  readonly space: SpaceState;
  readonly gc: GcState;
  readonly sizes: Sizes;
  readonly load: Load;
  readonly bulk: BulkLimit;
  readonly leases: LeasesState;
  readonly promises: Promises;
  readonly delays: Delays;
  /** The readers that wait for the disk. */
  readonly waiters: Waiters;
  readonly readPool: ReadPool;
  readonly emptyRanges: EmptyRanges;
  readonly deferredSwaps: readonly DeferredSwap[];
  readonly imports: Imports;
  readonly feeds: Feeds;
  readonly verifier: VerifierState;
  readonly drain: Drain | undefined;
  readonly recovery: StoreRecovery | undefined;
  readonly problems: Problems;
  readonly rejections: RejectionLog;
  readonly nextTicket: Ticket;
}
