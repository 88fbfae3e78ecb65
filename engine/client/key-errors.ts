/** What a store says of a key, as an error of the client. */
import type { KeyError, LockInfo } from "../protocol/gen/kvrpcpb.ts";
import { keyText } from "./bytes.ts";
import { ClientError, type FailureReason } from "./errors.ts";
import { DENIED } from "../protocol/status.ts";

/** For everything but a lock in the way, which is waited for. */
export function keyFailure(error: KeyError): ClientError {
  if (error.conflict !== undefined) {
    const { key, startTs, conflictTs, conflictCommitTs } = error.conflict;
    const text = `write conflict: start_ts=${startTs}, conflict_start_ts=${conflictTs}, conflict_commit_ts=${conflictCommitTs}, key=${keyText(key)}`;
    return new ClientError("conflict", text);
  }
  if (error.alreadyExist !== undefined) {
    return new ClientError("exists", `key ${keyText(error.alreadyExist.key)} already exists`);
  }
  if (error.deadlock !== undefined) {
    const { lockTs, lockKey } = error.deadlock;
    const text = `deadlock while waiting for a lock: lock_ts=${lockTs}, key=${keyText(lockKey)}`;
    return new ClientError("deadlock", text);
  }
  if (error.assertionFailed !== undefined) {
    // The only one that this client makes: that a key which it inserted was not there.
    const text = `key ${keyText(error.assertionFailed.key)} already existed when it was inserted`;
    return new ClientError("exists", text);
  }
  if (error.txnLockNotFound !== undefined || error.txnNotFound !== undefined) {
    return new ClientError("conflict", "lock not found: the transaction was rolled back");
  }
  if (error.retryable !== "") return new ClientError("conflict", error.retryable);
  if (error.abort !== "") return new ClientError(reasonOf(error.abort), error.abort);
  if (error.locked !== undefined) {
    return new ClientError("conflict", describeLock(error.locked));
  }
  return new ClientError("refused", "the store returned an unknown key error");
}

export const describeLock = (lock: LockInfo | undefined): string =>
  lock === undefined
    ? "a key is locked"
    : `key ${keyText(lock.key)} is locked by transaction ${lock.lockVersion}`;

/** What a text means that has no field of its own. */
function reasonOf(abort: string): FailureReason {
  if (abort.startsWith("GC life time is shorter")) return "expired";
  const isFinal = ["damaged record", "invalid request", DENIED].some((s) => abort.startsWith(s));
  return isFinal ? "refused" : "conflict";
}
