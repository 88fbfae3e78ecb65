/**
 * The state of the LSM tree below the memtable, and of the work in progress on it.
 *
 * Data moves from the memtable into a *layer*, which is a frozen memtable or a set of ingested
 * tables. An *edit* of the manifest then adds the oldest layer to the *version*, which is the set
 * of durable tables. A flush or compaction takes effect only when its edit is durable.
 *
 * So several facts have two fields: one with what the manifest says, and one with what the next
 * edit is to write. `staged` and `staging` are such a pair.
 *
 * The *owner* in these comments is the store, which sends the tree its inputs (`types.ts`).
 */
import type { Key } from "../../base/bytes.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";
import type { DiskOperation, FileName } from "../disk.ts";
import type { TableDamage, TableMeta } from "../table/types.ts";
import type { ColumnFamily } from "../types.ts";
import { type Debt, NO_DEBT } from "./compaction/debt.ts";
import { NO_NUMBERS, noFacts } from "./manifest/edit.ts";
import type { Facts, ManifestEdit } from "./manifest/edit.ts";
import type { ManifestFile } from "./manifest/manifest.ts";
import type { Pin } from "./pin.ts";
import type {
  ExtractJob,
  CompactionFilter,
  ApplyState,
  JobResult,
  Layer,
  StagedTables,
  Version,
} from "./types.ts";
import type { Merge } from "./compaction/choices.ts";
import { isCovered } from "./exposure.ts";
import { NO_VERIFICATION, type Verification } from "./manifest/verification.ts";

/**
 * The fields of `Facts` equal those of the durable manifest. The exception is `nextNumber`, which
 * also counts the table numbers that were reserved since the last edit.
 */
export interface TreeState extends Facts {
  /** The layers, newest first. The last one is the next to become part of the version. */
  readonly layers: readonly Layer[];
  /** The manifest's current file, or undefined before the first edit. */
  readonly manifest: ManifestFile | undefined;
  /** The replicas that the next edit adds to `quarantined`, or keeps there. */
  readonly toQuarantine: ReadonlySet<RegionId>;
  /**
   * The replicas that the next edit removes from `quarantined`, although no snapshot has replaced
   * their data.
   */
  readonly toRelease: readonly RegionId[];
  /** The replicas that become quarantined with the edit that flushes the next frozen memtable. */
  readonly toQuarantineWithFlush: readonly RegionId[];
  /** The tables that the next start must verify. The next edit stores this list as `unreadable`. */
  readonly toVerify: readonly number[];
  /** The progress of the tables' verification. The next edit stores it as `verification`. */
  readonly verifying: Verification;
  /** The progress of the oldest layer's flush. */
  readonly flush: Flush;
  /** Compactions that run, or whose result waits for its edit. */
  readonly compactions: readonly RunningCompaction[];
  readonly extractions: readonly Extraction[];
  readonly builds: readonly Build[];
  /** The region boundaries at the last freeze, at which jobs prefer to end their tables. */
  readonly boundaries: readonly Key[];
  /** The Raft snapshots that are being received. */
  readonly expected: readonly ExpectedSnapshot[];
  /**
   * The tables that wait for a log entry to ingest them. The next edit stores this list as `staged`
   * (`staged.ts`).
   */
  readonly staging: readonly StagedTables[];
  /** Queued writes of tables that are being received. */
  readonly files: readonly FilesRequest[];
  /**
   * The numbers of obsolete tables. Their files are deleted once no job or pinned snapshot reads
   * them.
   */
  readonly obsolete: readonly number[];
  /**
   * Obsolete files that the disk has refused to remove. The input `retry` sets `isDue`, so that the
   * removal is tried again.
   */
  readonly undeleted: readonly { readonly file: FileName; readonly isDue: boolean }[];
  /** Snapshots that suspended reads still use. The files of their tables are kept. */
  readonly pinned: readonly Pin[];
  /**
   * The tree's disk write in progress. The tree has at most one at a time, in a queue (a lane) that
   * is separate from the log's.
   */
  readonly writing: TreeWriting | undefined;
  /**
   * Whether a disk write has failed. Flushes, compactions and edits then wait for the input `retry`
   * or `freeze`.
   */
  readonly stalled: boolean;
  /** The size that the manifest must reach before a failed rewrite of it is tried again. */
  readonly rewriteBytes: number;
  /** How far compactions are behind. The debt is computed from `version`. */
  readonly debt: Debt;
  /**
   * The part of the debt that no compaction can reduce because its tables are `damaged`. This part
   * stalls no write.
   */
  readonly blockedDebt: Debt;
  /** Whether the last search for a compaction found none, and nothing has changed since. */
  readonly settled: boolean;
  /**
   * Whether the store has had no writes for a while, so that compactions which only speed up reads
   * may run. The next layer resets this field.
   */
  readonly isStoreIdle: boolean;
  /** The tables with many obsolete entries that wait for a purge, in the order of the requests. */
  readonly toPurge: readonly TableMeta[];
  /**
   * The largest input with which a merge may begin, because the output of a larger one might not
   * fit on the disk. The input `limit_merges` sets this limit.
   */
  readonly maxMergeBytes: number;
  /** Whether a merge is due, but waits because its input exceeds `maxMergeBytes`. */
  readonly lacksSpace: boolean;
  /**
   * The damage that compactions have met, by table number. A damaged table may be moved to another
   * level, but is not rewritten.
   */
  readonly damaged: ReadonlyMap<number, TableDamage>;
  /** What the compactions of each column family may drop besides overwritten entries. */
  readonly filters: { readonly [F in ColumnFamily]: CompactionFilter };
}

/**
 * The progress of a flush. While it is `idle`, no job has started. While it is `running`, its job
 * may use `numbers` table numbers from `firstNumber` on, as every job does. When it is `ready`, its
 * tables are durable and wait for their edit.
 */
export type Flush =
  | { readonly type: "idle" }
  | {
      readonly type: "running";
      readonly ticket: Ticket;
      readonly firstNumber: number;
      readonly numbers: number;
    }
  | { readonly type: "ready"; readonly tables: readonly TableMeta[] };

export interface RunningCompaction {
  readonly ticket: Ticket;
  readonly merge: Merge;
  /** The version from which the compaction's inputs were picked. */
  readonly version: Version;
  readonly firstNumber: number;
  readonly numbers: number;
  /** The job's result, or undefined while the job runs. */
  readonly result: JobResult | undefined;
  /**
   * Whether ranges were deleted since the compaction began. If it fails on corruption in such a
   * range, a second attempt can skip that range.
   */
  readonly hasChangedRanges: boolean;
  /**
   * Whether a snapshot has replaced a part of the compaction's range since it began. Its result is
   * then discarded.
   */
  readonly isExcised: boolean;
}

/** A Raft snapshot that is being received, and that will replace the tables of `range`. */
export interface ExpectedSnapshot {
  /** The number of the snapshot's first table. */
  readonly number: number;
  readonly range: KeyRange;
  /** Jobs with this ticket or a later one end their output tables at the borders of `range`. */
  readonly since: Ticket;
}

/** A request to copy a region's range into tables, which are sent as a Raft snapshot. */
export interface Extraction {
  /** The ticket that the owner has chosen for its `extract` input. */
  readonly ticket: Ticket;
  readonly region: RegionId;
  readonly start: Key;
  readonly end: Key;
  /** If the tables might take more bytes than this, they are described but not written. */
  readonly roomBytes: number;
  /** How many of the oldest sorted runs may stay separate instead of being merged. */
  readonly olderRuns: number;
  /** The number of layers that must become part of the version before the job starts. */
  readonly layersBefore: number;
  readonly job: ExtractionJob | undefined;
  /** Whether the owner has said that it no longer needs the result. */
  readonly released: boolean;
}

export interface ExtractionJob {
  readonly ticket: Ticket;
  readonly applyState: ApplyState;
  /**
   * The numbers of the tree's tables that the job reads. Once the job is done, the list has only
   * those that the snapshot still needs.
   */
  readonly inputs: readonly number[];
  readonly firstNumber: number;
  readonly numbers: number;
  /**
   * The job's description, if the job only describes its tables, because they might not fit on the
   * disk.
   */
  readonly unwritten: ExtractJob | undefined;
  /** The numbers of the tables that the job has made, or undefined while it runs. */
  readonly made: readonly number[] | undefined;
}

/** A request to turn the staging file of an import into tables. */
export interface Build {
  /** The ticket that the owner has chosen for its `build` input. */
  readonly ticket: Ticket;
  /** The ticket of the job that writes the tables. */
  readonly job: Ticket;
  /** The number of the staging file that the job reads. */
  readonly file: number;
  readonly firstNumber: number;
  readonly numbers: number;
}

/** A request to write to the files of tables that are being received. */
export interface FilesRequest {
  /** The ticket that the owner has chosen for its `files` input. */
  readonly ticket: Ticket;
  readonly operations: readonly DiskOperation[];
}

export type TreeWriting =
  /** A write that removes the files of these tables, in order. */
  | { readonly type: "removal"; readonly ticket: Ticket; readonly numbers: readonly number[] }
  | { readonly type: "files"; readonly ticket: Ticket; readonly request: FilesRequest }
  | {
      readonly type: "edit";
      readonly ticket: Ticket;
      readonly edit: ManifestEdit;
      /** The state of the manifest's file after this write. */
      readonly manifest: ManifestFile;
      /** Whether the edit rewrites the manifest into a new file. */
      readonly rewrites: boolean;
      /** The work that this edit completes. */
      readonly purpose: EditPurpose;
    };

export type EditPurpose =
  /** The oldest layer becomes part of the version. */
  | { readonly type: "layer"; readonly excised: KeyRange | undefined }
  | { readonly type: "compaction"; readonly ticket: Ticket }
  /** The edit moves tables to another level, drops tables, or changes only metadata. */
  | { readonly type: "other" };

const IDLE: Flush = Object.freeze({ type: "idle" });

/**
 * Copies the state with its fields in a fixed order. V8 then gives all states one hidden class,
 * which keeps the access to their fields fast (docs/design/architecture.md#object-shapes).
 */
export const shaped = (tree: TreeState): TreeState => ({
  version: tree.version,
  applyStates: tree.applyStates,
  quarantined: tree.quarantined,
  unreadable: tree.unreadable,
  deferred: tree.deferred,
  staged: tree.staged,
  pointers: tree.pointers,
  nextNumber: tree.nextNumber,
  batch: tree.batch,
  layers: tree.layers,
  manifest: tree.manifest,
  toQuarantine: tree.toQuarantine,
  toQuarantineWithFlush: tree.toQuarantineWithFlush,
  toRelease: tree.toRelease,
  toVerify: tree.toVerify,
  verification: tree.verification,
  verifying: tree.verifying,
  flush: tree.flush,
  compactions: tree.compactions,
  extractions: tree.extractions,
  builds: tree.builds,
  boundaries: tree.boundaries,
  expected: tree.expected,
  staging: tree.staging,
  files: tree.files,
  obsolete: tree.obsolete,
  undeleted: tree.undeleted,
  pinned: tree.pinned,
  writing: tree.writing,
  stalled: tree.stalled,
  rewriteBytes: tree.rewriteBytes,
  debt: tree.debt,
  blockedDebt: tree.blockedDebt,
  settled: tree.settled,
  isStoreIdle: tree.isStoreIdle,
  toPurge: tree.toPurge,
  maxMergeBytes: tree.maxMergeBytes,
  lacksSpace: tree.lacksSpace,
  damaged: tree.damaged,
  filters: tree.filters,
});

export const emptyTree = (): TreeState => ({
  layers: [],
  manifest: undefined,
  toQuarantine: new Set(),
  toQuarantineWithFlush: [],
  toRelease: [],
  toVerify: NO_NUMBERS,
  verifying: NO_VERIFICATION,
  flush: IDLE,
  compactions: [],
  extractions: [],
  builds: [],
  boundaries: [],
  expected: [],
  staging: [],
  files: [],
  obsolete: [],
  undeleted: [],
  pinned: [],
  writing: undefined,
  stalled: false,
  rewriteBytes: 0,
  debt: NO_DEBT,
  blockedDebt: NO_DEBT,
  settled: true,
  isStoreIdle: false,
  toPurge: [],
  maxMergeBytes: Number.POSITIVE_INFINITY,
  lacksSpace: false,
  damaged: new Map(),
  filters: { default: { type: "none" }, lock: { type: "none" }, write: { type: "none" } },
  ...noFacts(),
});

/**
 * Lets compactions pick the damaged tables again whose corruption is now covered by a range
 * tombstone, because a compaction skips covered ranges. Call this when such a tombstone may have
 * been added. A running compaction may still fail on covered corruption, so it is marked, and that
 * failure will not count as damage.
 */
export const retryDamaged = (tree: TreeState): TreeState => ({
  ...tree,
  compactions: tree.compactions.map((running) => ({ ...running, hasChangedRanges: true })),
  damaged: new Map([...tree.damaged].filter(([, damage]) => !isCovered(tree.version, damage))),
  settled: false,
});

/**
 * Returns true only if the tree can start no work. The test runs after every input and must be
 * cheap, so it may return false although nothing can start.
 */
export const isIdle = (now: TreeState): boolean =>
  now.writing !== undefined
    ? now.layers.length === 0 && now.extractions.length === 0
    : now.layers.length === 0 &&
      now.settled &&
      now.extractions.length === 0 &&
      now.files.length === 0 &&
      now.obsolete.length === 0 &&
      now.undeleted.length === 0 &&
      now.compactions.length === 0 &&
      now.toQuarantine.size + now.toRelease.length === 0 &&
      now.toVerify === now.unreadable &&
      now.verifying === now.verification &&
      now.staged.length + now.staging.length === 0;
