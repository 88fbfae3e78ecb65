/**
 * The reasons for which a command or a read fails, and their conversion to `KeyError`: a structured
 * field that clients switch on, or a message where TiKV uses one.
 */
import { unreachable } from "../base/assert.ts";
import { type Key, hex } from "../base/bytes.ts";
import type { Timestamp } from "../base/timestamp.ts";
import {
  AlreadyExist,
  type Assertion,
  AssertionFailed,
  CommitTsExpired,
  KeyError,
  LockInfo,
  Op,
  PrimaryMismatch,
  TxnLockNotFound,
  TxnNotFound,
  WriteConflict,
  type WriteConflict_Reason,
  WriteConflict_ReasonName,
} from "../protocol/gen/kvrpcpb.ts";
import type { RecordDamage } from "./read/reader.ts";
import { holdersOf, type Lock, type LockType } from "./record/lock.ts";

/** All keys are user keys. */
export type Refusal =
  /** Another transaction's lock conflicts. */
  | { readonly type: "locked"; readonly info: LockInfo }
  | {
      readonly type: "write_conflict";
      readonly startTs: Timestamp;
      /** The start ts of the conflicting transaction; 0 if it is not reported. */
      readonly conflictStartTs: Timestamp;
      readonly conflictCommitTs: Timestamp;
      readonly key: Key;
      readonly primary: Key;
      readonly reason: WriteConflict_Reason;
    }
  | { readonly type: "already_exists"; readonly key: Key; readonly existingStartTs: Timestamp }
  | {
      readonly type: "txn_lock_not_found";
      readonly startTs: Timestamp;
      readonly commitTs: Timestamp;
      readonly key: Key;
    }
  | { readonly type: "txn_not_found"; readonly startTs: Timestamp; readonly key: Key }
  | {
      readonly type: "commit_ts_expired";
      readonly startTs: Timestamp;
      readonly commitTs: Timestamp;
      readonly key: Key;
      readonly minCommitTs: Timestamp;
    }
  | {
      readonly type: "assertion_failed";
      readonly startTs: Timestamp;
      readonly key: Key;
      readonly assertion: Assertion;
      /** 0 if the key has no put or delete to report. */
      readonly existingStartTs: Timestamp;
      readonly existingCommitTs: Timestamp;
    }
  /**
   * The key is not the transaction's primary. `info` describes its lock, which names the primary.
   */
  | { readonly type: "primary_mismatch"; readonly info: LockInfo }
  /** The transaction to be rolled back has committed. */
  | {
      readonly type: "committed";
      readonly startTs: Timestamp;
      readonly commitTs: Timestamp;
      readonly key: Key;
    }
  | {
      readonly type: "pessimistic_lock_rolled_back";
      readonly startTs: Timestamp;
      readonly key: Key;
    }
  | {
      readonly type: "pessimistic_lock_not_found";
      readonly startTs: Timestamp;
      readonly key: Key;
      readonly reason: LockLoss;
    }
  | {
      readonly type: "lock_type_not_match";
      readonly startTs: Timestamp;
      readonly key: Key;
      /** Whether the lock that was found is a pessimistic one. */
      readonly pessimistic: boolean;
    }
  /** The transaction started below the GC safe point, so its snapshot may be incomplete. */
  | { readonly type: "too_old"; readonly startTs: Timestamp; readonly safePoint: Timestamp }
  | { readonly type: "invalid_txn_tso"; readonly startTs: Timestamp; readonly commitTs: Timestamp }
  /** A bound of a scan lies outside its region. */
  | { readonly type: "outside_region" }
  /** The request is inconsistent or unsupported. */
  | { readonly type: "invalid_request"; readonly detail: string }
  /** A record could not be read. */
  | { readonly type: "damaged"; readonly damage: RecordDamage };

/** The write conflict of a transaction with `version` of the user key `key`. */
export const conflictWithVersion = (
  { startTs, primary }: { readonly startTs: Timestamp; readonly primary: Key },
  key: Key,
  version: { readonly commitTs: Timestamp; readonly write: { readonly startTs: Timestamp } },
  reason: WriteConflict_Reason,
): Refusal => ({
  type: "write_conflict",
  startTs,
  conflictStartTs: version.write.startTs,
  conflictCommitTs: version.commitTs,
  key,
  primary,
  reason,
});

export type LockLoss =
  /** Another transaction holds the lock. */
  | "LockTsMismatch"
  /** The prewrite needs an exclusive lock, but the transaction holds a shared one. */
  | "LockIsShared"
  /** The lock is missing, and the key has a write record since the start ts. */
  | "LockMissingAmendFail"
  /** The key was locked again, at a for-update ts that the client does not expect. */
  | "LockForUpdateTsMismatch"
  /** A key that needs no lock has changed, so the lock on its row must have been lost. */
  | "NonLockKeyConflict";

/** The error that the client receives. */
export function keyErrorOf(refusal: Refusal): KeyError {
  switch (refusal.type) {
    case "locked":
      return KeyError.make({ locked: refusal.info });
    case "write_conflict":
      return writeConflict(refusal);
    case "already_exists":
      return KeyError.make({ alreadyExist: AlreadyExist.make({ key: refusal.key }) });
    case "txn_lock_not_found": {
      const { key, startTs, commitTs } = refusal;
      return KeyError.make({
        txnLockNotFound: TxnLockNotFound.make({ key }),
        retryable: text("TxnLockNotFound", { startTs, commitTs, key }),
      });
    }
    case "txn_not_found": {
      const { startTs, key: primaryKey } = refusal;
      return KeyError.make({ txnNotFound: TxnNotFound.make({ startTs, primaryKey }) });
    }
    case "commit_ts_expired": {
      const { startTs, commitTs: attemptedCommitTs, key, minCommitTs } = refusal;
      return KeyError.make({
        commitTsExpired: CommitTsExpired.make({ startTs, attemptedCommitTs, key, minCommitTs }),
      });
    }
    case "assertion_failed": {
      const { type: _, ...fields } = refusal;
      return KeyError.make({ assertionFailed: AssertionFailed.make(fields) });
    }
    case "primary_mismatch":
      return KeyError.make({ primaryMismatch: PrimaryMismatch.make({ lockInfo: refusal.info }) });
    default:
      return KeyError.make({ abort: abortText(refusal) });
  }
}

function writeConflict(refusal: Extract<Refusal, { type: "write_conflict" }>): KeyError {
  const { startTs, conflictStartTs, conflictCommitTs, key, primary, reason } = refusal;
  return KeyError.make({
    conflict: WriteConflict.make({
      startTs,
      conflictTs: conflictStartTs,
      key,
      primary,
      conflictCommitTs,
      reason,
    }),
    // Old clients check only the message.
    retryable: text("WriteConflict", {
      startTs,
      conflictStartTs,
      conflictCommitTs,
      key,
      primary,
      reason: WriteConflict_ReasonName(reason),
    }),
  });
}

type Aborting = Extract<
  Refusal,
  {
    type:
      | "committed"
      | "pessimistic_lock_rolled_back"
      | "pessimistic_lock_not_found"
      | "lock_type_not_match"
      | "too_old"
      | "invalid_txn_tso"
      | "outside_region"
      | "invalid_request"
      | "damaged";
  }
>;

/** The message of an error without its own `KeyError` field, using TiKV's name where it has one. */
function abortText(refusal: Aborting): string {
  const { type, ...fields } = refusal;
  switch (type) {
    case "committed":
      return text("Committed", fields);
    case "pessimistic_lock_rolled_back":
      return text("PessimisticLockRolledBack", fields);
    case "pessimistic_lock_not_found":
      return text("PessimisticLockNotFound", fields);
    case "lock_type_not_match":
      return text("LockTypeNotMatch", fields);
    case "too_old":
      // The same message as the client's own check, which programs and users recognise.
      return `GC life time is shorter than transaction duration, transaction starts at ${refusal.startTs}, GC safe point is ${refusal.safePoint}`;
    case "invalid_txn_tso":
      return text("InvalidTxnTso", fields);
    case "outside_region":
      return "InvalidReqRange: a bound of the scan lies outside its region; send each region only its part of the range";
    case "invalid_request":
      return `invalid request: ${refusal.detail}`;
    case "damaged": {
      const { cf, key, reason, offset } = refusal.damage;
      return `damaged record: ${reason} at offset ${offset} of ${cf} ${hex(key)}`;
    }
    default:
      return unreachable(type);
  }
}

/** Formats an error as TiKV does. The fields `key` and `primary` are printed in hex. */
function text(name: string, fields: Readonly<Record<string, unknown>>): string {
  const formatted = Object.entries(fields).map(([field, value]) => {
    const isKey = field === "key" || field === "primary";
    return `${snakeCase(field)}: ${isKey ? hex(value as Key) : String(value)}`;
  });
  return `${name} { ${formatted.join(", ")} }`;
}

const snakeCase = (name: string): string =>
  name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

const LOCK_OPS: Readonly<Record<LockType, Op>> = {
  put: Op.Put,
  delete: Op.Del,
  lock: Op.Lock,
  pessimistic: Op.PessimisticLock,
};

/** The `LockInfo` of `lock` on the user key `key`. */
export const lockInfoOf = (lock: Lock, key: Key): LockInfo =>
  LockInfo.make({
    primaryLock: lock.primary,
    lockVersion: lock.startTs,
    key,
    lockTtl: lock.ttlMs,
    txnSize: lock.txnSize,
    lockType: LOCK_OPS[lock.type],
    lockForUpdateTs: lock.forUpdateTs,
    useAsyncCommit: lock.secondaries !== undefined,
    minCommitTs: lock.minCommitTs,
    ...(lock.secondaries === undefined ? {} : { secondaries: lock.secondaries }),
  });

/**
 * As `lockInfoOf`, but a shared lock lists its `wanted` holders. Its other fields describe the
 * first of them, so that a client without shared locks resolves them one after another.
 */
export function holdersInfoOf(lock: Lock, key: Key, wanted: (holder: Lock) => boolean): LockInfo {
  if (lock.sharedWith === undefined) return lockInfoOf(lock, key);
  const holders = holdersOf(lock).filter(wanted);
  const sharedLockInfos = holders.map((holder) => lockInfoOf(holder, key));
  return LockInfo.make({ ...sharedLockInfos[0], lockType: Op.SharedLock, sharedLockInfos });
}
