/** The messages between stores, the effects that replicas produce, and their shared settings. */
import type { Key } from "../base/bytes.ts";
import type { LogIndex, PeerId, RegionId, StoreId, Term, Ticket } from "../base/ids.ts";
import type { LogEffect } from "../base/log.ts";
import type { TikvReply } from "../protocol/services.ts";
import type { SharedConfig } from "../raft/config.ts";
import type { RaftMessage } from "../raft/types.ts";
import type { ResolvedTs } from "../concurrency/resolved-ts.ts";
import type { DetectorMessage } from "../concurrency/messages.ts";
import type { ReadEffect } from "../storage/disk.ts";
import type { RawMode } from "../raw/command.ts";
import type { DestroyRangeMessage } from "./destroy-range-messages.ts";
import type { SharedTsMessage } from "./shared-ts-messages.ts";
import type { LeaseMessage } from "./lease-messages.ts";
import type { IngestMessage } from "./ingest-messages.ts";

/**
 * A message between two stores, encoded by `codec.ts`. The network may lose, delay, duplicate or
 * reorder it.
 */
export type StoreMessage =
  | RaftEnvelope
  | SnapshotChunk
  | SnapshotAck
  | PeerRemoved
  | LeaseMessage
  | DestroyRangeMessage
  | IngestMessage
  /** The sender has less free space than its reserve (`store/flow/disk-full.ts`). */
  | { readonly type: "disk_full" }
  | MergeReady
  /** The resolved timestamps of regions that the sender leads (`concurrency/resolved-ts.ts`). */
  | { readonly type: "safe_timestamps"; readonly regions: readonly SafeTimestamp[] }
  | SharedTsMessage
  /** Between a store with lock waits and the store that runs the deadlock detector. */
  | { readonly type: "detector"; readonly message: DetectorMessage };

/** A replica of the region at this version may be read at `ts` once it has applied `index`. */
export interface SafeTimestamp extends ResolvedTs {
  readonly region: RegionId;
}

/**
 * A Raft message for the peer `to` of `region`. A store that does not have this peer yet uses the
 * sender's key range and epoch to decide whether to create it.
 */
export interface RaftEnvelope {
  readonly type: "raft";
  readonly region: RegionId;
  readonly from: PeerId;
  readonly to: PeerId;
  readonly confVer: number;
  readonly version: number;
  readonly startKey: Key;
  readonly endKey: Key;
  readonly message: RaftMessage;
}

/**
 * One piece of a region's snapshot at `index` and `term`. All pieces of a transfer have the same
 * `attempt`. Another attempt may divide the same snapshot differently, so pieces of two attempts
 * must not be mixed. `snapshot/attempt.ts` decides which attempt is newer.
 */
export interface SnapshotChunk extends Piece {
  readonly type: "snapshot_chunk";
  readonly region: RegionId;
  readonly from: PeerId;
  readonly to: PeerId;
  readonly index: LogIndex;
  readonly term: Term;
  readonly attempt: number;
}

/** The bytes of a transfer that travel in one message. */
export interface Piece {
  /** The position of this piece in its transfer, counted from 0. */
  readonly sequence: number;
  readonly last: boolean;
  readonly bytes: Uint8Array;
  /** The CRC-32 of `bytes`. It is not sent: the receiver's driver computes it. */
  readonly crc32?: number;
}

/**
 * The receiver's response to a piece. `more`: it wants piece `next`. `writing`: it is still writing
 * the pieces before `next`. `done`: it has the whole snapshot. `refused`: it rejects the transfer.
 * `unavailable` goes the other way: the leader has no intact data for a requested snapshot.
 */
export interface SnapshotAck {
  readonly type: "snapshot_ack";
  readonly region: RegionId;
  readonly from: PeerId;
  readonly to: PeerId;
  readonly index: LogIndex;
  readonly attempt: number;
  readonly next: number;
  readonly status: "more" | "done" | "refused" | "writing" | "unavailable";
}

/**
 * Tells a store to destroy the peer `to`, which was removed from its region at this epoch or an
 * earlier one.
 */
export interface PeerRemoved {
  readonly type: "peer_removed";
  readonly region: RegionId;
  readonly from: PeerId;
  readonly to: PeerId;
  readonly confVer: number;
  readonly version: number;
}

/**
 * Tells the leader of a merge's source region that the sender's store can commit the merge.
 * `version` is the source's epoch version after it has prepared the merge.
 */
export interface MergeReady {
  readonly type: "merge_ready";
  readonly region: RegionId;
  readonly from: PeerId;
  readonly to: PeerId;
  readonly version: number;
}

export type FileRange = Pick<ReadEffect, "file" | "offset" | "length">;

export interface SendEffect {
  readonly type: "send";
  readonly to: StoreId;
  readonly message: StoreMessage;
  /**
   * If set, the message is a `Piece` whose `bytes` the driver must read from this file range. If
   * the read fails, the driver sends an empty piece, and the receiver refuses the transfer.
   */
  readonly range?: FileRange;
}

export type RegionEffect =
  | SendEffect
  | { readonly type: "reply"; readonly ticket: Ticket; readonly reply: TikvReply }
  /** The call ends with this gRPC status. */
  | {
      readonly type: "refuse";
      readonly ticket: Ticket;
      readonly code: number;
      readonly message: string;
    }
  /** A fatal error: end the process. */
  | { readonly type: "stop"; readonly reason: string }
  | LogEffect;

/** Settings that every replica of a store shares. */
export interface RegionConfig {
  readonly raft: SharedConfig;
  readonly raw: RawMode;
  /** Longest key that is accepted, in bytes. */
  readonly maxKeyBytes: number;
  /** Largest single write, in bytes; a larger one gets `RaftEntryTooLarge`. */
  readonly maxEntryBytes: number;
  /** The writes of one step share log entries of about this many bytes. */
  readonly batchBytes: number;
  /** Bytes of one snapshot piece. */
  readonly chunkBytes: number;
  /**
   * A snapshot piece is sent again after this long without an answer; after `snapshotGiveUpMs`
   * without one the transfer ends.
   */
  readonly chunkRetryMs: number;
  readonly snapshotGiveUpMs: number;
  /** How many regions a store sends at one time, and how many it receives; 32 by default. */
  readonly maxSnapshots?: number;
  /** Overrides `MANY_ENTRIES` for apply and GC. */
  readonly manyEntries?: number;
  /** Overrides `MANY_TOMBSTONES` of `lock-tombstones.ts`. */
  readonly manyTombstones?: number;
  /** Overrides `MAX_STORE_SLOTS` for the records of raw writes. */
  readonly maxStoreSlots?: number;
  /** A read that could not be confirmed for this long is answered `ReadIndexNotReady`. */
  readonly readTimeoutMs: number;
  /** A peer that was silent for this long is reported as down. */
  readonly downAfterMs: number;
  /** Applied entries kept in the log for followers that are behind. */
  readonly retainedEntries: number;
}
