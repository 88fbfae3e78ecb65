/** What the client library tells of itself: for a debug log, and to be counted. */
import type { Key } from "../../engine/base/bytes.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import type { FailureReason } from "./errors.ts";

export type BackoffClass =
  /** A store did not answer. */
  | "store_rpc"
  /** The placement driver did not answer. */
  | "placement_rpc"
  /** The cached region is out of date. */
  | "region_miss"
  /** The region has no leader at the moment. */
  | "region_scheduling"
  | "stale_command"
  | "server_busy"
  /** A store has more work than it can serve in time, and names the pause. */
  | "overload"
  | "disk_full"
  | "max_timestamp_not_synced"
  | "not_ready"
  /** Another transaction's lock blocks a write. */
  | "lock"
  /** Another transaction's lock blocks a read. */
  | "lock_fast"
  /** A lock's transaction has not written its primary lock yet. */
  | "transaction_not_found";

/**
 * An event for `log`, which is called synchronously and should return quickly. Times are in
 * milliseconds.
 */
export type ClientEvent =
  /** Something is tried again after `ms`; `because` is a phrase for people. */
  | {
      readonly message: "back off";
      readonly class: BackoffClass;
      readonly ms: number;
      readonly because: string;
      readonly attempt: number;
    }
  | {
      readonly message: "committed";
      readonly startTs: Timestamp;
      readonly commitTs: Timestamp;
      readonly how: CommitMode;
      readonly keys: number;
      /** The time since `commit` was called. */
      readonly ms: number;
    }
  | {
      readonly message: "not committed";
      readonly startTs: Timestamp;
      readonly reason: FailureReason;
      readonly because: string;
      readonly ms: number;
    }
  /** The client has resolved a lock of another transaction. */
  | {
      readonly message: "lock cleared";
      readonly key: Key;
      readonly startTs: bigint;
      readonly fate: "committed" | "rolled_back";
    }
  /** Background work has failed. Other clients resolve the locks that remain. */
  | { readonly message: "heartbeat failed" | "clean-up failed"; readonly because: string };

/** How a transaction was committed in the end. */
export type CommitMode = "one phase" | "asynchronous" | "two phases";
