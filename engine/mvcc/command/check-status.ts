/**
 * `CheckTxnStatus`: reads a transaction's status from its primary key, and rolls it back if its
 * lock has expired. A client calls this before it resolves a lock, so a status of committed or
 * rolled back must be final.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import {
  MAX_TIMESTAMP,
  Timestamp,
  ZERO_TIMESTAMP,
  maxTimestamp,
  nextTimestamp,
  physicalOf,
} from "../../base/timestamp.ts";
import { NO_TRAITS, type Traits } from "../../protocol/clients.ts";
import {
  Action,
  type CheckTxnStatusRequest,
  CheckTxnStatusResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, type Work, evaluate } from "../evaluation.ts";
import { txnStatusOf } from "../key/txn-status.ts";
import {
  type MissingLockStatus,
  dropPessimisticLock,
  isExpired,
  rollbackLock,
  checkMissingLock,
} from "../key/rollback.ts";
import { encodeKey } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import type { Lock } from "../record/lock.ts";
import { lockInfoOf } from "../refusal.ts";
import { checkTimestamps } from "./request.ts";
import { REFUSE } from "./refuse.ts";

type Status =
  | MissingLockStatus
  | { readonly type: "ttl_expired" }
  | { readonly type: "pessimistic_rolled_back" }
  /** `pushed`: the transaction cannot commit at or below the caller's start ts. */
  | { readonly type: "uncommitted"; readonly lock: Lock; readonly pushed: boolean };

/** The longest that the Rust client lets a lock live without a heartbeat. */
const MISSING_PRIMARY_MS = 20_000;

export const keysOfCheckStatus = (request: CheckTxnStatusRequest): readonly Key[] => [
  encodeKey(request.primaryKey),
];

export const checkStatus = (
  view: KvView,
  request: CheckTxnStatusRequest,
  traits: Traits = NO_TRAITS,
): Evaluation<CheckTxnStatusResponse> =>
  evaluate(view, REFUSE.KvCheckTxnStatus, (work) => {
    const bad = checkTimestamps({ lock_ts: request.lockTs });
    if (bad !== undefined) return refused(bad);
    const lock = work.reader.lockFor(encodeKey(request.primaryKey), request.lockTs);
    const status =
      lock !== undefined && lock.startTs === request.lockTs
        ? ofLock(work, request, lock, traits)
        : ofMissing(work, request, lock, traits);
    if (!status.ok) return status;
    const isUnwritten = traits.takesExpiryForRollback && request.resolvingPessimisticLock;
    const response = responseOf(isUnwritten ? withoutVerdict(status.value) : status.value);
    return done(traits.commitsMissingSecondaries ? forCleanup(work, request, response) : response);
  });

/**
 * A pessimistic lock may name a former primary key. So a rollback record that was written for the
 * trait `takesExpiryForRollback` must not make a correct client undo the transaction's prewrites.
 * The defective client reads no action, and takes these for a rollback as before.
 */
function withoutVerdict(status: Status): Status {
  if (status.type === "ttl_expired") return { type: "pessimistic_rolled_back" };
  const isRolledBack = status.type === "lock_not_exist" || status.type === "rolled_back";
  return isRolledBack ? { type: "lock_not_exist_do_nothing" } : status;
}

/** The status of a transaction without a lock on the key. `other` is another transaction's lock. */
function ofMissing(
  work: Work,
  request: CheckTxnStatusRequest,
  other: Lock | undefined,
  traits: Traits,
): Outcome<MissingLockStatus> {
  const { primaryKey, lockTs, currentTs, rollbackIfNotExist, resolvingPessimisticLock } = request;
  const asked = !rollbackIfNotExist
    ? "error"
    : resolvingPessimisticLock
      ? "nothing"
      : "protected_rollback";
  const isOld =
    physicalOf(Timestamp(currentTs)) - physicalOf(Timestamp(lockTs)) > MISSING_PRIMARY_MS;
  // A pessimistic lock may name a former primary key, whose rollback would decide nothing.
  const isStalled = asked === "error" && isOld && !resolvingPessimisticLock;
  const protection =
    traits.stallsAtMissingPrimary && isStalled
      ? "stallsAtMissingPrimary"
      : asked === "nothing" && traits.takesExpiryForRollback
        ? "takesExpiryForRollback"
        : undefined;
  const action = protection === undefined ? asked : "protected_rollback";
  const status = checkMissingLock(work, primaryKey, Timestamp(lockTs), other, action);
  if (status.ok && status.value.type === "lock_not_exist") work.draft.protection = protection;
  return status;
}

/**
 * Rust's `cleanup_locks` decides an asynchronous commit by the listed keys alone: it rolls back a
 * transaction that has only a primary key, and may commit below that key's `min_commit_ts`. So the
 * list includes the primary key. The action keeps the client from caching the status, which it must
 * ask for again if a key is missing (`check-secondaries.ts`).
 */
function forCleanup(
  { draft }: Work,
  { callerStartTs, currentTs, primaryKey }: CheckTxnStatusRequest,
  response: CheckTxnStatusResponse,
): CheckTxnStatusResponse {
  const { lockInfo } = response;
  if (lockInfo?.useAsyncCommit !== true || callerStartTs !== 0n || currentTs !== MAX_TIMESTAMP)
    return response;
  draft.protection = "commitsMissingSecondaries";
  const secondaries = [...lockInfo.secondaries, primaryKey];
  return { ...response, action: Action.MinCommitTSPushed, lockInfo: { ...lockInfo, secondaries } };
}

function ofLock(
  work: Work,
  request: CheckTxnStatusRequest,
  lock: Lock,
  traits: Traits,
): Outcome<Status> {
  assert(lock.startTs === request.lockTs, "a transaction's status is read from its own lock");
  const { primaryKey, resolvingPessimisticLock } = request;
  const isPessimistic = lock.type === "pessimistic";
  const verifies = request.verifyIsPrimary || (traits.cleansUpUnchecked && !isPessimistic);
  if (verifies && lock.primary !== primaryKey) {
    if (!isPessimistic || resolvingPessimisticLock) {
      return refused({ type: "primary_mismatch", info: lockInfoOf(lock, primaryKey) });
    }
    // A prewritten lock names this key as its primary, but this pessimistic lock names another. It
    // is left over from before the transaction changed its primary, and counts as missing.
    const verdict = ofMissing(work, request, undefined, traits);
    if (verdict.ok) dropPessimisticLock(work, primaryKey, lock);
    return verdict;
  }
  if (lock.secondaries !== undefined && !request.forceSyncCommit) {
    // Under async commit all keys decide together: the client must call `CheckSecondaryLocks`.
    // Some never do. One that asks at the greatest timestamp is about to, whatever the lock's age.
    const currentTs = Timestamp(request.currentTs);
    if (currentTs !== MAX_TIMESTAMP && isExpired(lock, currentTs))
      work.draft.unfinished = lockInfoOf(lock, primaryKey);
    return done({ type: "uncommitted", lock, pushed: false });
  }
  const over = isPessimistic
    ? ofPessimistic(work, request, lock, traits)
    : ofPrewritten(work, request, lock);
  return done(over ?? push(work, request, lock));
}

/** The status if the pessimistic primary lock is stale or expired; undefined if it is live. */
function ofPessimistic(
  work: Work,
  request: CheckTxnStatusRequest,
  lock: Lock,
  traits: Traits,
): Status | undefined {
  const { primaryKey } = request;
  if (lock.lockedWithConflict) {
    // A lock with conflict ignores newer versions, so it may postdate its transaction's end.
    const txnStatus = txnStatusOf(work.reader, encodeKey(primaryKey), lock.startTs);
    if (txnStatus.type !== "unknown") {
      dropPessimisticLock(work, primaryKey, lock);
      return txnStatus;
    }
  }
  if (!isExpired(lock, Timestamp(request.currentTs))) return undefined;
  if (request.resolvingPessimisticLock && traits.takesExpiryForRollback) {
    work.draft.protection = "takesExpiryForRollback";
  } else if (request.resolvingPessimisticLock) {
    // Write no rollback record: the transaction may continue with another primary key.
    dropPessimisticLock(work, primaryKey, lock);
    return { type: "pessimistic_rolled_back" };
  }
  rollbackLock(work, primaryKey, lock, true);
  return { type: "ttl_expired" };
}

function ofPrewritten(work: Work, request: CheckTxnStatusRequest, lock: Lock): Status | undefined {
  assert(
    lock.secondaries === undefined || request.forceSyncCommit,
    "the primary key alone does not decide an asynchronous commit",
  );
  if (!isExpired(lock, Timestamp(request.currentTs))) return undefined;
  rollbackLock(work, request.primaryKey, lock, true);
  return { type: "ttl_expired" };
}

/** Pushes the lock's `min_commit_ts` above the caller's start ts, if the lock allows it. */
function push({ draft }: Work, request: CheckTxnStatusRequest, lock: Lock): Status {
  assert(
    lock.secondaries === undefined || request.forceSyncCommit,
    "the lock of an asynchronous commit is not pushed",
  );
  const callerStartTs = Timestamp(request.callerStartTs);
  // A read at `MAX_TIMESTAMP` is ordered before any uncommitted transaction, without a push.
  if (callerStartTs === MAX_TIMESTAMP) return { type: "uncommitted", lock, pushed: true };
  let pushed = lock;
  // A `min_commit_ts` of 0 means that the lock's client does not support being pushed.
  if (lock.minCommitTs !== ZERO_TIMESTAMP && callerStartTs >= lock.minCommitTs) {
    const currentTs = Timestamp(request.currentTs);
    const minCommitTs = maxTimestamp(nextTimestamp(callerStartTs), currentTs);
    pushed = { ...lock, minCommitTs };
    assert(minCommitTs > lock.minCommitTs, "a push raises min_commit_ts");
    draft.putLock(encodeKey(request.primaryKey), pushed);
  }
  const isAbove = callerStartTs !== ZERO_TIMESTAMP && pushed.minCommitTs > callerStartTs;
  return { type: "uncommitted", lock: pushed, pushed: isAbove };
}

const ACTIONS: Readonly<Record<Exclude<Status["type"], "committed" | "uncommitted">, Action>> = {
  rolled_back: Action.NoAction,
  ttl_expired: Action.TTLExpireRollback,
  lock_not_exist: Action.LockNotExistRollback,
  lock_not_exist_do_nothing: Action.LockNotExistDoNothing,
  pessimistic_rolled_back: Action.TTLExpirePessimisticRollback,
};

function responseOf(status: Status): CheckTxnStatusResponse {
  if (status.type === "committed") {
    return CheckTxnStatusResponse.make({ commitVersion: status.commitTs });
  }
  if (status.type === "uncommitted") {
    const { lock, pushed } = status;
    return CheckTxnStatusResponse.make({
      lockTtl: lock.ttlMs,
      action: pushed ? Action.MinCommitTSPushed : Action.NoAction,
      lockInfo: lockInfoOf(lock, lock.primary),
    });
  }
  return CheckTxnStatusResponse.make({ action: ACTIONS[status.type] });
}
