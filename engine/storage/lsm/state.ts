/**
 * The state of the LSM tree: the sources below the memtable, the manifest, and the work in flight.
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

/** The inherited fields equal the durable manifest, except `nextNumber`, which runs ahead. */
export interface TreeState extends Facts {
  /** Newest first. The last one is the next to become part of the version. */
  readonly layers: readonly Layer[];
  /** Undefined before the first edit. */
  readonly manifest: ManifestFile | undefined;
  /** The replicas that the next edit adds to `quarantined`, or keeps there. */
  readonly toQuarantine: ReadonlySet<RegionId>;
  /** Those that it removes, although no snapshot has replaced them. */
  readonly toRelease: readonly RegionId[];
  /** The replicas that the next frozen memtable quarantines. */
  readonly toQuarantineWithFlush: readonly RegionId[];
  /** What `unreadable` is to become. */
  readonly toVerify: readonly number[];
  /** What `verification` will be after the next edit. */
  readonly verifying: Verification;
  /** The progress of the oldest layer's flush. */
  readonly flush: Flush;
  /** Compactions that run, or whose result waits for its edit. */
  readonly compactions: readonly RunningCompaction[];
  readonly extractions: readonly Extraction[];
  readonly builds: readonly Build[];
  /** The region boundaries at the last freeze. */
  readonly boundaries: readonly Key[];
  readonly expected: readonly ExpectedSnapshot[];
  /** What `staged` is to become (`staged.ts`). */
  readonly staging: readonly StagedTables[];
  /** Queued writes of tables that are being received. */
  readonly files: readonly FilesRequest[];
  /** Obsolete tables. Their files are deleted once no job or pinned snapshot reads them. */
  readonly obsolete: readonly number[];
  /** Obsolete files that the disk has refused to remove. `retry` makes them due again. */
  readonly undeleted: readonly { readonly file: FileName; readonly isDue: boolean }[];
  /** Snapshots that suspended reads still use. The files of their tables are kept. */
  readonly pinned: readonly Pin[];
  /** The table lane's single write in flight. */
  readonly writing: TreeWriting | undefined;
  /** A write has failed. Flushes, compactions and edits wait for `retry` or `freeze`. */
  readonly stalled: boolean;
  /** After a failed manifest rewrite: the manifest size at which it is tried again. */
  readonly rewriteBytes: number;
  /** How far compactions are behind. Follows from the version. */
  readonly debt: Debt;
  /** The debt that no compaction could reduce because of `damaged`. It stalls no write. */
  readonly blockedDebt: Debt;
  /** Nothing was found to compact, and nothing has changed since. */
  readonly settled: boolean;
  /** There have been no writes for a while, so idle compactions may run. The next layer ends it. */
  readonly isStoreIdle: boolean;
  /** Tables marked for a purge, in order. */
  readonly toPurge: readonly TableMeta[];
  /** See the input `limit_merges`. */
  readonly maxMergeBytes: number;
  /** A merge is due, and waits because of `maxMergeBytes`. */
  readonly lacksSpace: boolean;
  /** What compactions could not read, by table. Such a table is moved, but not rewritten. */
  readonly damaged: ReadonlyMap<number, TableDamage>;
  readonly filters: { readonly [F in ColumnFamily]: CompactionFilter };
}

/** `idle`: no flush has started. `ready`: the tables are durable and wait for their edit. */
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
  /** The version from which it was picked. */
  readonly version: Version;
  readonly firstNumber: number;
  readonly numbers: number;
  /** Set when the job is done. */
  readonly result: JobResult | undefined;
  /** Whether ranges were deleted since it began, so a retry may skip corruption. */
  readonly hasChangedRanges: boolean;
  /** A snapshot has replaced a part of its range since it began, so its result is discarded. */
  readonly isExcised: boolean;
}

/** See the input `expect`. */
export interface ExpectedSnapshot {
  readonly number: number;
  readonly range: KeyRange;
  /** Jobs from this ticket on end their tables at its borders. */
  readonly since: Ticket;
}

export interface Extraction {
  /** The owner's ticket. */
  readonly ticket: Ticket;
  readonly region: RegionId;
  readonly start: Key;
  readonly end: Key;
  readonly roomBytes: number;
  readonly olderRuns: number;
  /** The number of layers that must be flushed first. */
  readonly layersBefore: number;
  readonly job: ExtractionJob | undefined;
  /** The owner no longer needs the result. */
  readonly released: boolean;
}

export interface ExtractionJob {
  readonly ticket: Ticket;
  readonly applyState: ApplyState;
  /** Numbers of the tree's tables that it reads. Once it is done: those that are still needed. */
  readonly inputs: readonly number[];
  readonly firstNumber: number;
  readonly numbers: number;
  /** The job, if it writes no tables. */
  readonly unwritten: ExtractJob | undefined;
  /** Set when the job is done: numbers of the tables it has made. */
  readonly made: readonly number[] | undefined;
}

export interface Build {
  /** The owner's ticket. */
  readonly ticket: Ticket;
  readonly job: Ticket;
  /** The staging file that it reads. */
  readonly file: number;
  readonly firstNumber: number;
  readonly numbers: number;
}

export interface FilesRequest {
  /** The owner's ticket. */
  readonly ticket: Ticket;
  readonly operations: readonly DiskOperation[];
}

export type TreeWriting =
  /** Removes the files of these tables, in order. */
  | { readonly type: "removal"; readonly ticket: Ticket; readonly numbers: readonly number[] }
  | { readonly type: "files"; readonly ticket: Ticket; readonly request: FilesRequest }
  | {
      readonly type: "edit";
      readonly ticket: Ticket;
      readonly edit: ManifestEdit;
      /** The manifest once it is written. */
      readonly manifest: ManifestFile;
      /** Whether the edit rewrites the manifest into a new file. */
      readonly rewrites: boolean;
      /** What the edit carries out. */
      readonly purpose: EditPurpose;
    };

export type EditPurpose =
  /** The oldest layer becomes part of the version. */
  | { readonly type: "layer"; readonly excised: KeyRange | undefined }
  | { readonly type: "compaction"; readonly ticket: Ticket }
  /** A trivial move, a drop, or a change of metadata only. */
  | { readonly type: "other" };

const IDLE: Flush = Object.freeze({ type: "idle" });

/**
 * Copies the state with a fixed field order, for one V8 shape (docs/design/001-base-and-tree.md).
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
 * Called when a new range tombstone may cover corruption. If it does, the table can be
 * picked again, and so can those on which a running compaction is about to fail.
 */
export const retryDamaged = (tree: TreeState): TreeState => ({
  ...tree,
  compactions: tree.compactions.map((running) => ({ ...running, hasChangedRanges: true })),
  damaged: new Map([...tree.damaged].filter(([, damage]) => !isCovered(tree.version, damage))),
  settled: false,
});

/** True only if no work can start. Called after every input, so it must be cheap. */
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
