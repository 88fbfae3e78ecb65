/** The state of the ImportSST service (docs/design/026-ingestion.md). None of it is durable. */
import type { Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import type { DuplicateScan } from "../../mvcc/read/duplicates.ts";
import type { DuplicateDetectRequest, SSTMeta } from "../../protocol/gen/import_sstpb.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";

export interface Imports {
  /** Calls in progress, next to run first. */
  readonly jobs: readonly ImportJob[];
  /** Complete uploads that no job is ingesting. */
  readonly uploads: readonly Upload[];
}

export const NO_IMPORTS: Imports = { jobs: [], uploads: [] };

export type ImportJob = WriteJob | IngestJob | DetectJob;

/** The pairs of one `Write` stream. Times here are monotonic. */
export interface Upload {
  readonly meta: SSTMeta;
  /** The number of its staging file; undefined while it has none. */
  readonly file: number | undefined;
  readonly bytes: number;
  /** The offset in the file up to which it has been ingested. */
  readonly ingested: number;
  /** Its first and last user key. */
  readonly keys: readonly [first: Key, last: Key] | undefined;
  readonly activeAt: number;
}

interface JobBase {
  readonly stream: Ticket;
  /** The disk write or batch that it waits for. */
  readonly awaits: Ticket | undefined;
  /** When it last made progress. */
  readonly activeAt: number;
}

export interface WriteJob extends JobBase {
  readonly type: "write";
  readonly upload: Upload;
  /** False on a follower, which gets the pairs from its leader's log. */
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
}

export interface DetectJob extends JobBase {
  readonly type: "detect";
  readonly context: Context;
  readonly request: DuplicateDetectRequest;
  /** Undefined before the first slice. */
  readonly scan: DuplicateScan | undefined;
  readonly isWritable: boolean;
}
