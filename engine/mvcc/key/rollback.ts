/**
 * Rolls back a transaction on one key: removes its lock, and writes a rollback record that makes a
 * delayed prewrite fail.
 *
 * A later rollback may remove (collapse) an unprotected record, so that repeated failures do not
 * pile up on a key. The later record also makes the delayed prewrite fail. A record is protected
 * where that is not enough, as on the primary key, whose record is the transaction's status.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { type Timestamp, ZERO_TIMESTAMP, physicalOf } from "../../base/timestamp.ts";
import type { Work } from "../evaluation.ts";
import { encodeKey } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import { hasLongValue } from "../record/fields.ts";
import type { Lock } from "../record/lock.ts";
import { isProtectedRollback, rollbackWrite } from "../record/write.ts";
import { lockInfoOf } from "../refusal.ts";
import { type OverlappedWrite, txnStatusOf } from "./txn-status.ts";

/** The status of a transaction that has no lock on the key. */
export type MissingLockStatus =
  | { readonly type: "committed"; readonly commitTs: Timestamp }
  | { readonly type: "rolled_back" }
  /** The transaction had no write record, and a rollback record has now been written. */
  | { readonly type: "lock_not_exist" }
  /** The transaction had no write record, and none has been written. */
  | { readonly type: "lock_not_exist_do_nothing" };

/** What to do if the transaction has neither a lock nor a write record. */
export type MissingAction = "rollback" | "protected_rollback" | "error" | "nothing";

/** True if the TTL of `lock` has expired at `currentTs`. */
export const isExpired = (lock: Lock, currentTs: Timestamp): boolean =>
  physicalOf(lock.startTs) + lock.ttlMs < physicalOf(currentTs);

/**
 * Rolls back transaction `startTs` on the user key `user`. Refuses if it has committed, or if its
 * lock has not expired at `currentTs`. A `currentTs` of 0 skips the TTL check.
 */
export function rollbackKey(
  work: Work,
  user: Key,
  startTs: Timestamp,
  currentTs: Timestamp,
  isProtected: boolean,
): Outcome<void> {
  const key = encodeKey(user);
  const lock = work.reader.lockFor(key, startTs);
  if (lock !== undefined && lock.startTs === startTs) {
    if (currentTs !== ZERO_TIMESTAMP && !isExpired(lock, currentTs)) {
      return refused({ type: "locked", info: lockInfoOf(lock, user) });
    }
    const commitTs = rollbackLock(work, user, lock, !isProtected);
    if (commitTs === undefined) return done(undefined);
    return refused({ type: "committed", startTs, commitTs, key: user });
  }
  const action = isProtected ? "protected_rollback" : "rollback";
  const verdict = checkMissingLock(work, user, startTs, lock, action);
  if (!verdict.ok) return verdict;
  if (verdict.value.type !== "committed") return done(undefined);
  return refused({ type: "committed", startTs, commitTs: verdict.value.commitTs, key: user });
}

/**
 * Removes `lock` and its value from the user key `user`, and writes a rollback record. A delayed
 * fair lock can follow its own transaction's commit. Then only the lock is removed, and the commit
 * ts is returned.
 */
export function rollbackLock(
  work: Work,
  user: Key,
  lock: Lock,
  collapses: boolean,
): Timestamp | undefined {
  const { reader, draft } = work;
  const { startTs } = lock;
  const key = encodeKey(user);
  const txnStatus = txnStatusOf(reader, key, startTs);
  if (txnStatus.type === "committed" && !lock.lockedWithConflict) {
    reader.note({ cf: "lock", key, reason: "contradiction", offset: 0 });
    return undefined;
  }
  draft.unlock(key, lock, ZERO_TIMESTAMP);
  if (txnStatus.type === "committed") return txnStatus.commitTs;
  if (txnStatus.type === "rolled_back") return undefined;
  if (hasLongValue(lock)) draft.deleteValue(key, startTs);
  // A pipelined transaction may flush a key repeatedly, so any key can get a delayed flush.
  const isProtected = user === lock.primary || lock.generation > 0;
  leaveRecord(work, key, startTs, isProtected, txnStatus.overlapped);
  if (collapses) collapse(work, key, startTs);
  return undefined;
}

/** Removes a pessimistic lock without writing a rollback record. */
export function dropPessimisticLock({ draft }: Work, user: Key, lock: Lock): void {
  assert(lock.type === "pessimistic", "only a pessimistic lock is removed without a write record");
  draft.unlock(encodeKey(user), lock, ZERO_TIMESTAMP);
}

/**
 * The status of transaction `startTs`, which has no lock on the user key `user`. Performs `action`
 * if it has no write record either. `other` is another transaction's lock on the key.
 */
export function checkMissingLock(
  work: Work,
  user: Key,
  startTs: Timestamp,
  other: Lock | undefined,
  action: MissingAction,
): Outcome<MissingLockStatus> {
  assert(other?.startTs !== startTs, "a transaction whose lock is missing does not hold the key");
  const key = encodeKey(user);
  const txnStatus = txnStatusOf(work.reader, key, startTs);
  if (txnStatus.type !== "unknown") return done(txnStatus);
  if (action === "error") return refused({ type: "txn_not_found", startTs, key: user });
  if (action === "nothing") return done({ type: "lock_not_exist_do_nothing" });
  const isProtected = action === "protected_rollback";
  if (!isProtected) collapse(work, key, startTs);
  // An unprotected rollback that overlaps a commit record would write nothing. This key may be the
  // primary, and a delayed prewrite could then commit a transaction reported as rolled back.
  if (isProtected) leaveProtectedRollback(work, key, startTs, other, txnStatus.overlapped);
  else leaveRecord(work, key, startTs, txnStatus.overlapped !== undefined, txnStatus.overlapped);
  return done({ type: "lock_not_exist" });
}

/**
 * Writes a protected rollback on an encoded key. If the commit of `other`, another transaction's
 * lock on the key, could overwrite that record, the rollback is also noted in that lock.
 */
export function leaveProtectedRollback(
  work: Work,
  key: Key,
  startTs: Timestamp,
  other: Lock | undefined,
  overlapped: OverlappedWrite | undefined,
): void {
  if (other !== undefined && overlapped === undefined) addRollbackTs(work, key, startTs, other);
  leaveRecord(work, key, startTs, true, overlapped);
}

/** Only a calculated commit ts can equal another start ts; the oracle's timestamps are unique. */
function addRollbackTs({ draft }: Work, key: Key, startTs: Timestamp, other: Lock): void {
  assert(other.startTs !== startTs, "a rollback is noted only in another transaction's lock");
  if (other.secondaries === undefined || startTs < other.minCommitTs) return;
  if (other.rollbackTs.includes(startTs)) return;
  draft.putLock(key, { ...other, rollbackTs: [...other.rollbackTs, startTs] });
}

function leaveRecord(
  { draft }: Work,
  key: Key,
  startTs: Timestamp,
  isProtected: boolean,
  overlapped: OverlappedWrite | undefined,
): void {
  assert(
    overlapped?.write.startTs !== startTs,
    "a rollback overlaps only another transaction's record",
  );
  if (overlapped === undefined) draft.putWrite(key, startTs, rollbackWrite(startTs, isProtected));
  else if (isProtected) {
    const { write, gcFence } = overlapped;
    draft.putWrite(key, startTs, { ...write, overlappedRollback: true, gcFence });
  }
}

/** Removes the previous write record if it is an unprotected rollback. */
export function collapse({ reader, draft }: Work, key: Key, startTs: Timestamp): void {
  const earlier = reader.versions(key).atOrBefore(startTs);
  if (earlier?.write.type !== "rollback" || isProtectedRollback(earlier.write)) return;
  draft.deleteWrite(key, earlier.commitTs);
}
