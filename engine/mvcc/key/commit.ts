/** Commits a transaction on one key: its lock becomes a write record. */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import type { Work } from "../evaluation.ts";
import { encodeKey } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import type { Lock } from "../record/lock.ts";
import type { Write, WriteType } from "../record/write.ts";
import { txnStatusOf } from "./txn-status.ts";

/**
 * Commits transaction `startTs` on the user key `user`, and returns the commit ts. If the key is
 * already committed, that may differ from `commitTs`.
 */
export function commitKey(
  { reader, draft }: Work,
  user: Key,
  startTs: Timestamp,
  commitTs: Timestamp,
  key: Key = encodeKey(user),
): Outcome<Timestamp> {
  const lock = reader.lockFor(key, startTs);
  if (lock === undefined || lock.startTs !== startTs) {
    const txnStatus = txnStatusOf(reader, key, startTs);
    if (txnStatus.type === "committed") return done(txnStatus.commitTs);
    return refused({ type: "txn_lock_not_found", startTs, commitTs, key: user });
  }
  const { minCommitTs } = lock;
  if (commitTs < minCommitTs) {
    return refused({ type: "commit_ts_expired", startTs, commitTs, key: user, minCommitTs });
  }
  if (lock.type === "pessimistic") {
    // A delayed lock request left this lock. The transaction never prewrote the key.
    draft.unlock(key, lock, 0n as Timestamp);
    return done(commitTs);
  }
  draft.putWrite(key, commitTs, committedWrite(lock, lock.type, commitTs));
  draft.unlock(key, lock, commitTs);
  return done(commitTs);
}

/** The write record for `lock`, whose transaction commits at `commitTs`. */
export function committedWrite(lock: Lock, type: WriteType, commitTs: Timestamp): Write {
  assert(commitTs >= lock.minCommitTs, "a commit is not below its lock's min_commit_ts");
  assert(type === lock.type, "a write record has the type of its lock");
  return {
    type,
    startTs: lock.startTs,
    shortValue: lock.shortValue,
    // A transaction whose start ts equals this commit ts was rolled back on this key.
    overlappedRollback: lock.rollbackTs.includes(commitTs),
    gcFence: undefined,
    lastChange: lock.lastChange,
    txnSource: lock.txnSource,
    expiresAtMs: lock.expiresAtMs,
  };
}
