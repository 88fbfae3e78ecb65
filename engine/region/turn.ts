/**
 * A turn is the mutable working copy of a store's state during one step, and does not outlive the
 * step. `Turn` is the part of that copy which the code of replicas may use.
 *
 * Some fields are outputs: replicas append to them, and the store acts on them before the step
 * ends.
 */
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
  /** Whether the store is replaying its log at a start. */
  readonly replaying: boolean;
  /**
   * The cluster's feature level as far as this store knows. Applying an entry must not depend on
   * the level, because replicas learn a new one at different times. Only
   * `store/disk/feature-level.ts` assigns this field.
   */
  readonly level: FeatureLevel;
  /**
   * How long this store's followers refuse votes after hearing from a leader, which leases rely on.
   * Only `store/leases/promises.ts` assigns this field.
   */
  readonly promises: Promises;
  readonly store: StoreId;
  readonly regionConfig: RegionConfig;
  /**
   * The store's GC safe point, below which reads are rejected. It is at or above every safe point
   * at which local data was collected, and undefined while unknown, as after a restart. Only
   * `safe-point.ts` assigns this field.
   */
  readonly safePoint: Timestamp | undefined;
  /**
   * The safe points of the keyspaces that have their own. Each applies to its keyspace in place of
   * `safePoint`, but only once `safePoint` is known.
   */
  readonly keyspaceSafePoints: KeyspaceSafePoints;
  /** The store's random seed, which is mixed into the seed of each Raft group. */
  readonly seed: number;
  readonly wire: Wire;
  /** Output: the effects, which the driver performs in this order after the step. */
  readonly effects: { readonly length: number; push(effect: RegionEffect): unknown };
  /**
   * Output: the records that go to the shared log, in this order and as one batch. Only
   * `records.ts` adds to them.
   */
  readonly records: readonly LogRecord[];
  /** Output: the Raft writes that are complete once the batch of `records` is durable. */
  readonly persisting: Persisting[];
  /** The applied data of all regions. `tree.ingest` replaces this object. */
  data: Omit<Workspace, "get" | "snapshot">;
  /**
   * The key ranges that scans skip because they hold no value. Code that changes `data` must update
   * these ranges too, or scans would miss the new keys.
   */
  emptyRanges: EmptyRanges;
  /**
   * The compare-and-swaps that wait until their keys are readable, in the order of their log
   * entries (`deferred-swaps.ts`).
   */
  deferredSwaps: readonly DeferredSwap[];
  /**
   * If true, a compare-and-swap whose key is unreadable is deferred, and its replica goes on
   * applying entries. If false, the replica stops at that entry.
   */
  defersSwaps: boolean;
  /** The state of the table cache and the disk. To read the tables' data, call `tryRead`. */
  readonly tables: Pick<TableCache, "usedBytes"> & {
    readonly disk: Pick<DiskReader, "free" | "capacity" | "xxh32" | "isDenied">;
  };
  /** Starts a read of the replica's applied data. The reply may come in a later step. */
  readonly startRead: (replica: Replica, ticket: Ticket, call: RawRead | MvccRead) => void;
  /**
   * Gives `successor`, a new version of a region, the lowest safe ts of the replicas that held its
   * keys until now.
   */
  readonly inheritSafeTs: (successor: Replica, from: readonly Replica[]) => void;
  readonly tree: TreePort;
  readonly replicas: Registry;
  /** Output: the changes of replicas to which other subsystems of the store react. */
  readonly events: RegionEvent[];
  /** The rate limit that snapshots and backups share while the store serves clients. */
  bulk: BulkLimit;
  /** What currently keeps the store from making progress. Add to it with `noteProblem`. */
  problems: Problems;
  /** The counts that limit how many refused votes and rejected Raft messages the store logs. */
  rejections: RejectionLog;
  /** Output: set to true to have the memtable frozen and flushed. */
  wantsFreeze: boolean;
  /** Output: the corruption that reads have found. The store quarantines the affected replicas. */
  readonly damage: TableDamage[];
  /**
   * Output: the transactional writes that can now be evaluated, because their replica's data is up
   * to date.
   */
  readonly readyWrites: Ticket[];
  /** Output: the results of the transactional writes that were applied or have failed. */
  readonly applyResults: ApplyResult[];
}

/** A committed compare-and-swap that waits until its key is readable or overwritten. */
export interface DeferredSwap {
  readonly swap: Extract<RawCommand, { readonly type: "compare_and_swap" }>;
  readonly nowSeconds: number;
  /** Set if the swap can never be applied, so that its replica needs a snapshot. */
  readonly isLost?: true;
}

/**
 * Makes read-only fields of `Turn` assignable. For each such field, only one file uses this type.
 */
export type Owns<Field extends keyof Turn> = { -readonly [F in Field]: Turn[F] };

/** A transactional write was applied, or has failed with `error`. */
export interface ApplyResult {
  readonly ticket: Ticket;
  readonly error: RegionError | undefined;
}

/** The operations of the LSM tree that replicas need for snapshots, ingestion and quarantine. */
export interface TreePort {
  /**
   * Announces the tables of a snapshot that is being received. Until they are ingested or
   * discarded, the tree divides its own tables at the region's borders
   * (`lsm/compaction/excise.ts`).
   */
  expect(tables: readonly TableMeta[], region: Region): void;
  /**
   * Whether the tree is still dividing its own tables for the expected snapshot with these tables.
   */
  isDividing(tables: readonly TableMeta[]): boolean;
  /** Whether the region has damage that no request has met yet (`store/disk/latent-damage.ts`). */
  hasLatentDamage(region: Region): boolean;
  noteLatentDamage(damage: TableDamage): void;
  /** Reserves a file number for a table that will be received. */
  reserve(): number;
  /**
   * Queues disk operations on the tables that `region` is receiving. The store later calls
   * `onFilesWritten` or `onFilesFailed` with the returned ticket.
   */
  files(region: RegionId, operations: readonly DiskOperation[]): Ticket;
  /** Deletes received tables that will not be ingested. */
  discard(numbers: readonly number[]): void;
  /**
   * Adds tables to the tree as newer than everything applied so far. The turn's `records` are
   * logged first, and must include the record that names these tables. The call replaces
   * `turn.data`, so the caller must not keep a reference to the old one.
   */
  ingest(tables: readonly TableMeta[], applyState: ApplyState, staged?: StagedTables): void;
  /** Returns the durable tables that wait for the log entry of this ingestion, if there are any. */
  staged(ingestion: IngestionId): StagedTables | undefined;
  /**
   * Has the next flush record that the region's data may be incomplete. That record stays until the
   * replica has ingested a snapshot.
   */
  quarantine(region: Region): void;
  /**
   * Tells the tree that the tables which it made for a snapshot under `ticket` are no longer
   * needed.
   */
  release(ticket: Ticket): void;
}

/**
 * A write of a Raft peer that waits to become durable. The record names the peer, because a later
 * replica of the same region reuses the ticket numbers.
 */
export interface Persisting {
  readonly region: RegionId;
  readonly peer: PeerId;
  readonly ticket: Ticket;
}

/**
 * Keeps the problem for the store's heartbeat, and logs it unless it is still within its grace
 * period or was logged recently.
 */
export function noteProblem(turn: Turn, problem: Problem): void {
  turn.problems = withProblem(turn.problems, problem, turn);
}

export function reply(turn: Turn, ticket: Ticket, answer: TikvReply): void {
  turn.effects.push({ type: "reply", ticket, reply: answer });
}
