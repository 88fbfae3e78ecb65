/**
 * What the table lane remembers: the sources below the memtable, what the manifest says, and the
 * work under way.
 */
import type { Key } from "../../base/bytes.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";
import type { DiskOperation, FileName } from "../disk.ts";
import type { TableMeta } from "../table/types.ts";
import type { ColumnFamily } from "../types.ts";
import type { Debt } from "./compaction/debt.ts";
import { noFacts } from "./manifest/edit.ts";
import type { Facts, ManifestEdit } from "./manifest/edit.ts";
import type { ManifestFile } from "./manifest/manifest.ts";
import type { Pin } from "./pin.ts";
import type { Merge } from "./compaction/picking.ts";
import type {
  ExtractJob,
  CompactionFilter,
  ApplyState,
  JobResult,
  Layer,
  StagedTables,
} from "./types.ts";

/** The facts are those that the manifest durably says, but for `nextNumber`, which is ahead. */
export interface TreeState extends Facts {
  /** Newest first. The last one is the next to become part of level 0. */
  readonly layers: readonly Layer[];
  /** Undefined before the first edit. */
  readonly manifest: ManifestFile | undefined;
  /**
   * Replicas that are to be remembered as damaged, and the ranges that are theirs; in time
   * `quarantined` follows. After a start the ranges are unknown until the owner names them.
   */
  readonly condemned: ReadonlyMap<RegionId, KeyRange | undefined>;
  /** How far the oldest layer has come. */
  readonly flush: Flush;
  /** Compactions that run, or whose result waits for its edit. */
  readonly compactions: readonly RunningCompaction[];
  readonly extractions: readonly Extraction[];
  readonly builds: readonly Build[];
  /** Of the regions at the last freeze. */
  readonly borders: readonly Key[];
  /** What `staged` is to become (`staged.ts`). */
  readonly staging: readonly StagedTables[];
  /** Writes of received tables that wait. */
  readonly files: readonly FilesRequest[];
  /** Tables that nothing names any more; their files go when no job reads them. */
  readonly doomed: readonly number[];
  /** Obsolete files that the disk has refused to remove. `retry` makes them due again. */
  readonly undeleted: readonly { readonly file: FileName; readonly isDue: boolean }[];
  /** Snapshots that suspended reads still use. The files of their tables are kept. */
  readonly pinned: readonly Pin[];
  /** The one write of this lane under way. */
  readonly writing: TreeWriting | undefined;
  /** The disk has refused: jobs and edits wait for `retry` or a `freeze`. */
  readonly stalled: boolean;
  /** A rewriting of the manifest has failed; it is tried again when it has grown by as much. */
  readonly rewriteBytes: number;
  /** How far compactions are behind. Follows from the version. */
  readonly debt: Debt;
  /** Nothing was found to compact, and nothing has changed since. */
  readonly settled: boolean;
  /** Nobody has written for a while: there is time to tidy up. Until the next layer. */
  readonly resting: boolean;
  /** Tables marked for a purge, in order. */
  readonly toPurge: readonly TableMeta[];
  /** See the input `limit_merges`. */
  readonly maxMergeBytes: number;
  /** A merge is due, and waits because of `maxMergeBytes`. */
  readonly lacksSpace: boolean;
  /**
   * Tables that a compaction could not read. They are left alone until what they miss is replaced,
   * or nobody reads it any more.
   */
  readonly damaged: ReadonlySet<number>;
  readonly filters: { readonly [F in ColumnFamily]: CompactionFilter };
}

/** `idle`: nothing was begun. `ready`: the tables are durable and wait for their edit. */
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
  readonly firstNumber: number;
  readonly numbers: number;
  /** Set when the job is done. */
  readonly result: JobResult | undefined;
  /** Whether ranges were deleted or given up since: the next one may leap what this cannot read. */
  readonly overtaken: boolean;
}

export interface Extraction {
  /** The owner's. */
  readonly ticket: Ticket;
  readonly region: RegionId;
  readonly start: Key;
  readonly end: Key;
  readonly roomBytes: number;
  readonly reuses: boolean;
  /** Layers that have to be flushed before. */
  readonly layersBefore: number;
  readonly job: ExtractionJob | undefined;
  /** Nobody waits for it any more. */
  readonly released: boolean;
}

export interface ExtractionJob {
  readonly ticket: Ticket;
  readonly applyState: ApplyState;
  /** Numbers of the tables it reads. */
  readonly inputs: readonly number[];
  /** Numbers of the tables that are sent as they are. */
  readonly reused: readonly number[];
  readonly firstNumber: number;
  readonly numbers: number;
  /** The job, if it writes no tables. */
  readonly unwritten: ExtractJob | undefined;
  /** Set when the job is done: numbers of the tables it has made. */
  readonly made: readonly number[] | undefined;
}

export interface Build {
  /** The owner's. */
  readonly ticket: Ticket;
  readonly job: Ticket;
  /** The staging file that it reads. */
  readonly file: number;
  readonly firstNumber: number;
  readonly numbers: number;
}

export interface FilesRequest {
  /** The owner's. */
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
      /** Whether a new file is made of it. */
      readonly rewrites: boolean;
      /** What the edit carries out. */
      readonly purpose: EditPurpose;
    };

export type EditPurpose =
  /** The oldest layer becomes part of level 0. */
  | { readonly type: "layer" }
  | { readonly type: "compaction"; readonly ticket: Ticket }
  /** A table changes its level, or nothing but facts is said. */
  | { readonly type: "other" };

const IDLE: Flush = Object.freeze({ type: "idle" });

/** The same state in the one shape of all (`docs/design/001-base-and-tree.md`). */
export const shaped = (tree: TreeState): TreeState => ({
  version: tree.version,
  applyStates: tree.applyStates,
  quarantined: tree.quarantined,
  staged: tree.staged,
  pointers: tree.pointers,
  nextNumber: tree.nextNumber,
  batch: tree.batch,
  layers: tree.layers,
  manifest: tree.manifest,
  condemned: tree.condemned,
  flush: tree.flush,
  compactions: tree.compactions,
  extractions: tree.extractions,
  builds: tree.builds,
  borders: tree.borders,
  staging: tree.staging,
  files: tree.files,
  doomed: tree.doomed,
  undeleted: tree.undeleted,
  pinned: tree.pinned,
  writing: tree.writing,
  stalled: tree.stalled,
  rewriteBytes: tree.rewriteBytes,
  debt: tree.debt,
  settled: tree.settled,
  resting: tree.resting,
  toPurge: tree.toPurge,
  maxMergeBytes: tree.maxMergeBytes,
  lacksSpace: tree.lacksSpace,
  damaged: tree.damaged,
  filters: tree.filters,
});

export const emptyTree = (): TreeState => ({
  layers: [],
  manifest: undefined,
  condemned: new Map(),
  flush: IDLE,
  compactions: [],
  extractions: [],
  builds: [],
  borders: [],
  staging: [],
  files: [],
  doomed: [],
  undeleted: [],
  pinned: [],
  writing: undefined,
  stalled: false,
  rewriteBytes: 0,
  debt: { levelZero: 0, bytes: 0, ahead: 0 },
  settled: true,
  resting: false,
  toPurge: [],
  maxMergeBytes: Number.POSITIVE_INFINITY,
  lacksSpace: false,
  damaged: new Set(),
  filters: { default: { type: "none" }, lock: { type: "none" }, write: { type: "none" } },
  ...noFacts(),
});

/**
 * Less of what compactions could not read matters now: all are tried again, also those that run
 * already, where they meet it.
 */
export const readAgain = (tree: TreeState): TreeState => ({
  ...tree,
  compactions: tree.compactions.map((running) => ({ ...running, overtaken: true })),
  damaged: new Set(),
  settled: false,
});

/** Whether there is certainly nothing that could begin. Asked after every input. */
export const isIdle = (now: TreeState): boolean =>
  now.writing !== undefined
    ? now.layers.length === 0 && now.extractions.length === 0
    : now.layers.length === 0 &&
      now.settled &&
      now.extractions.length === 0 &&
      now.files.length === 0 &&
      now.doomed.length === 0 &&
      now.undeleted.length === 0 &&
      now.compactions.length === 0 &&
      now.condemned.size === 0 &&
      now.staged.length + now.staging.length === 0;
