/**
 * What the LSM tree asks for and is told. A job is plain data: all but a flush can be handed to
 * another thread.
 */
import type { Key } from "../../base/bytes.ts";
import type { TableDamage, TableMeta, TableOptions } from "../table/types.ts";
import type { ColumnFamily } from "../types.ts";
import type { DiskFailure, DiskOperation, FileName } from "../disk.ts";
import type { LogIndex, RegionId, Term, Ticket } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Tree } from "../../base/tree.ts";
import type { Arena, Slot } from "./memtable/arena.ts";
import type { Newest } from "./memtable/newest.ts";
import type { BloomFilter } from "./memtable/bloom-filter.ts";
import type { KeyspaceSafePoints } from "../../base/keyspace.ts";
import type { Pin } from "./pin.ts";

type OfFamily<T> = { readonly [F in ColumnFamily]: T };

/** The newest source, or one that was. A value: frozen by keeping it. */
export interface Memtable {
  /** Where its values lie in `arena`. */
  readonly entries: OfFamily<Tree<Slot>>;
  /** Disjoint and not adjacent: the end of each range at its start; an empty end is no bound. */
  readonly rangeTombstones: OfFamily<Tree<Key>>;
  /** About what it occupies in memory. */
  readonly bytes: number;
  /** Whether anything other than single locks was deleted. */
  readonly hasDeletes: boolean;
  readonly arena: Arena;
  /** Asked before `entries` are. */
  readonly bloomFilters: { readonly [F in Exclude<ColumnFamily, "write">]: BloomFilter };
  /** Asked instead of the entries of `write`, where its moment is this memtable's. */
  readonly newest: Newest;
  readonly moment: number;
}

/** A region's applied index at a freeze, made durable by the flush. `meta` is opaque here. */
export interface ApplyState {
  readonly region: RegionId;
  readonly applied: LogIndex;
  readonly appliedTerm: Term;
  readonly meta: Uint8Array;
}

/** A source between the memtable and level 0. */
export type Layer =
  | {
      readonly type: "memtable";
      readonly memtable: Memtable;
      /** Of every group, as of the freeze. */
      readonly applyStates: readonly ApplyState[];
      /** The log batch that must be durable before the apply states may be. */
      readonly sequence: number;
    }
  | {
      readonly type: "ingested";
      readonly tables: readonly TableMeta[];
      readonly applyState: ApplyState;
      readonly sequence: number;
      /** Set if they add to the region's data. Otherwise they are a snapshot, and replace it. */
      readonly staged?: StagedTables | undefined;
    };

/** Names an ingestion: the leader of `term` has given it the number `id`. */
export interface IngestionId {
  readonly region: RegionId;
  readonly term: Term;
  readonly id: number;
}

/** Tables that the manifest keeps for a log entry that may come. Nobody reads them until then. */
export interface StagedTables extends IngestionId {
  readonly tables: readonly TableMeta[];
}

/** For each family its levels: 0 newest first and perhaps overlapping, others ascending. */
export type Levels = OfFamily<readonly (readonly TableMeta[])[]>;

/** What is asked of a level after every edit. The last may have thousands of tables. */
export interface LevelSum {
  /** Of all its tables. */
  readonly bytes: number;
  /** Those of its tables that have range tombstones. */
  readonly withRangeTombstones: readonly TableMeta[];
}

/** The durable tables at one instant. Made by `versionOf` and `withTables`. */
export interface Version {
  readonly levels: Levels;
  /** Of the same levels. */
  readonly sums: OfFamily<readonly LevelSum[]>;
}

/** All sources at one instant: what a view reads. */
export interface Stack {
  readonly memtable: Memtable;
  /** Newest first. */
  readonly layers: readonly Layer[];
  readonly version: Version;
}

export type Job = FlushJob | CompactionJob | ExtractJob | BuildJob;

interface JobCommon {
  /** Numbers of the tables it makes: from here, fewer than `numbers`. */
  readonly firstNumber: number;
  readonly numbers: number;
  readonly options: TableOptions;
  /** Size at which a table is closed and the next one begun, in bytes. */
  readonly tableBytes: number;
  /** Bytes of one slice. */
  readonly sliceBytes: number;
  /** Bytes a second it may write; 0 for no limit. Its driver waits between slices. */
  readonly bytesPerSecond: number;
}

/** Writes a frozen memtable: at most one table a family and `tableBytes`. */
export interface FlushJob extends JobCommon {
  readonly type: "flush";
  readonly memtable: Memtable;
}

/** Merges tables of one family into a run of a lower level. */
export interface CompactionJob extends JobCommon {
  readonly type: "compaction";
  readonly cf: ColumnFamily;
  /** Newest first; the tables of one run are disjoint and ascending. */
  readonly runs: readonly (readonly TableMeta[])[];
  readonly fromLevel: number;
  readonly toLevel: number;
  /**
   * No table below holds any of these keys: tombstones and range tombstones have done their work.
   */
  readonly bottom: boolean;
  /** Ascending: no table reaches over one of these. */
  readonly cuts: readonly Key[];
  /** Ascending: a table that is not small ends at these. */
  readonly borders?: readonly Key[];
  /**
   * Ascending and disjoint: here tables above hide everything, so nothing is read or kept. That is
   * how damage goes whose region has been replaced.
   */
  readonly covered: readonly KeyRange[];
  /** Ascending and disjoint: no replica reads here, so unreadable blocks are left out. */
  readonly quarantinedRanges: readonly KeyRange[];
  readonly filter: CompactionFilter;
  /** Set for a purge (`compaction/purge.ts`), whose `runs` are one table. */
  readonly purge?: Overlaps | undefined;
}

/** A table's level, and the runs that overlap its key range, newest first. */
export interface Overlaps {
  readonly level: number;
  readonly newer: readonly (readonly TableMeta[])[];
  readonly older: readonly (readonly TableMeta[])[];
}

/** What a compaction may leave out besides what is overwritten. */
export type CompactionFilter =
  | { readonly type: "none" }
  /** Versions that nobody who reads at `safePoint` or later can see, as `GarbageFilter` judges. */
  | {
      readonly type: "garbage";
      readonly safePoint: bigint;
      readonly keyspaces?: KeyspaceSafePoints;
    };

/**
 * Copies [start, end) as the tables have it into new ones. A family without `reused` gets at least
 * one, and its tables together range-delete the range.
 */
export interface ExtractJob extends JobCommon {
  readonly type: "extract";
  /** The tables are described but not written (`jobs/unwritten.ts`). */
  readonly isUnwritten?: boolean;
  readonly start: Key;
  readonly end: Key;
  /** For each family its runs, newest first. */
  readonly families: readonly {
    readonly cf: ColumnFamily;
    readonly runs: readonly (readonly TableMeta[])[];
    /**
     * Ascending, and older than all runs. They are checked, and follow the new tables as they are.
     */
    readonly reused?: readonly TableMeta[];
  }[];
}

/** Turns a staging file (`jobs/staging-file.ts`) of `bytes` bytes into tables. */
export interface BuildJob extends JobCommon {
  readonly type: "build";
  readonly file: number;
  readonly bytes: number;
}

export interface JobResult {
  /** Ascending within each family. */
  readonly tables: readonly TableMeta[];
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** Why a job could not be done. The disk's refusals come back as `no_space` or `io_error`. */
export interface JobFailure {
  readonly reason: "no_space" | "io_error" | "missing" | "corrupt";
  readonly file: FileName;
  readonly offset: number;
  readonly detail: string;
  /** Where a table it read is to blame: the keys that cannot be known. */
  readonly damage: TableDamage | undefined;
}

/** What a job generator returns: give it back as `job_done` or `job_failed`. */
export type JobOutcome =
  | { readonly ok: true; readonly result: JobResult }
  | { readonly ok: false; readonly failure: JobFailure };

/** What the owner says of its tree. Part of `StorageInput`. */
export type TreeInput =
  /**
   * The memtable becomes a layer with these apply states: of all groups there are, ascending by
   * region, those of destroyed ones that must be remembered with `applied` 0. An apply state that
   * is not among them is forgotten. Apply states alone are fine where the memtable is empty.
   * `borders` ascend: compactions prefer to end their tables there.
   */
  | {
      readonly type: "freeze";
      readonly applyStates: readonly ApplyState[];
      readonly borders?: readonly Key[];
    }
  /**
   * These tables go on top. Their files are durable, and named by `staged` or by a `restore` record
   * that has been logged. The memtable has just been frozen.
   */
  | {
      readonly type: "ingest";
      readonly tables: readonly TableMeta[];
      readonly applyState: ApplyState;
      readonly staged?: StagedTables | undefined;
    }
  /** Answered by `built`. The ticket is the owner's, and so are the tables. */
  | {
      readonly type: "build";
      readonly ticket: Ticket;
      readonly file: number;
      readonly bytes: number;
    }
  /** Keep these durable files over restarts, until `ingest` or `unstage`. Answered by `staged`. */
  | { readonly type: "stage"; readonly staged: StagedTables }
  /** Delete tables for which `staged` has been reported. */
  | { readonly type: "unstage"; readonly staged: StagedTables }
  /**
   * Make tables of [start, end) (an empty end is no bound) as it is when all that is frozen now has
   * been flushed. Answered by `extracted` or `extract_failed`. The ticket is the owner's.
   */
  | {
      readonly type: "extract";
      readonly ticket: Ticket;
      readonly region: RegionId;
      readonly start: Key;
      readonly end: Key;
      /** If the tables might take more than this, they are not written. */
      readonly roomBytes?: number;
      /** The result may name tables of the tree. They are kept until the release. */
      readonly reuses?: boolean;
    }
  /** The extracted files, or their making, are not needed any more. */
  | { readonly type: "release"; readonly ticket: Ticket }
  /**
   * Perform these on the tables that are being received, in order with the like. Answered by
   * `files_written`, `files_failed` or `files_dropped`. The ticket is the owner's.
   */
  | {
      readonly type: "files";
      readonly ticket: Ticket;
      readonly operations: readonly DiskOperation[];
    }
  /** Tables that were received, perhaps in part, and will not be ingested. */
  | { readonly type: "discard"; readonly numbers: readonly number[] }
  | { readonly type: "job_done"; readonly ticket: Ticket; readonly result: JobResult }
  | { readonly type: "job_failed"; readonly ticket: Ticket; readonly failure: JobFailure }
  /**
   * Remember durably that this replica's data, [start, end), is damaged. Its next `ingest` forgets
   * it. Nobody reads there until then, and compactions leave out what they cannot read.
   */
  | {
      readonly type: "quarantine";
      readonly region: RegionId;
      readonly start: Key;
      readonly end: Key;
    }
  /** What compactions of this family that begin from now on leave out. */
  | { readonly type: "filter"; readonly cf: ColumnFamily; readonly filter: CompactionFilter }
  /** Nobody has written for a while: compactions may do what only readers gain by. */
  | { readonly type: "rest" }
  /** Marks a table with many obsolete entries for a purge. */
  | { readonly type: "purge"; readonly table: TableMeta }
  /** From now on no merge begins whose input is larger: its output might not fit on the disk. */
  | { readonly type: "limit_merges"; readonly bytes: number }
  /** Try again what the disk has refused: there may be room now. */
  | { readonly type: "retry" }
  /** Replaces the snapshots whose files must be kept for readers. */
  | { readonly type: "pin"; readonly pins: readonly Pin[] };

/** What the tree asks of its owner and tells it. Part of `StorageEffect`. */
export type TreeEffect =
  /** Run it; then input `job_done` or `job_failed`. */
  | { readonly type: "job"; readonly ticket: Ticket; readonly job: Job }
  /** These apply states are durable: the log may be compacted up to them. */
  | { readonly type: "flushed"; readonly applyStates: readonly ApplyState[] }
  /**
   * Of overlapping tables the newer comes first. `applyState` says of which index of the region
   * they are.
   */
  | {
      readonly type: "extracted";
      readonly ticket: Ticket;
      readonly applyState: ApplyState;
      readonly tables: readonly TableMeta[];
      /** Set if they were not written. Its inputs are kept until the release. */
      readonly source?: ExtractJob;
    }
  | { readonly type: "extract_failed"; readonly ticket: Ticket; readonly failure: JobFailure }
  /** No tables if the job has failed. */
  | { readonly type: "built"; readonly ticket: Ticket; readonly tables: readonly TableMeta[] }
  | { readonly type: "staged"; readonly staged: StagedTables }
  | { readonly type: "files_written"; readonly ticket: Ticket }
  /** They were not begun when their tables were discarded. */
  | { readonly type: "files_dropped"; readonly ticket: Ticket }
  | {
      readonly type: "files_failed";
      readonly ticket: Ticket;
      readonly reason: DiskFailure;
      readonly file: FileName;
    }
  /** A table's file is about to go: forget it. */
  | { readonly type: "removed"; readonly number: number }
  /**
   * A compaction cannot read what nothing newer hides, and leaves the table alone. Whose data that
   * is has to be replaced: until then the levels above it only grow.
   */
  | { readonly type: "damaged"; readonly damage: TableDamage }
  /**
   * The disk refuses (it is full, perhaps): tables wait until `retry` or the next `freeze`, the log
   * until `retry`. Nothing is lost, and reads go on.
   */
  | { readonly type: "stalled"; readonly reason: JobFailure["reason"]; readonly file: FileName };

/** How the tree is kept. Sizes in bytes. */
export interface LsmConfig {
  readonly table: TableOptions;
  /** Size at which a table is closed and the next one begun. */
  readonly tableBytes: number;
  /** So many tables over one key make level 0 worth compacting. */
  readonly levelZeroTables: number;
  /** Bytes of level 0 that make it worth compacting, and that level 1 should hold at most. */
  readonly levelBytes: number;
  /** How much more the last level holds than those between it and level 0 together. */
  readonly levelGrowth: number;
  /** Compactions at once. */
  readonly compactions: number;
  /** What a compaction may write in a second while there is no debt; 0 for no limit. */
  readonly bytesPerSecond: number;
  /** Each so many bytes of debt let a compaction write as much again. */
  readonly debtBytes: number;
  /** Tables of this level and those below are compressed; 7 for none. */
  readonly compressFrom: number;
  /** Size at which the manifest is written anew, unless so much of it is needed. */
  readonly manifestBytes: number;
}
