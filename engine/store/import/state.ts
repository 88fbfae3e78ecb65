/**
 * The state of the ImportSST service (docs/design/regions.md#ingestion). Only staged tables are
 * durable.
 */
import type { Key } from "../../base/bytes.ts";
import type { LogIndex, PeerId, StoreId, Ticket } from "../../base/ids.ts";
import type { DuplicateScan } from "../../mvcc/read/duplicates.ts";
import type { DuplicateDetectRequest, SSTMeta } from "../../protocol/gen/import_sstpb.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import type { Receipt, Window } from "../../region/transfer.ts";
import type { RestoredCounts, RestoreRules } from "../../storage/lsm/restore-rules.ts";
import type { StagedTables } from "../../storage/lsm/types.ts";

export interface Imports {
  /** Calls in progress, next to run first. */
  readonly jobs: readonly ImportJob[];
  /** Complete uploads that no job is ingesting. */
  readonly uploads: readonly Upload[];
  /** Tables that are being received, and staged ones that no job of this store has made. */
  readonly incoming: readonly IncomingTables[];
  /** At most one for each staged ingestion and follower. */
  readonly resends: readonly Resend[];
}

export const NO_IMPORTS: Imports = { jobs: [], uploads: [], incoming: [], resends: [] };

export type ImportJob = WriteJob | IngestJob | DetectJob;

/**
 * The pairs of one `Write` stream, or of the unary calls with one uuid. Times here are monotonic.
 */
export interface Upload {
  readonly meta: SSTMeta;
  /** The number of its staging file; undefined while it has none. */
  readonly file: number | undefined;
  readonly bytes: number;
  /** The offset in the file up to which it has been ingested. */
  readonly ingested: number;
  readonly isRaw: boolean;
  /** Set if its chunks are data files. It then has no `keys` until its tables are built. */
  readonly restore?: RestoreRules;
  /** The upload's first and last user key; for raw pairs, the stored keys. */
  readonly keys: readonly [first: Key, last: Key] | undefined;
  readonly pairs: number;
  /** The upload's least and greatest commit timestamp. */
  readonly minTs: bigint;
  readonly maxTs: bigint;
  /** Set once it is known that the upload cannot be ingested as tables. */
  readonly takesLog: boolean;
  readonly activeAt: number;
}

interface JobBase {
  readonly stream: Ticket;
  /** Set if the job serves this unary call. `stream` then only names the job. */
  readonly caller?: Caller | undefined;
  /** The job's call has ended, and the job only waits for its ingest entry. */
  readonly isCancelled?: boolean;
  /** The disk write or batch that the job waits for. */
  readonly awaits: Ticket | undefined;
  /** When the job last made progress. */
  readonly activeAt: number;
}

export interface Caller {
  readonly method: "KvImport" | "RawBatchPut";
  readonly ticket: Ticket;
  readonly context: Context;
  /** The call has the last chunk of its upload. */
  readonly isLast: boolean;
  /** What the tables of its data files hold. */
  readonly restored?: RestoredCounts;
}

export interface WriteJob extends JobBase {
  readonly type: "write";
  readonly upload: Upload;
  /** False on a follower, which gets the pairs from its leader. */
  readonly stages: boolean;
}

export interface IngestJob extends JobBase {
  readonly type: "ingest";
  readonly method: "Ingest" | "MultiIngest";
  readonly context: Context;
  /** What is left to ingest; never empty. */
  readonly uploads: readonly Upload[];
  /** The offset behind the batch in flight. */
  readonly batchEnd: number;
  readonly retryAt: number;
  /** Set while the first upload is being ingested as tables. */
  readonly tables: TableIngestion | undefined;
}

/** The phases of `tables.ts`, in order. */
export type TableIngestion =
  | { readonly phase: "admitting" | "building" }
  | Sending
  | Checking
  | { readonly phase: "proposed"; readonly staged: StagedTables; readonly ticket: Ticket };

export interface Sending {
  readonly phase: "sending";
  readonly staged: StagedTables;
  readonly followers: readonly Follower[];
}

export interface Follower extends Window {
  readonly peer: PeerId;
  readonly store: StoreId;
  readonly status: "sending" | "staged" | "failed";
}

/** A transfer of tables whose entry is in the log, at `index`. */
export interface Resend extends Window {
  readonly staged: StagedTables;
  readonly index: LogIndex;
  readonly peer: PeerId;
  readonly store: StoreId;
}

export interface Checking {
  readonly phase: "checking";
  readonly staged: StagedTables;
  /** The peers that have staged the tables, with this one. */
  readonly holders: readonly PeerId[];
  /** Identifies the closed range. */
  readonly ticket: Ticket;
  /** The end of the log when the range was closed. */
  readonly index: LogIndex;
  /** Where the search for conflicts continues. */
  readonly cf: "lock" | "write";
  readonly from: Key;
}

export interface IncomingTables {
  /** With the numbers that the tables have here. */
  readonly staged: StagedTables;
  /** The leader, unless this store has restarted since. */
  readonly sender: { readonly peer: PeerId; readonly store: StoreId } | undefined;
  /** Undefined once all files are durable. */
  readonly receipt: Receipt | undefined;
  readonly writing: Ticket | undefined;
  /** When the last piece came or was written, or the leader was last reminded. */
  readonly activeAt: number;
  /** When the leader was last sent `writing` or `waiting`. */
  readonly noticeAt?: number;
  /** The tables can be deleted once this entry is applied. */
  readonly releaseAt: LogIndex | undefined;
  /** Set while their replica is absent. Its removal is in a log batch before this ticket. */
  readonly absentAt?: Ticket | undefined;
}

export interface DetectJob extends JobBase {
  readonly type: "detect";
  readonly context: Context;
  readonly request: DuplicateDetectRequest;
  /** Undefined before the first slice. */
  readonly scan: DuplicateScan | undefined;
  readonly isWritable: boolean;
}
