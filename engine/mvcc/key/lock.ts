/** Acquires a pessimistic lock on one key. */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { type Timestamp, maxTimestamp } from "../../base/timestamp.ts";
import { WriteConflict_Reason } from "../../protocol/gen/kvrpcpb.ts";
import type { Work } from "../evaluation.ts";
import { encodeKey } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import type { MvccReader } from "../read/reader.ts";
import type { Version, Versions } from "../read/versions.ts";
import { canShare, holdersOf, type Lock, MAX_HOLDERS } from "../record/lock.ts";
import { conflictWithVersion, type Refusal, holdersInfoOf } from "../refusal.ts";
import { lastChangeOf } from "./change.ts";
import { existing, unexpired } from "./constraint.ts";
import { recordsRollback } from "./txn-status.ts";

export interface Locking {
  readonly startTs: Timestamp;
  readonly primary: Key;
  readonly ttlMs: number;
  /** The transaction reads and locks the newest version at or below this timestamp. */
  readonly forUpdateTs: Timestamp;
  readonly minCommitTs: Timestamp;
  readonly returnsValue: boolean;
  readonly checksExistence: boolean;
  /** A key without a value is not locked. */
  readonly onlyIfExists: boolean;
  /** Fair locking: a newer version is no conflict. The key is locked at its commit ts instead. */
  readonly allowsConflict: boolean;
  readonly isShared: boolean;
  /**
   * The program may have read the key at any time since the start ts, under a lock that is lost or
   * under none. So a new lock conflicts with every later change, as an optimistic prewrite does.
   */
  readonly mayHaveRead: boolean;
  /** True if a request waits for an exclusive lock on the encoded key. It must not starve. */
  readonly isAwaited: ((key: Key) => boolean) | undefined;
}

export interface KeyLocked {
  /** The key's value, if the request asked for it or there was a conflict. */
  readonly value: Uint8Array | undefined;
  readonly exists: boolean;
  /** When the value expires; 0 for never. */
  readonly expiresAtMs: number;
  /** The commit ts of the newer version, if the key was locked with a conflict. */
  readonly conflictTs: Timestamp | undefined;
}

/** Locks the user key `user`. Refuses if it is locked, or has a version above the for-update ts. */
export function lockKey(
  work: Work,
  txn: Locking,
  user: Key,
  mustNotExist: boolean,
): Outcome<KeyLocked> {
  const key = encodeKey(user);
  const lock = work.reader.lockFor(key, txn.startTs);
  if (lock === undefined) return lockFree(work, txn, user, mustNotExist);
  const { startTs } = txn;
  if (lock.startTs !== startTs) {
    const joins = txn.isShared && canShare(lock) && txn.isAwaited?.(key) !== true;
    if (joins) return lockFree(work, txn, user, mustNotExist, holdersOf(lock));
    return lockedByOthers(txn, user, lock);
  }
  if (lock.type === "pessimistic" && lock.sharedWith !== undefined && !txn.isShared) {
    // An upgrade conflicts with the commits of former holders, as a new lock does.
    if (lock.sharedWith.length === 0) return lockFree(work, txn, user, mustNotExist);
    return lockedByOthers(txn, user, lock);
  }
  if (lock.type === "pessimistic") return lockAgain(work, txn, user, mustNotExist, lock);
  return refused({ type: "lock_type_not_match", startTs, key: user, pessimistic: false });
}

function lockedByOthers({ startTs }: Locking, user: Key, lock: Lock): Outcome<never> {
  const info = holdersInfoOf(lock, user, (holder) => holder.startTs !== startTs);
  return refused({ type: "locked", info });
}

function lockFree(
  { reader, draft }: Work,
  txn: Locking,
  user: Key,
  mustNotExist: boolean,
  others: readonly Lock[] = [],
): Outcome<KeyLocked> {
  assert(others.length === 0 || txn.isShared, "only a shared lock joins other holders");
  assert(others.length < MAX_HOLDERS, "a shared lock has room for its new holder");
  const key = encodeKey(user);
  const versions = reader.versions(key);
  const newest = versions.newest();
  const isNewer = newest !== undefined && newest.commitTs > txn.forUpdateTs;
  if (isNewer && !txn.allowsConflict) return refused(conflict(txn, user, newest));
  if (isRolledBack(versions, newest, txn.startTs)) {
    return refused({ type: "pessimistic_lock_rolled_back", startTs: txn.startTs, key: user });
  }
  const isRead = txn.returnsValue || isNewer;
  const needsData = isRead || txn.checksExistence || mustNotExist || txn.onlyIfExists;
  const readTs = isNewer ? newest.commitTs : txn.forUpdateTs;
  const data = needsData ? existing(versions, newest, readTs) : undefined;
  if (mustNotExist && data !== undefined) {
    // A write conflict takes precedence over `already_exists`: the client's snapshot is stale.
    return refused(isNewer ? conflict(txn, user, newest) : alreadyExists(user, data));
  }
  if (txn.onlyIfExists && data === undefined) {
    if (isNewer) return refused(conflict(txn, user, newest));
    return done({ value: undefined, exists: false, expiresAtMs: 0, conflictTs: undefined });
  }
  const isWritten = newest !== undefined && newest.commitTs > txn.startTs;
  const unseen =
    txn.mayHaveRead && isWritten ? versions.changeBetween(txn.startTs, readTs) : undefined;
  // A value that has only expired is no update that could be lost.
  if (unseen !== undefined && unseen.commitTs > txn.startTs) {
    draft.protection = "locksAtNewTimestamp";
    return refused(conflict(txn, user, unseen));
  }
  assert(
    newest === undefined || newest.commitTs <= txn.forUpdateTs || txn.allowsConflict,
    "only fair locking passes a version above the for-update ts",
  );
  const conflictTs = isNewer ? newest.commitTs : undefined;
  draft.putLock(key, {
    ...newLock(txn, lastChangeOf(versions, newest)),
    forUpdateTs: conflictTs ?? txn.forUpdateTs,
    lockedWithConflict: isNewer,
    sharedWith: txn.isShared ? others : undefined,
  });
  return done(keyLocked(reader, key, data, isRead, conflictTs));
}

/** True if the key has the transaction's rollback record, even below newer versions. */
function isRolledBack(
  versions: Versions,
  newest: Version | undefined,
  startTs: Timestamp,
): boolean {
  if (newest === undefined || newest.commitTs < startTs) return false;
  const atStart = newest.commitTs > startTs ? versions.atOrBefore(startTs) : newest;
  return atStart !== undefined && recordsRollback(atStart.commitTs, atStart.write, startTs);
}

/** The transaction already holds the lock: the request is repeated, or has a new for-update ts. */
function lockAgain(
  { reader, draft }: Work,
  txn: Locking,
  user: Key,
  mustNotExist: boolean,
  held: Lock,
): Outcome<KeyLocked> {
  assert(
    held.startTs === txn.startTs && held.type === "pessimistic",
    "a transaction renews only its own pessimistic lock",
  );
  assert(
    held.sharedWith === undefined || txn.isShared,
    "a shared lock does not count as an exclusive one",
  );
  const key = encodeKey(user);
  const isBehind = txn.allowsConflict && txn.forUpdateTs < held.forUpdateTs;
  const forUpdateTs = isBehind ? held.forUpdateTs : txn.forUpdateTs;
  const isRead = txn.returnsValue || txn.checksExistence || mustNotExist || isBehind;
  const put = isRead ? reader.versions(key).visibleAt(forUpdateTs, forUpdateTs) : undefined;
  const data = unexpired(put, forUpdateTs);
  if (mustNotExist && data !== undefined) {
    const isNewer = data.commitTs > txn.forUpdateTs;
    return refused(isNewer ? conflict(txn, user, data) : alreadyExists(user, data));
  }
  if (forUpdateTs > held.forUpdateTs) {
    // Heartbeats and readers may have raised the lock's TTL and `min_commit_ts`.
    draft.putLock(key, {
      ...held,
      primary: txn.primary,
      ttlMs: Math.max(txn.ttlMs, held.ttlMs),
      forUpdateTs,
      minCommitTs: maxTimestamp(txn.minCommitTs, held.minCommitTs),
    });
  }
  const conflictTs = isBehind ? held.forUpdateTs : undefined;
  return done(keyLocked(reader, key, data, txn.returnsValue || isBehind, conflictTs));
}

const newLock = (txn: Locking, lastChange: Lock["lastChange"]): Lock => ({
  type: "pessimistic",
  primary: txn.primary,
  startTs: txn.startTs,
  ttlMs: txn.ttlMs,
  shortValue: undefined,
  forUpdateTs: txn.forUpdateTs,
  txnSize: 0n,
  minCommitTs: txn.minCommitTs,
  secondaries: undefined,
  rollbackTs: [],
  lastChange,
  txnSource: 0n,
  lockedWithConflict: false,
  generation: 0,
  expiresAtMs: 0,
  sharedWith: undefined,
});

const keyLocked = (
  reader: MvccReader,
  key: Key,
  data: Version | undefined,
  isRead: boolean,
  conflictTs: Timestamp | undefined,
): KeyLocked => ({
  value: isRead && data !== undefined ? reader.value(key, data.write) : undefined,
  exists: data !== undefined,
  expiresAtMs: data?.write.expiresAtMs ?? 0,
  conflictTs,
});

const conflict = (txn: Locking, key: Key, newer: Version): Refusal =>
  conflictWithVersion(txn, key, newer, WriteConflict_Reason.PessimisticRetry);

const alreadyExists = (key: Key, data: Version): Refusal => ({
  type: "already_exists",
  key,
  existingStartTs: data.write.startTs,
});
