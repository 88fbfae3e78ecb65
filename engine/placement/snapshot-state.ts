/** Checkpoints and snapshots of a catalog that is larger than one chunk. */
import type { LogIndex, PeerId, Ticket } from "../base/ids.ts";
import type { SnapshotMetadata } from "../raft/types.ts";
import type { Chunk, ChunkCursor } from "./catalog/catalog-codec.ts";
import type { Catalog } from "./catalog/catalog.ts";

export interface Snapshots {
  readonly checkpoint: Checkpoint | undefined;
  /** Each peer has at most one transfer. */
  readonly outgoing: readonly Outgoing[];
  readonly incoming: Incoming | undefined;
  /** Complete files. A durable checkpoint above `index` makes a file obsolete. */
  readonly files: readonly { readonly number: number; readonly index: number }[];
  readonly nextNumber: number;
}

/** A catalog file that is being written. */
export interface PartialFile {
  readonly number: number;
  readonly size: number;
  readonly chunks: number;
  /** The write in progress. */
  readonly ticket: Ticket | undefined;
}

export interface Checkpoint {
  readonly catalog: Catalog;
  readonly at: Pick<SnapshotMetadata, "index" | "term">;
  readonly file: PartialFile;
  readonly next: ChunkCursor | undefined;
}

export interface Outgoing {
  readonly to: PeerId;
  readonly term: number;
  readonly metadata: SnapshotMetadata;
  readonly catalog: Catalog;
  /** The chunk that is not acknowledged yet. */
  readonly sequence: number;
  readonly chunk: Chunk;
  /** The receiver has asked for an earlier chunk. Unless that answer was late, it has restarted. */
  readonly isAhead?: boolean;
  readonly firstSentMs: number;
  readonly lastSentMs: number;
}

export interface Incoming {
  readonly from: PeerId;
  readonly term: number;
  readonly metadata: SnapshotMetadata;
  /** The chunks decoded so far. */
  readonly catalog: Catalog;
  readonly file: PartialFile;
  readonly complete: boolean;
  readonly receivedMs: number;
}

/** Effects of Raft and storage, handled later in the same step. */
export type SnapshotEvent =
  | { readonly type: "send"; readonly transfer: Outgoing }
  | { readonly type: "written"; readonly ticket: Ticket; readonly failure: string | undefined }
  | { readonly type: "checkpointed"; readonly index: LogIndex };
