/** The state of write flow control. */
import type { RegionId, Ticket, StoreId } from "../../base/ids.ts";
import { type Queue, queueOf } from "../../base/queue.ts";
import type { MvccWrite } from "../../mvcc/calls.ts";
import type { RawProposal } from "../../region/propose.ts";
import { type Bucket, emptyBucket } from "../../base/bucket.ts";

/** Write flow control. */
export interface FlowState {
  /** Throttled writes, oldest first. */
  readonly queue: Queue<QueuedWrite>;
  readonly queuedBytes: number;
  readonly bucket: Bucket;
  /** Memory used by all Raft logs at the last tick. */
  readonly raftBytes: number;
  /** When each other store last reported a full disk, and when this one did. */
  readonly fullStores: ReadonlyMap<StoreId, number>;
  readonly reportedFullAt: number;
}

/** A write that flow control applies to. Commits and rollbacks are exempt. */
export type IncomingWrite =
  /** A raw write that has passed all checks and only remains to be proposed. */
  | { readonly type: "raw"; readonly region: RegionId; readonly proposal: RawProposal }
  | {
      readonly type: "transactional";
      readonly ticket: Ticket;
      readonly call: Extract<
        MvccWrite,
        { readonly method: "KvPrewrite" | "KvPessimisticLock" | "KvFlush" | "KvImport" }
      >;
    };

export interface QueuedWrite {
  readonly write: IncomingWrite;
  readonly bytes: number;
  /** Monotonic time at which it came. */
  readonly since: number;
  readonly deadlineAt: number;
}

export const initialFlow = (nowMs: number): FlowState => ({
  queue: queueOf(),
  queuedBytes: 0,
  bucket: emptyBucket(nowMs),
  raftBytes: 0,
  fullStores: new Map(),
  reportedFullAt: Number.NEGATIVE_INFINITY,
});
