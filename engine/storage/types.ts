/**
 * The interface of the storage module to its owner, a store or a PD member. It keeps one shared
 * Raft log for all groups, and the applied state in tables, which lets the log be truncated.
 *
 * The entry point is `step(state, input)` in `storage.ts`. All records logged while one write is in
 * flight share the next append and sync, whatever their groups.
 */
import type { Key } from "../base/bytes.ts";
import type { LogIndex, RegionId, StoreId, Term, Ticket } from "../base/ids.ts";
import type { LogEffect } from "../base/log.ts";
import type { Entry, HardState, SnapshotMetadata } from "../raft/types.ts";
import type { DiskFailure, DiskInput, FileName, WriteEffect } from "./disk.ts";
import type { LsmConfig } from "./lsm/config.ts";
import type { ApplyState, Stack, TreeEffect, TreeInput } from "./lsm/types.ts";
import type { TableDamage, TableMeta } from "./table/types.ts";
import type { QuarantineHistory } from "./lsm/manifest/quarantine-history.ts";

/** A change to one Raft group's durable state. Records are logged in the order of the changes. */
export type LogRecord =
  /** Entries replace everything from the first one's index on. */
  | {
      readonly type: "append";
      readonly region: RegionId;
      readonly hardState: HardState | undefined;
      readonly entries: readonly Entry[];
    }
  /**
   * Discards the entries, and any snapshot, up to `index`. A `flushed` apply state must cover them.
   */
  | {
      readonly type: "compact";
      readonly region: RegionId;
      readonly index: LogIndex;
      readonly term: Term;
    }
  /**
   * Starts the log of a new group after `index`. Its data comes from another group, by a split. It
   * has no effect on a group that has begun.
   */
  | {
      readonly type: "begin";
      readonly region: RegionId;
      readonly index: LogIndex;
      readonly term: Term;
    }
  /**
   * A snapshot has replaced log and data of the group. `chunks` are opaque; the files of `tables`
   * are durable, and stay while the record is needed. All or nothing is durable.
   */
  | {
      readonly type: "restore";
      readonly region: RegionId;
      readonly hardState: HardState;
      readonly metadata: SnapshotMetadata;
      readonly chunks: readonly Uint8Array[];
      readonly tables: readonly TableMeta[];
    }
  /** The replica was destroyed. `meta` is its tombstone: what the owner must remember of it. */
  | { readonly type: "destroy"; readonly region: RegionId; readonly meta: Uint8Array };

/** The directory's cluster and store. Written at creation, and checked at every open. */
export interface Identity {
  readonly cluster: bigint;
  /** The store's id, or the placement member's. */
  readonly store: StoreId;
}

/** The contents of a `restore` record. */
export interface Restored {
  readonly metadata: SnapshotMetadata;
  readonly chunks: readonly Uint8Array[];
  readonly tables: readonly TableMeta[];
}

/** The latest state of one group, as recovered from the log. */
export interface RecoveredGroup {
  readonly region: RegionId;
  readonly hardState: HardState;
  /** Index and term of the last entry that is not in `entries` any more. */
  readonly truncated: { readonly index: LogIndex; readonly term: Term };
  /** Contiguous from `truncated.index + 1`. */
  readonly entries: readonly Entry[];
  /** A snapshot newer than the group's apply state. */
  readonly restored: Restored | undefined;
  /** Set if the replica was destroyed, and only hard states of a new replica have followed. */
  readonly tombstone: Uint8Array | undefined;
}

export interface Recovered {
  /** Undefined in an empty directory. */
  readonly identity: Identity | undefined;
  /** All durable tables under an empty memtable. */
  readonly stack: Stack;
  /** What the tables cover of each group, ascending by region. Applying resumes from there. */
  readonly applyStates: readonly ApplyState[];
  /** Replicas whose data may be incomplete, and has not been replaced yet. */
  readonly quarantined: readonly RegionId[];
  readonly history: QuarantineHistory;
  /** Of tables that are missing, have the wrong size, or were unreadable and still are. */
  readonly damage: readonly TableDamage[];
  /** Groups without `restored` first, then those with it in the order of their restores. */
  readonly groups: readonly RecoveredGroup[];
}

export type OpenResult<State> =
  | {
      readonly ok: true;
      readonly state: State;
      readonly recovered: Recovered;
      /**
       * Repairs, which truncate a torn tail, delete leftover files and sync. Perform them before
       * anything else. `opened` is among them, or follows their completion.
       */
      readonly effects: readonly StorageEffect[];
    }
  | {
      readonly ok: false;
      /** `unreadable`: a read has failed, or the format version is unknown. */
      readonly reason: "corrupt" | "unreadable";
      readonly file: FileName;
      readonly offset: number;
      readonly detail: string;
    };

export type StorageInput =
  /** First input in an empty directory. */
  | {
      readonly type: "identify";
      readonly identity: Identity;
      /** 32 random bits, which make the checksums in this directory unpredictable. */
      readonly salt: number;
      readonly ticket: Ticket;
    }
  /**
   * Keeps the records. Answered by `durable` once they are; nothing is written before `turn_ended`.
   */
  | { readonly type: "log"; readonly ticket: Ticket; readonly records: readonly LogRecord[] }
  /**
   * The owner has no more inputs for now. Pending records are written at once, or as soon as the
   * write in flight completes.
   */
  | { readonly type: "turn_ended" }
  | TreeInput
  | DiskInput;

export type StorageEffect =
  | WriteEffect
  /** A warning: `open` has cut off a tail, or a file cannot be removed. */
  | LogEffect
  /**
   * The recovered state is durable. The owner must not act on it earlier: a killed process leaves
   * unsynced bytes, which a power loss could still destroy.
   */
  | { readonly type: "opened" }
  /** All `log` and `identify` inputs up to and including this ticket are durable. */
  | { readonly type: "durable"; readonly ticket: Ticket }
  | TreeEffect
  /** A write has failed fatally, and nothing is written after it. Nothing durable is lost. */
  | { readonly type: "failed"; readonly reason: DiskFailure; readonly file: FileName };

export interface StorageConfig {
  /**
   * Set by `open`, from the disk: a manifest that may be torn is then replaced instead of
   * truncated.
   */
  readonly isEncrypted?: true;
  /** Size in bytes at which a log segment is closed and the next one opened. */
  readonly segmentBytes: number;
  /** A segment is extended with zeros up to the next multiple of this; absent or 0: it is not. */
  readonly preallocateBytes?: number;
  /** Bytes of a table written at a time. */
  readonly sliceBytes: number;
  readonly lsm: LsmConfig;
}

/** One change of the key-value state. `cf` is a column family. */
export type KvOperation =
  | {
      readonly type: "put";
      readonly cf: ColumnFamily;
      readonly key: Key;
      readonly value: Uint8Array;
    }
  | { readonly type: "delete"; readonly cf: ColumnFamily; readonly key: Key }
  /** [start, end); an empty end is no bound. */
  | {
      readonly type: "delete_range";
      readonly cf: ColumnFamily;
      readonly start: Key;
      readonly end: Key;
    };

export type ColumnFamily = "default" | "lock" | "write";

export const COLUMN_FAMILIES: readonly ColumnFamily[] = ["default", "lock", "write"];
