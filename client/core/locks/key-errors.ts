/** What a store says of a key, as an error of the client. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import {
  type KeyError,
  type LockInfo,
  WriteConflict_Reason,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { keyText } from "../bytes.ts";
import { ClientError, type FailureReason } from "../errors.ts";
import { isBelowSafePoint, isFinalAbort, keyOfLostLock } from "../calls/error-texts.ts";

const ROLLED_BACK = "the transaction was rolled back, as others do once its locks have expired";

/** For everything but a lock in the way, which is waited for. */
export function keyFailure(error: KeyError): ClientError {
  if (error.conflict !== undefined) {
    const { key, startTs, conflictTs, conflictCommitTs, reason } = error.conflict;
    if (reason === WriteConflict_Reason.SelfRolledBack)
      return errorAt(key, "conflict", `write conflict: ${ROLLED_BACK}`);
    const text = `write conflict: start_ts=${startTs}, conflict_start_ts=${conflictTs}, conflict_commit_ts=${conflictCommitTs}, key=${keyText(key)}`;
    return errorAt(key, "conflict", text);
  }
  if (error.alreadyExist !== undefined) return existsError(error.alreadyExist.key);
  if (error.deadlock !== undefined) {
    const { lockTs, lockKey } = error.deadlock;
    const text = `deadlock while waiting for a lock: lock_ts=${lockTs}, key=${keyText(lockKey)}`;
    return errorAt(lockKey, "deadlock", text);
  }
  if (error.assertionFailed !== undefined) {
    // The only one that this client makes: that a key which it inserted was not there.
    const text = `key ${keyText(error.assertionFailed.key)} already existed when it was inserted`;
    return errorAt(error.assertionFailed.key, "exists", text);
  }
  if (error.txnLockNotFound !== undefined || error.txnNotFound !== undefined) {
    return new ClientError("conflict", `lock not found: ${ROLLED_BACK}`);
  }
  if (error.retryable !== "") return new ClientError("conflict", error.retryable);
  if (error.abort !== "") return new ClientError(reasonOf(error.abort), error.abort);
  if (error.locked !== undefined) return lockConflict(error.locked);
  return new ClientError("refused", "the store returned an unknown key error");
}

/** As `keyFailure`, with the key that a store names only in its text. That key has its prefix. */
export function prewriteFailure(error: KeyError, withoutPrefix: (key: Key) => Key): ClientError {
  const key = keyOfLostLock(error.abort);
  if (key === undefined) return keyFailure(error);
  const own = withoutPrefix(key);
  // The store gives the same answer for a key that a repeated run has not locked.
  const text = `key ${keyText(own)} has changed, or the transaction has lost its lock on it`;
  return errorAt(own, "conflict", `write conflict: ${text}`);
}

const errorAt = (key: Key, reason: FailureReason, message: string): ClientError =>
  new ClientError(reason, message, keyToBytes(key));

export const existsError = (key: Key): ClientError =>
  errorAt(key, "exists", `key ${keyText(key)} already exists`);

export const lockConflict = (lock: LockInfo): ClientError =>
  errorAt(lock.key, "conflict", describeLock(lock));

/** For a key that the transaction `startTs` has read, or a key in a range that it has scanned. */
export function changedError(kind: "read" | "write", key: Key, startTs: bigint): ClientError {
  const text = `key ${keyText(key)} has changed since it was read at start_ts=${startTs}`;
  return errorAt(key, "conflict", `${kind} conflict: ${text}`);
}

export const expiredReadError = (key: Key): ClientError =>
  errorAt(key, "conflict", `read conflict: key ${keyText(key)} has expired since it was read`);

export const describeLock = (lock: LockInfo | undefined): string =>
  lock === undefined
    ? "a key is locked"
    : `key ${keyText(lock.key)} is locked by transaction ${lock.lockVersion}`;

/** What a text means that has no field of its own. */
function reasonOf(abort: string): FailureReason {
  if (isBelowSafePoint(abort)) return "expired";
  return isFinalAbort(abort) ? "refused" : "conflict";
}
