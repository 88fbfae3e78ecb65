/**
 * The checks of a prewrite against a key's write records: write conflicts, an earlier rollback of
 * the transaction, and the client's assertions that the key exists or does not.
 */
import { MAX_TIMESTAMP, maxTimestamp, Timestamp } from "../../base/timestamp.ts";
import {
  Assertion,
  AssertionLevel,
  PrewriteRequest_PessimisticAction,
  WriteConflict_Reason,
} from "../../protocol/gen/kvrpcpb.ts";
import { isExpiredAt } from "../expiry.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import type { Version, Versions } from "../read/versions.ts";
import { isBehindFence, isChange } from "../record/write.ts";
import { conflictWithVersion, type Refusal } from "../refusal.ts";
import { recordsRollback } from "./txn-status.ts";
import { type KeyMutation, type Prewriting, isPessimistic, mustNotExist } from "./mutation.ts";

/**
 * Refuses a write conflict. Otherwise returns the newest version that passes the check, if any.
 *
 * Every prewrite of a key that needs no pessimistic lock runs this check, also a repeated one: it
 * may arrive long after another client has committed or rolled back the transaction.
 */
export function checkNewer(
  versions: Versions,
  txn: Prewriting,
  mutation: KeyMutation,
): Outcome<Version | undefined> {
  let version = txn.noVersions ? undefined : versions.newest();
  for (; version !== undefined; version = versions.older()) {
    const verdict = checkConstraint(versions, txn, mutation, version);
    if (verdict !== "look_older") return verdict === "passes" ? done(version) : refused(verdict);
  }
  return done(undefined);
}

/** Checks one version for a conflict. `look_older` means that the next older version decides. */
function checkConstraint(
  versions: Versions,
  txn: Prewriting,
  mutation: KeyMutation,
  version: Version,
): "passes" | "look_older" | Refusal {
  const { startTs, forUpdateTs } = txn;
  const { commitTs, write } = version;
  const { user: key } = mutation;
  const conflict = (reason: WriteConflict_Reason, other: Version = version): Refusal =>
    conflictWithVersion(txn, key, other, reason);
  if (recordsRollback(commitTs, write, startTs))
    return conflict(WriteConflict_Reason.SelfRolledBack);
  if (commitTs <= startTs) return "passes";
  // A rollback record conflicts too: it may have collapsed this transaction's own.
  if (!isPessimistic(txn)) return conflict(WriteConflict_Reason.Optimistic);
  if (mutation.action === PrewriteRequest_PessimisticAction.DO_CONSTRAINT_CHECK) {
    return conflict(WriteConflict_Reason.LazyUniquenessCheck);
  }
  if (commitTs > forUpdateTs) {
    // Other transactions can write rollback records even while this one holds the row's lock.
    if (write.type === "rollback") return "look_older";
    return { type: "pessimistic_lock_not_found", startTs, key, reason: "NonLockKeyConflict" };
  }
  const atStart = versions.atOrBefore(startTs);
  return atStart !== undefined && recordsRollback(atStart.commitTs, atStart.write, startTs)
    ? conflict(WriteConflict_Reason.SelfRolledBack, atStart)
    : "passes";
}

/** The key's newest put, unless it is deleted, or has expired at `at`. */
export const existing = (
  versions: Versions,
  newest: Version | undefined,
  at: Timestamp,
): Version | undefined => unexpired(newestPut(versions, newest), at);

export const unexpired = (put: Version | undefined, at: Timestamp): Version | undefined =>
  put === undefined || isExpiredAt(put.write, at) ? undefined : put;

/** The latest timestamp at which the transaction has read. */
const lastReadTs = (txn: Prewriting): Timestamp => maxTimestamp(txn.startTs, txn.forUpdateTs);

/** `newest` is the key's newest write record. */
function newestPut(versions: Versions, newest: Version | undefined): Version | undefined {
  if (newest === undefined) return undefined;
  // `newest` has no newer version, so if it has a GC fence, the fence's version was collected.
  if (isBehindFence(newest.write, MAX_TIMESTAMP)) return undefined;
  if (newest.write.type === "put") return newest;
  if (newest.write.type === "delete") return undefined;
  return versions.visibleAt(newest.commitTs, MAX_TIMESTAMP);
}

/**
 * Refuses a failed existence assertion. `newest` is undefined if the write records have not been
 * read; only the strict level reads them for this check. A value that expires between the start ts
 * and the for-update ts satisfies both assertions, because the transaction may have seen either.
 */
export function checkAssertion(
  versions: Versions,
  txn: Prewriting,
  mutation: KeyMutation,
  newest: { readonly version: Version | undefined } | undefined,
): Refusal | undefined {
  const { assertion, user: key } = mutation;
  if (assertion === Assertion.None || txn.assertionLevel === AssertionLevel.Off) return undefined;
  if (newest === undefined && txn.assertionLevel !== AssertionLevel.Strict) return undefined;
  const latest = newest === undefined ? versions.newest() : newest.version;
  const at = assertion === Assertion.Exist ? txn.startTs : lastReadTs(txn);
  const data = existing(versions, latest, at);
  const holds = assertion === Assertion.Exist ? data !== undefined : data === undefined;
  if (holds) return undefined;
  const reported = data ?? (latest !== undefined && isChange(latest.write) ? latest : undefined);
  return {
    type: "assertion_failed",
    startTs: txn.startTs,
    key,
    assertion,
    existingStartTs: reported?.write.startTs ?? Timestamp(0n),
    existingCommitTs: reported?.commitTs ?? Timestamp(0n),
  };
}

/** Refuses an insert or a `check_not_exists` if the key has a value. */
export function checkAbsence(
  versions: Versions,
  txn: Prewriting,
  mutation: KeyMutation,
  newest: Version | undefined,
): Refusal | undefined {
  if (!mustNotExist(mutation)) return undefined;
  const data = existing(versions, newest, lastReadTs(txn));
  if (data === undefined) return undefined;
  return { type: "already_exists", key: mutation.user, existingStartTs: data.write.startTs };
}
