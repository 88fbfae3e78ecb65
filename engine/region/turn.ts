/** The fields of a step's context that replicas use. It does not outlive the step. */
import type { PeerId, RegionId, StoreId, Ticket } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import type { Timestamp } from "../base/timestamp.ts";
import type { Wire } from "../base/wire.ts";
import type { Region } from "../protocol/gen/metapb.ts";
import type { TikvReply } from "../protocol/services.ts";
import type { Promises } from "../raft/promise.ts";
import type { RejectionLog } from "../raft/rejections.ts";
import type { DiskOperation, DiskReader } from "../storage/disk.ts";
import type { ApplyState, IngestionId, StagedTables } from "../storage/lsm/types.ts";
import type { Workspace } from "../storage/lsm/workspace.ts";
import type { TableCache } from "../storage/table/cache.ts";
import type { TableDamage, TableMeta } from "../storage/table/types.ts";
import type { LogRecord } from "../storage/types.ts";
import type { Error as RegionError } from "../protocol/gen/errorpb.ts";
import type { BulkLimit } from "./bulk-limit.ts";
import type { Replica } from "./replica.ts";
import type { Registry } from "./registry.ts";
import type { RegionConfig, RegionEffect } from "./types.ts";
import type { FeatureLevel } from "../base/features.ts";
import type { MvccRead } from "../mvcc/calls.ts";
import type { RawRead } from "../raw/request.ts";
import type { KeyspaceSafePoints } from "../base/keyspace.ts";
import { type Problem, type Problems, withProblem } from "../base/problems.ts";
import type { EmptyRanges } from "../mvcc/read/empty-ranges.ts";
import type { RegionEvent } from "./events.ts";
import type { RawCommand } from "../raw/command.ts";

export interface Turn {
  readonly now: Now;
  /** True during log replay at startup. */
  readonly replaying: boolean;
  /**
   * The cluster's feature level as far as this store knows. Apply must not depend on it. Only
   * `store/disk/feature-level.ts` changes it.
   */
  readonly level: FeatureLevel;
  /** Only `store/leases/promises.ts` changes it. */
  readonly promises: Promises;
  readonly store: StoreId;
  readonly regionConfig: RegionConfig;
  /**
   * At or above every safe point at which local data was collected. Reads below it are rejected.
   * Undefined while unknown, as after a restart. Only `safe-point.ts` changes it.
   */
  readonly safePoint: Timestamp | undefined;
  /** They replace `safePoint` for their keyspaces, once that is known. */
  readonly keyspaceSafePoints: KeyspaceSafePoints;
  /** Mixed into the seed of each Raft group. */
  readonly seed: number;
  readonly wire: Wire;
  /** Out: performed in this order at the end of the step. */
  readonly effects: { readonly length: number; push(effect: RegionEffect): unknown };
  /** Out: goes to the shared log, in this order, as one batch. Only `records.ts` changes it. */
  readonly records: readonly LogRecord[];
  /** Out: which Raft tickets `records` make durable. */
  readonly persisting: Persisting[];
  /** The applied data. Ingestion replaces it. */
  data: Omit<Workspace, "get" | "snapshot">;
  /** They must follow each change of `data`. */
  emptyRanges: EmptyRanges;
  /** In the order of their entries (`deferred-swaps.ts`). */
  deferredSwaps: readonly DeferredSwap[];
  /** A swap whose key is unreadable is deferred, instead of stopping its replica. */
  defersSwaps: boolean;
  /** Read them with `tryRead`. */
  readonly tables: Pick<TableCache, "usedBytes"> & {
    readonly disk: Pick<DiskReader, "free" | "capacity" | "xxh32" | "isDenied">;
  };
  /** Starts a read of what the replica has applied. It may be answered in a later step. */
  readonly startRead: (replica: Replica, ticket: Ticket, call: RawRead | MvccRead) => void;
  /** Gives a new region version the least safe ts of the replicas that held its keys until now. */
  readonly inheritSafeTs: (successor: Replica, from: readonly Replica[]) => void;
  readonly tree: TreePort;
  readonly replicas: Registry;
  /** Out: for the subsystems of the store. */
  readonly events: RegionEvent[];
  bulk: BulkLimit;
  problems: Problems;
  rejections: RejectionLog;
  /** Out: requests a flush. */
  wantsFreeze: boolean;
  /** Out: corruption found by reads. The affected replicas are quarantined. */
  readonly damage: TableDamage[];
  /** Out: transactional writes whose data is up to date, ready to be evaluated. */
  readonly readyWrites: Ticket[];
  /** Out: the results of transactional writes. */
  readonly applyResults: ApplyResult[];
}

export interface DeferredSwap {
  readonly swap: Extract<RawCommand, { readonly type: "compare_and_swap" }>;
  readonly nowSeconds: number;
  /** It can never be applied, so its replica needs a snapshot. */
  readonly isLost?: true;
}

/** The right to assign fields that are read-only in `Turn`. One file owns each field. */
export type Owns<Field extends keyof Turn> = { -readonly [F in Field]: Turn[F] };

/** A transactional write was applied, or has failed with `error`. */
export interface ApplyResult {
  readonly ticket: Ticket;
  readonly error: RegionError | undefined;
}

/** Storage operations for snapshots and quarantine. */
export interface TreePort {
  /** Prepares the tree for these tables of a snapshot, until they are ingested or discarded. */
  expect(tables: readonly TableMeta[], region: Region): void;
  /** Whether that preparation is still under way. */
  isDividing(tables: readonly TableMeta[]): boolean;
  /** See `store/disk/latent-damage.ts`. */
  hasLatentDamage(region: Region): boolean;
  noteLatentDamage(damage: TableDamage): void;
  /** A number for a table that will be received. */
  reserve(): number;
  /**
   * Performs these on received tables, for `region`; `onFilesWritten` or `onFilesFailed` follows.
   */
  files(region: RegionId, operations: readonly DiskOperation[]): Ticket;
  /** Received tables that are not wanted any more. */
  discard(numbers: readonly number[]): void;
  /**
   * Puts these tables on top of everything applied so far. `records` up to now are logged first,
   * the one that names the tables among them, and `data` is another one afterwards.
   */
  ingest(tables: readonly TableMeta[], applyState: ApplyState, staged?: StagedTables): void;
  /** The durable tables that wait for this ingestion. */
  staged(ingestion: IngestionId): StagedTables | undefined;
  /** The next flush records that the region's data may be incomplete, until it has a snapshot. */
  quarantine(region: Region): void;
  /** Tables that were made for followers are not needed any more. */
  release(ticket: Ticket): void;
}

/** Includes the peer, because a later replica of the region reuses ticket numbers. */
export interface Persisting {
  readonly region: RegionId;
  readonly peer: PeerId;
  readonly ticket: Ticket;
}

/** Logs the problem if that is due, and keeps it for the store's heartbeat. */
export function noteProblem(turn: Turn, problem: Problem): void {
  turn.problems = withProblem(turn.problems, problem, turn);
}

export function reply(turn: Turn, ticket: Ticket, answer: TikvReply): void {
  turn.effects.push({ type: "reply", ticket, reply: answer });
}
