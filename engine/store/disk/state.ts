/** The state of the disk as a store sees it. */
import type { RegionId, Ticket } from "../../base/ids.ts";
import type { Persisting } from "../../region/turn.ts";
import type { StorageEffect } from "../../storage/types.ts";
import type { StoreDiskFailure } from "../types.ts";
import type { TableDamage } from "../../storage/table/types.ts";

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
  /** When failed reads of tables are next repeated, and those that this round has yet to repeat. */
  readonly rereadAt: number;
  readonly toReread: readonly TableDamage[];
  /** The pause after a round. It grows while the disk is slow to fail. */
  readonly rereadMs: number;
  /** When the last round began, until the first tick after its end. */
  readonly rereadSince: number | undefined;
}

export interface UnsyncedBatch {
  readonly ticket: Ticket;
  readonly persisting: readonly Persisting[];
}

/** A write of a snapshot's tables. */
export interface FileWrite {
  readonly ticket: Ticket;
  readonly region: RegionId;
}

/** Tracks how long nothing has been logged. */
export interface IdleState {
  /** Bytes that had been logged since the last freeze. */
  readonly loggedBytes: number;
  /** This time is on the monotonic clock. */
  readonly since: number;
  /** True once storage has been notified. */
  readonly notified: boolean;
}
