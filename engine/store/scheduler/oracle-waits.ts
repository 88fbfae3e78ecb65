/**
 * The writes that wait for a timestamp from the oracle, so that no commit timestamp depends on one
 * that the oracle has not issued (docs/design/transactions.md).
 */
import type { Key } from "../../base/bytes.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import type { MvccWrite } from "../../mvcc/calls.ts";
import type { Evaluation, MemoryLock } from "../../mvcc/evaluation.ts";
import { encodeKey } from "../../mvcc/keys.ts";
import { newestTimestampOf } from "../../mvcc/timestamps.ts";
import { Action } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { hasReadFrom } from "../timestamps/recent-reads.ts";
import type { SchedulerTurn } from "./turn.ts";

/** The timestamp that the oracle must have reached before a bulk write begins; otherwise 0. */
export const bulkTimestampOf = (call: MvccWrite): Timestamp =>
  call.method === "KvImport" ||
  call.method === "KvPrepareFlashbackToVersion" ||
  call.method === "KvFlashbackToVersion"
    ? newestTimestampOf(call)
    : ZERO_TIMESTAMP;

/** The timestamp that a lock resolution writes into another client's transaction; otherwise 0. */
export function resolutionTimestampOf(
  call: MvccWrite,
  { operations, response: reply }: Evaluation<TikvReply>,
): Timestamp {
  if (operations.length === 0) return ZERO_TIMESTAMP;
  switch (call.method) {
    case "KvCheckTxnStatus": {
      const pushes =
        reply.method === call.method && reply.response.action === Action.MinCommitTSPushed;
      return pushes ? newestTimestampOf(call) : (call.request.lockTs as Timestamp);
    }
    case "KvCleanup":
      return call.request.startVersion as Timestamp;
    case "KvCheckSecondaryLocks":
    case "KvResolveLock":
      return newestTimestampOf(call);
    default:
      return ZERO_TIMESTAMP;
  }
}

/**
 * True if a read above `max_ts` would have to see the commit that `locks` were calculated for.
 * A status check counts as a read of the primary, and applies to all keys of its transaction.
 */
export function followsRecentRead(
  { timestamps: { reads } }: SchedulerTurn,
  locks: readonly MemoryLock[],
  keys: readonly Key[],
): boolean {
  if (reads === undefined || locks.length === 0) return false;
  let least = locks[0]!.lock.minCommitTs;
  for (const { lock } of locks) if (lock.minCommitTs < least) least = lock.minCommitTs;
  if (reads.maxTs < least) return false;
  return (
    hasReadFrom(reads, least, keys) ||
    hasReadFrom(reads, least, [encodeKey(locks[0]!.lock.primary)])
  );
}
