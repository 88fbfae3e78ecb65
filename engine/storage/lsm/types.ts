/**
 * The types of the LSM tree: its sources, jobs, inputs and effects. A job is plain data,
 * and all but a flush can be sent to another thread.
 */
import type { Key } from "../../base/bytes.ts";
import type { TableDamage, TableMeta, TableOptions } from "../table/types.ts";
import type { ColumnFamily } from "../types.ts";
import type { DiskFailure, DiskOperation, FileName } from "../disk.ts";
import type { LogIndex, RegionId, Term, Ticket } from "../../base/ids.ts";
import type { IdMap } from "../../base/id-map.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Tree } from "../../base/tree.ts";
import type { Arena, Slot } from "./memtable/arena.ts";
import type { NewestIndex } from "./memtable/newest-index.ts";
import type { BloomFilter } from "./memtable/bloom-filter.ts";
import type { KeyspaceSafePoints } from "../../base/keyspace.ts";
import type { Pin } from "./pin.ts";
import type { RestoredCounts, RestoreRules } from "./restore-rules.ts";
import type { StoredBytes, UncompressedBytes } from "../../base/sizes.ts";
import type { Verification } from "./manifest/verification.ts";

type OfFamily<T> = { readonly [F in ColumnFamily]: T };

/**
 * The active memtable, or an immutable one. It is a persistent value, so freezing copies nothing.
 */
export interface Memtable {
  /** For each key, the slot of its value in `arena`. */
  readonly entries: OfFamily<Tree<Slot>>;
  /** Maps start to end. Ranges are disjoint and not adjacent; an empty end is no bound. */
  readonly rangeTombstones: OfFamily<Tree<Key>>;
  /** Approximate memory. */
  readonly bytes: number;
  /** Whether anything other than locks was deleted. */
  readonly hasDeletes: boolean;
  readonly arena: Arena;
  /** Checked before `entries` are searched. */
  readonly bloomFilters: { readonly [F in Exclude<ColumnFamily, "write">]: BloomFilter };
  /** The hash index of `write`. Valid only while its `generation` equals this memtable's. */
  readonly newest: NewestIndex;
  readonly generation: number;
}

/** A region's applied index at a freeze, made durable by the flush. `meta` is opaque here. */
export interface ApplyState {
  readonly region: RegionId;
  readonly applied: LogIndex;
  readonly appliedTerm: Term;
  readonly meta: Uint8Array;
}

/** A source between the memtable and level 0: an immutable memtable, or ingested tables. */
export type Layer =
  | {
      readonly type: "memtable";
      readonly memtable: Memtable;
      /** `applyStates`, `removed` and `deferred` come from the `freeze` input. */
      readonly applyStates: readonly ApplyState[];
      readonly removed?: readonly RegionId[] | undefined;
      readonly deferred?: readonly Uint8Array[] | undefined;
      /** The replicas that the layer's edit quarantines. */
      readonly quarantined?: readonly RegionId[];
      /** The log batch that must be durable before the apply states are written to the manifest. */
      readonly sequence: number;
    }
  | {
      readonly type: "ingested";
      readonly tables: readonly TableMeta[];
      readonly applyState: ApplyState;
      readonly sequence: number;
      /**
       * Set if the tables add to the region's data. Otherwise they are a snapshot, and replace the
       * data.
       */
      readonly staged?: StagedTables | undefined;
      /** The range of a snapshot that was expected, to be excised. */
      readonly replaces?: KeyRange | undefined;
    };

/** Identifies an ingestion: the leader of `term` has assigned it `id`. */
export interface IngestionId {
  readonly region: RegionId;
  readonly term: Term;
  readonly id: number;
}

/** Tables that the manifest keeps for a log entry that may ingest them. Reads do not see them. */
export interface StagedTables extends IngestionId {
  readonly tables: readonly TableMeta[];
}

/** For each family its levels: 0 newest first and perhaps overlapping, others ascending. */
export type Levels = OfFamily<readonly (readonly TableMeta[])[]>;

/** Totals and indexes of a level. Each edit updates them, so that nothing walks all its tables. */
export interface LevelSum {
  /** The total size of the level's tables. */
  readonly bytes: StoredBytes;
  /** The total size of the level's tables without compression. */
  readonly dataBytes: UncompressedBytes;
  /** The level's tables that have range tombstones. */
  readonly withRangeTombstones: readonly TableMeta[];
  readonly byNumber: IdMap<TableMeta>;
  /** In levels 1 to 5: the tables that overlap nothing in the next level, ascending. */
  readonly movable: readonly TableMeta[];
  /** From level 1 on: the tables that a codec may shrink, ascending. */
  readonly compressible: readonly TableMeta[];
}

/** The durable tables at one instant. Made by `versionOf` and `withTables`. */
export interface Version {
  readonly levels: Levels;
  /** The totals of each level. */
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

export interface JobCommon {
  /** The job's tables get numbers in [firstNumber, firstNumber + numbers). */
  readonly firstNumber: number;
  readonly numbers: number;
  readonly options: TableOptions;
  /** Size at which a table is closed and the next one begun, in bytes. */
  readonly tableBytes: number;
  /** Bytes of one slice. */
  readonly sliceBytes: number;
  /** Write rate limit; 0 for none. The driver enforces it by pausing between slices. */
  readonly bytesPerSecond: number;
  /** Whether the job's tables get a summary. */
  readonly summarizes?: boolean;
  /** Ascending region boundaries. An output table ends at one unless it is still small. */
  readonly boundaries?: readonly Key[];
  /** Ascending keys that no output table may cross, with its range tombstones (`excise.ts`). */
  readonly exactCuts?: readonly Key[];
}

/** Flushes an immutable memtable: at most one table per family, plus one per `tableBytes`. */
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
  /** No lower table overlaps the input, so tombstones and range tombstones are dropped. */
  readonly bottom: boolean;
  /** Ascending keys at which output tables end. */
  readonly cuts: readonly Key[];
  /**
   * Ascending, disjoint ranges under newer range tombstones, which are neither read nor kept. This
   * removes the corrupt blocks of a region that a snapshot has replaced.
   */
  readonly covered: readonly KeyRange[];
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

/** What a compaction may drop besides overwritten entries. */
export type CompactionFilter =
  | { readonly type: "none" }
  /** MVCC versions that no read at or after `safePoint` can see, as `GarbageFilter` decides. */
  | {
      readonly type: "garbage";
      readonly safePoint: bigint;
      readonly keyspaces?: KeyspaceSafePoints;
    };

/**
 * Makes the tables of a snapshot of [start, end). A family without `older` gets at least one table,
 * all are new, and their range tombstones together cover the range. Other families have none.
 */
export interface ExtractJob extends JobCommon {
  readonly type: "extract";
  /** The tables are described but not written (`jobs/unwritten.ts`). */
  readonly isUnwritten?: boolean;
  readonly start: Key;
  readonly end: Key;
  readonly families: readonly {
    readonly cf: ColumnFamily;
    /** The runs that are merged, newest first. */
    readonly runs: readonly (readonly TableMeta[])[];
    /** The runs below those, which stay apart. Their tables are kept where that is possible. */
    readonly older?: readonly (readonly TableMeta[])[];
  }[];
}

/** Turns a staging file (`jobs/staging-file.ts`) of `bytes` bytes into tables. */
export interface BuildJob extends JobCommon {
  readonly type: "build";
  readonly file: number;
  readonly bytes: number;
  /** Set if the staging file holds data files of a backup. The owner's code then runs the job. */
  readonly restore?: RestoreRules;
}

export interface JobResult {
  /** Ascending within each run. They may include tables of the input. */
  readonly tables: readonly TableMeta[];
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly restored?: RestoredCounts;
}

/** Why a job has failed. */
export interface JobFailure {
  readonly reason: DiskFailure | "corrupt";
  readonly file: FileName;
  readonly offset: number;
  readonly detail: string;
  /** Set if an input table is corrupt or unreadable. */
  readonly damage: TableDamage | undefined;
}

/** The result of a job generator. The driver reports it as `job_done` or `job_failed`. */
export type JobOutcome =
  | { readonly ok: true; readonly result: JobResult }
  | { readonly ok: false; readonly failure: JobFailure };

/** The inputs of the LSM tree. Part of `StorageInput`. */
export type TreeInput =
  /**
   * Makes the memtable immutable, as a layer with these apply states. They list every region in
   * ascending order, with `applied` 0 for a destroyed one that must be remembered. The manifest
   * forgets a region that is not listed. The memtable may be empty. `boundaries` are the ascending
   * region boundaries, at which compactions prefer to end their tables.
   */
  | {
      readonly type: "freeze";
      readonly applyStates: readonly ApplyState[];
      /**
       * If this list is given, the manifest forgets only its regions, and keeps those that
       * `applyStates` omits.
       */
      readonly removed?: readonly RegionId[];
      readonly boundaries?: readonly Key[];
      /** Opaque writes that the apply states count, and the data still lacks. */
      readonly deferred?: readonly Uint8Array[];
    }
  /**
   * Adds these tables as the newest layer. Their files are durable, and are listed in `staged` or
   * in a logged `restore` record. The memtable must have just been frozen.
   */
  | {
      readonly type: "ingest";
      readonly tables: readonly TableMeta[];
      readonly applyState: ApplyState;
      readonly staged?: StagedTables | undefined;
    }
  /** Answered by `built`. The owner chooses the ticket, and owns the resulting tables. */
  | {
      readonly type: "build";
      readonly ticket: Ticket;
      readonly file: number;
      readonly bytes: number;
      readonly restore?: RestoreRules;
    }
  /** Keep these durable files over restarts, until `ingest` or `unstage`. Answered by `staged`. */
  | { readonly type: "stage"; readonly staged: StagedTables }
  /** Delete tables for which `staged` has been reported. */
  | { readonly type: "unstage"; readonly staged: StagedTables }
  /**
   * Copies [start, end) (an empty end is no bound) into tables, once all current layers have been
   * flushed. Answered by `extracted` or `extract_failed`. The owner chooses the ticket.
   */
  | {
      readonly type: "extract";
      readonly ticket: Ticket;
      readonly region: RegionId;
      readonly start: Key;
      readonly end: Key;
      /** If the tables might take more than this, they are not written. */
      readonly roomBytes?: number;
      /** So many runs may stay apart. Tables of the tree that the result names are kept. */
      readonly olderRuns?: number;
    }
  /**
   * A snapshot of `range` is on its way, whose first table has this number. It ends with `ingest`
   * or `discard`.
   */
  | { readonly type: "expect"; readonly number: number; readonly range: KeyRange }
  /** The owner no longer needs the extraction or its files. */
  | { readonly type: "release"; readonly ticket: Ticket }
  /**
   * Writes to tables that are being received. Requests run in order. Answered by `files_written`,
   * `files_failed` or `files_dropped`. The owner chooses the ticket.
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
  /** Records durably that this replica's data may be incomplete, until it ingests a snapshot. */
  | { readonly type: "quarantine"; readonly region: RegionId }
  /** Records the same in the edit of the next flush, together with the replica's apply state. */
  | { readonly type: "quarantine_with_flush"; readonly region: RegionId }
  /** Removes that record without a snapshot. */
  | { readonly type: "end_quarantine"; readonly region: RegionId }
  /** Replaces the ascending list of the tables that the next start must verify. */
  | { readonly type: "unreadable"; readonly tables: readonly number[] }
  | { readonly type: "verified"; readonly change: Partial<Verification> }
  /** Compactions may pick this table again. */
  | { readonly type: "readable"; readonly table: number }
  /** Sets the filter for this family's future compactions. */
  | { readonly type: "filter"; readonly cf: ColumnFamily; readonly filter: CompactionFilter }
  /** There have been no writes for a while, so compactions that only speed up reads may run. */
  | { readonly type: "rest" }
  /** Marks a table with many obsolete entries for a purge. */
  | { readonly type: "purge"; readonly table: TableMeta }
  /** From now on no merge begins whose input is larger: its output might not fit on the disk. */
  | { readonly type: "limit_merges"; readonly bytes: number }
  /** Retries failed writes and deletions, because the disk may have space now. */
  | { readonly type: "retry" }
  /** Replaces the snapshots whose files must be kept for readers. */
  | { readonly type: "pin"; readonly pins: readonly Pin[] };

/** The effects of the LSM tree. Part of `StorageEffect`. */
export type TreeEffect =
  /** The owner must run the job, and then send the input `job_done` or `job_failed`. */
  | { readonly type: "job"; readonly ticket: Ticket; readonly job: Job }
  /** These apply states are durable: the log may be compacted up to them. */
  | {
      readonly type: "flushed";
      readonly layer: Layer["type"];
      readonly applyStates: readonly ApplyState[];
    }
  /** If tables overlap, the newer comes first. `applyState` has their applied index. */
  | {
      readonly type: "extracted";
      readonly ticket: Ticket;
      readonly applyState: ApplyState;
      readonly tables: readonly TableMeta[];
      /**
       * Set if the tables were not written. The job's input tables are then kept until the release.
       */
      readonly source?: ExtractJob;
    }
  | { readonly type: "extract_failed"; readonly ticket: Ticket; readonly failure: JobFailure }
  /** No tables if the job has failed. */
  | {
      readonly type: "built";
      readonly ticket: Ticket;
      readonly tables: readonly TableMeta[];
      readonly restored?: RestoredCounts;
    }
  | { readonly type: "staged"; readonly staged: StagedTables }
  | { readonly type: "files_written"; readonly ticket: Ticket }
  /** The request's writes had not begun when their tables were discarded. */
  | { readonly type: "files_dropped"; readonly ticket: Ticket }
  | {
      readonly type: "files_failed";
      readonly ticket: Ticket;
      readonly reason: DiskFailure;
      readonly file: FileName;
    }
  /** A table's file is about to be deleted, so the owner must evict it from the cache. */
  | { readonly type: "removed"; readonly number: number }
  /**
   * A compaction has found corruption that no range tombstone covers. The table is kept as it is
   * until one does, or until the input `readable`.
   */
  | { readonly type: "damaged"; readonly damage: TableDamage }
  /**
   * A write has failed, for example on a full disk. Table writes wait for `retry` or the next
   * `freeze`, and the log for `retry`. Nothing is lost, and reads continue.
   */
  | { readonly type: "stalled"; readonly reason: JobFailure["reason"]; readonly file: FileName };
