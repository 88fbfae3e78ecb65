/**
 * Prewrites one key: checks its lock and write records for conflicts, and computes the new lock.
 */
import { assert } from "../../base/assert.ts";
import {
  maxTimestamp,
  nextTimestamp,
  ZERO_TIMESTAMP,
  type Timestamp,
} from "../../base/timestamp.ts";
import { PrewriteRequest_PessimisticAction } from "../../protocol/gen/kvrpcpb.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import type { MvccReader } from "../read/reader.ts";
import type { Version, Versions } from "../read/versions.ts";
import { hasLongValue, SHORT_VALUE_BYTES } from "../record/fields.ts";
import { type LastChange, UNKNOWN_CHANGE } from "../record/last-change.ts";
import { canShare, holdersOf, type Lock, type LockType } from "../record/lock.ts";
import { type LockLoss, type Refusal, holdersInfoOf } from "../refusal.ts";
import { lastChangeOf } from "./change.ts";
import { checkAbsence, checkAssertion, checkNewer } from "./constraint.ts";
import { type KeyMutation, type Prewriting, isPessimistic, mustNotExist } from "./mutation.ts";

const { DO_PESSIMISTIC_CHECK } = PrewriteRequest_PessimisticAction;

export type Prewritten =
  /** Nothing to write: the key is already prewritten, or the mutation is only a check. */
  | { readonly type: "kept"; readonly minCommitTs: Timestamp }
  /** A later flush of the transaction has written the key. */
  | { readonly type: "stale" }
  | {
      readonly type: "locked";
      readonly lock: Lock;
      /** The transaction's earlier lock on the key. */
      readonly replaced: Lock | undefined;
      /** A value too long for the lock. */
      readonly longValue: Uint8Array | undefined;
      /**
       * The lock's `min_commit_ts` for async commit or 1PC. 0 if the transaction uses two-phase
       * commit, or must fall back to it.
       */
      readonly minCommitTs: Timestamp;
    };

/** The lock that the transaction already has on the key. */
type Held =
  /** `others` hold a shared lock that the transaction joins. */
  | { readonly type: "none"; readonly others?: readonly Lock[] }
  | { readonly type: "pessimistic"; readonly lock: Lock }
  | { readonly type: "prewritten"; readonly lock: Lock };

/** The key's newest version; undefined as a whole if the write records were not read. */
type NewestVersion = { readonly version: Version | undefined } | undefined;

const NOT_HELD: Held = { type: "none" };

export function prewriteKey(
  reader: MvccReader,
  txn: Prewriting,
  mutation: KeyMutation,
): Outcome<Prewritten> {
  const met = ownLock(reader, txn, mutation);
  if (!met.ok) return met;
  const held = met.value;
  if (held === "stale") return done({ type: "stale" });
  if (held.type === "prewritten" && txn.generation === 0) {
    // A repeated prewrite keeps the existing lock, so 1PC is no longer possible.
    const { secondaries, minCommitTs } = held.lock;
    const inTwoPhases = secondaries === undefined || txn.commitKind === "one_phase";
    return done({ type: "kept", minCommitTs: inTwoPhases ? ZERO_TIMESTAMP : minCommitTs });
  }
  const versions = reader.versions(mutation.key);
  const checked = checkVersions(versions, txn, mutation, held);
  if (!checked.ok) return checked;
  assert(
    checked.value !== undefined || held.type !== "none",
    "the versions of a key are checked unless the transaction has locked it",
  );
  assert(
    (checked.value?.version?.commitTs ?? ZERO_TIMESTAMP) <=
      maxTimestamp(txn.startTs, txn.forUpdateTs),
    "a prewrite passes only a version that its transaction could read",
  );
  if (mutation.type === "check_not_exists") {
    const minCommitTs = maxTimestamp(txn.minCommitTs, nextTimestamp(txn.startTs));
    return done({
      type: "kept",
      minCommitTs: txn.commitKind === "two_phase" ? ZERO_TIMESTAMP : minCommitTs,
    });
  }
  const lock = newLock(txn, mutation, held, lastChange(versions, mutation, held, checked.value));
  if (mutation.isShared) {
    const sharedWith = (held.type === "none" ? held.others : held.lock.sharedWith) ?? [];
    return done(withCommitTs(txn, { ...lock, sharedWith }, mutation, held));
  }
  return done(withCommitTs(txn, lock, mutation, held));
}

/** The transaction's lock on the key. Refuses if another transaction's lock conflicts. */
function ownLock(
  reader: MvccReader,
  txn: Prewriting,
  mutation: KeyMutation,
): Outcome<Held | "stale"> {
  const { startTs } = txn;
  const { user: key } = mutation;
  const lock = reader.lockFor(mutation.key, startTs);
  if (lock === undefined) return done(NOT_HELD);
  if (lock.startTs !== startTs && mutation.isShared && canShare(lock)) {
    return done({ type: "none", others: holdersOf(lock) });
  }
  if (lock.startTs === startTs && lock.sharedWith !== undefined && !mutation.isShared) {
    return refused(lockLost(txn, mutation, "LockIsShared"));
  }
  if (lock.startTs !== startTs) return refused(othersLock(txn, mutation, lock));
  if (lock.type === "pessimistic") {
    if (!isPessimistic(txn)) {
      return refused({ type: "lock_type_not_match", startTs, key, pessimistic: true });
    }
    // A different for-update ts means that the original lock was lost, and a delayed request locked
    // the key again. Another transaction may have written in between.
    const { expectedForUpdateTs: expected } = mutation;
    if (expected !== undefined && expected !== lock.forUpdateTs) {
      return refused(lockLost(txn, mutation, "LockForUpdateTsMismatch"));
    }
    return done({ type: "pessimistic", lock });
  }
  if (txn.generation > 0 && lock.generation >= txn.generation) return done("stale");
  if (lock.generation > 0 && mustNotExist(mutation) && lock.type === "put") {
    return refused({ type: "already_exists", key, existingStartTs: startTs });
  }
  return done({ type: "prewritten", lock });
}

function othersLock(txn: Prewriting, mutation: KeyMutation, lock: Lock): Refusal {
  if (mutation.action === DO_PESSIMISTIC_CHECK) return lockLost(txn, mutation, "LockTsMismatch");
  const info = holdersInfoOf(lock, mutation.user, () => true);
  // A pessimistic transaction already holds the row's lock, so it need not wait for this one. A TTL
  // of 0 lets the client resolve it at once.
  return { type: "locked", info: isPessimistic(txn) ? { ...info, lockTtl: 0 } : info };
}

/** Checks the key's write records. Returns the newest version if they were read. */
function checkVersions(
  versions: Versions,
  txn: Prewriting,
  mutation: KeyMutation,
  held: Held,
): Outcome<NewestVersion> {
  let newestRead: NewestVersion;
  if (mutation.action === DO_PESSIMISTIC_CHECK) {
    if (held.type === "none") {
      const amended = amend(versions, txn, mutation);
      if (!amended.ok) return amended;
      newestRead = amended.value;
    }
  } else {
    const newest = checkNewer(versions, txn, mutation);
    if (!newest.ok) return newest;
    // TiDB forgets a flushed delete, and sends an insert when the statement writes that key again.
    const isDeleted = held.type === "prewritten" && held.lock.type === "delete";
    const absent = isDeleted ? undefined : checkAbsence(versions, txn, mutation, newest.value);
    if (absent !== undefined) return refused(absent);
    newestRead = { version: newest.value };
  }
  // Only the first flush of a key checks its assertion.
  if (held.type === "prewritten") return done(newestRead);
  const failed = checkAssertion(versions, txn, mutation, newestRead);
  if (failed === undefined) return done(newestRead);
  // The assertion may have failed because the transaction has ended. Report that instead.
  const newer =
    newestRead === undefined ? checkNewer(versions, txn, mutation) : done(newestRead.version);
  if (!newer.ok) return newer;
  // As in TiKV, an insert over a value is a duplicate before it is a failed assertion.
  return refused(checkAbsence(versions, txn, mutation, newer.value) ?? failed);
}

/**
 * Amends a lost pessimistic lock, which was only in a leader's memory or was acknowledged before it
 * was replicated. The prewrite may proceed if the key has no write record since the start ts, which
 * is a lower bound of the lost lock's for-update ts.
 */
function amend(versions: Versions, txn: Prewriting, mutation: KeyMutation): Outcome<NewestVersion> {
  const newest = versions.newest();
  if (newest !== undefined && newest.commitTs >= txn.startTs) {
    return refused(lockLost(txn, mutation, "LockMissingAmendFail"));
  }
  return done({ version: newest });
}

const lockLost = (txn: Prewriting, mutation: KeyMutation, reason: LockLoss): Refusal => ({
  type: "pessimistic_lock_not_found",
  startTs: txn.startTs,
  key: mutation.user,
  reason,
});

/** A lock that changes no value points to the last put or delete. */
function lastChange(
  versions: Versions,
  mutation: KeyMutation,
  held: Held,
  newestRead: NewestVersion,
): LastChange {
  if (mutation.type !== "lock" && mutation.type !== "lock_absent") return UNKNOWN_CHANGE;
  if (held.type !== "none") return held.lock.lastChange;
  return newestRead === undefined ? UNKNOWN_CHANGE : lastChangeOf(versions, newestRead.version);
}

const LOCK_TYPES: Readonly<Record<Exclude<KeyMutation["type"], "check_not_exists">, LockType>> = {
  put: "put",
  insert: "put",
  delete: "delete",
  lock: "lock",
  lock_absent: "lock",
};

function newLock(txn: Prewriting, mutation: KeyMutation, held: Held, change: LastChange): Lock {
  assert(mutation.type !== "check_not_exists", "a mere check takes no lock");
  const type = LOCK_TYPES[mutation.type];
  const before = held.type === "none" ? undefined : held.lock;
  assert(
    before === undefined || before.startTs === txn.startTs,
    "a prewrite replaces only a lock of its own transaction",
  );
  assert(
    held.type !== "prewritten" || held.lock.generation < txn.generation,
    "only a later flush replaces a prewritten lock",
  );
  assert(
    before?.sharedWith === undefined || mutation.isShared,
    "a prewrite keeps a shared lock shared",
  );
  const isShort = mutation.value.length <= SHORT_VALUE_BYTES;
  return {
    type,
    primary: txn.primary,
    startTs: txn.startTs,
    // Heartbeats and readers may have raised the existing lock's TTL and `min_commit_ts`.
    ttlMs: Math.max(txn.ttlMs, before?.ttlMs ?? 0),
    shortValue: type === "put" && isShort ? mutation.value : undefined,
    forUpdateTs: maxTimestamp(txn.forUpdateTs, before?.forUpdateTs ?? ZERO_TIMESTAMP),
    txnSize: txn.txnSize,
    minCommitTs: maxTimestamp(txn.minCommitTs, before?.minCommitTs ?? ZERO_TIMESTAMP),
    secondaries: secondariesOf(txn, mutation),
    rollbackTs: [],
    lastChange: change,
    txnSource: txn.txnSource,
    lockedWithConflict: false,
    generation: txn.generation,
    expiresAtMs: mutation.expiresAtMs,
  };
}

const NO_SECONDARIES: readonly never[] = [];

const secondariesOf = (txn: Prewriting, mutation: KeyMutation): Lock["secondaries"] =>
  txn.secondaries !== undefined && mutation.user !== txn.primary ? NO_SECONDARIES : txn.secondaries;

/**
 * Calculates `min_commit_ts` for async commit and 1PC. It is above `max_ts`, so no read at or below
 * that could have seen the commit. Falls back to two-phase commit above `max_commit_ts`.
 */
function withCommitTs(
  txn: Prewriting,
  lock: Lock,
  mutation: KeyMutation,
  held: Held,
): Extract<Prewritten, { type: "locked" }> {
  const inTwoPhases: Extract<Prewritten, { type: "locked" }> = {
    type: "locked",
    lock,
    replaced: held.type === "none" ? undefined : held.lock,
    longValue: hasLongValue(lock) ? mutation.value : undefined,
    minCommitTs: ZERO_TIMESTAMP,
  };
  if (txn.commitKind === "two_phase") return inTwoPhases;
  // A check changes no value, and its key may be unlisted: it must not decide the commit timestamp.
  const isCheck = mutation.type === "lock_absent";
  const floor = isCheck
    ? txn.startTs
    : maxTimestamp(maxTimestamp(txn.maxTs, txn.startTs), txn.forUpdateTs);
  const minCommitTs = maxTimestamp(lock.minCommitTs, nextTimestamp(floor));
  const isTooLate = txn.maxCommitTs !== ZERO_TIMESTAMP && minCommitTs > txn.maxCommitTs;
  if (isTooLate && !isCheck) return inTwoPhases;
  const { replaced, longValue } = inTwoPhases;
  const dated = lock.minCommitTs === minCommitTs ? lock : { ...lock, minCommitTs };
  return { type: "locked", lock: dated, replaced, longValue, minCommitTs };
}
