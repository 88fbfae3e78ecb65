/**
 * `PessimisticLock`: locks keys before the prewrite, so that the commit meets no write conflict. A
 * request locks all its keys or none.
 *
 * A conflicting lock is reported in the response and in `Evaluation.blockedBy`. The store decides
 * whether the request waits for it (`wait_timeout`).
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { Timestamp } from "../../base/timestamp.ts";
import { NO_TRAITS, type Traits } from "../../protocol/clients.ts";
import {
  Assertion,
  Op,
  OpName,
  PessimisticLockKeyResult,
  PessimisticLockKeyResultType,
  type PessimisticLockRequest,
  PessimisticLockResponse,
  PessimisticLockWakeUpMode,
} from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, type Work, evaluate } from "../evaluation.ts";
import { earlierExpiry } from "../expiry.ts";
import { type KeyLocked, type Locking, lockKey } from "../key/lock.ts";
import { encodeKey } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import { type Refusal, keyErrorOf } from "../refusal.ts";
import { checkOptionalTimestamps, checkTimestamps } from "./request.ts";
import { REFUSE } from "./refuse.ts";

export const keysOfPessimisticLock = (request: PessimisticLockRequest): readonly Key[] =>
  request.mutations.map(({ key }) => encodeKey(key));

/** True if the request also reads, so later commits must be above its for-update ts. */
export const readsWhatItLocks = (request: PessimisticLockRequest): boolean =>
  request.returnValues ||
  request.checkExistence ||
  request.mutations.some(({ assertion }) => assertion === Assertion.NotExist);

/** The locks of a request are all shared or all exclusive. */
export const locksShared = ({ mutations }: PessimisticLockRequest): boolean =>
  mutations[0]?.op === Op.SharedPessimisticLock;

export const pessimisticLock = (
  view: KvView,
  request: PessimisticLockRequest,
  isAwaited?: Locking["isAwaited"],
  traits: Traits = NO_TRAITS,
): Evaluation<PessimisticLockResponse> =>
  evaluate(view, REFUSE.KvPessimisticLock, (work) => lockAll(work, request, isAwaited, traits));

function lockAll(
  work: Work,
  request: PessimisticLockRequest,
  isAwaited: Locking["isAwaited"],
  traits: Traits,
): Outcome<PessimisticLockResponse> {
  const bad = check(request);
  if (bad !== undefined) return refused(bad);
  const txn = lockingOf(request, isAwaited, traits);
  const results: KeyLocked[] = [];
  for (const { key, assertion } of request.mutations) {
    const outcome = lockKey(work, txn, key, assertion === Assertion.NotExist);
    if (outcome.ok) results.push(outcome.value);
    else if (outcome.refusal.type === "locked")
      return done(blocked(work, request, outcome.refusal));
    else return outcome;
  }
  return done(responseOf(request, results));
}

function check(request: PessimisticLockRequest): Refusal | undefined {
  const { startVersion, forUpdateTs, minCommitTs, mutations } = request;
  const isShared = locksShared(request);
  const expected = isShared ? Op.SharedPessimisticLock : Op.PessimisticLock;
  const unsupported = mutations.find(({ op }) => op !== expected);
  if (unsupported !== undefined) {
    const detail = `${OpName(unsupported.op)} is not supported in a ${isShared ? "shared" : "pessimistic"} lock request`;
    return { type: "invalid_request", detail };
  }
  if (isShared && (isForced(request) || mutations.some(({ key }) => key === request.primaryLock))) {
    const detail = "a shared lock cannot be on the primary key or use WakeUpModeForceLock";
    return { type: "invalid_request", detail };
  }
  if (isForced(request) && mutations.length > 1) {
    const detail = "WakeUpModeForceLock requires a single key";
    return { type: "invalid_request", detail };
  }
  if (request.lockOnlyIfExists && !request.returnValues) {
    const detail = "LockIfExistsFailed: lock_only_if_exists without return_values";
    return { type: "invalid_request", detail };
  }
  return (
    checkTimestamps({ start_version: startVersion, for_update_ts: forUpdateTs }) ??
    checkOptionalTimestamps({ min_commit_ts: minCommitTs })
  );
}

const isForced = (request: PessimisticLockRequest): boolean =>
  request.wakeUpMode === PessimisticLockWakeUpMode.WakeUpModeForceLock;

const lockingOf = (
  request: PessimisticLockRequest,
  isAwaited: Locking["isAwaited"],
  traits: Traits,
): Locking => ({
  startTs: Timestamp(request.startVersion),
  primary: request.primaryLock,
  ttlMs: request.lockTtl,
  forUpdateTs: Timestamp(request.forUpdateTs),
  minCommitTs: Timestamp(request.minCommitTs),
  returnsValue: request.returnValues,
  checksExistence: request.checkExistence,
  onlyIfExists: request.lockOnlyIfExists,
  allowsConflict: isForced(request),
  isShared: locksShared(request),
  mayHaveRead: traits.locksAtNewTimestamp && !request.returnValues && !isForced(request),
  isAwaited,
});

/** Discards the locks drafted so far: the request waits or fails as a whole. */
function blocked(
  work: Work,
  request: PessimisticLockRequest,
  refusal: Extract<Refusal, { type: "locked" }>,
): PessimisticLockResponse {
  work.draft.clear();
  work.draft.blockedBy = refusal.info;
  const failed = PessimisticLockKeyResult.make({
    type: PessimisticLockKeyResultType.LockResultFailed,
  });
  return PessimisticLockResponse.make({
    errors: [keyErrorOf(refusal)],
    ...(isForced(request) ? { results: [failed] } : {}),
  });
}

function responseOf(
  request: PessimisticLockRequest,
  results: readonly KeyLocked[],
): PessimisticLockResponse {
  assert(results.length === request.mutations.length, "a request locks all its keys or none");
  if (isForced(request)) {
    return PessimisticLockResponse.make({ results: results.map((key) => resultOf(request, key)) });
  }
  if (request.returnValues) {
    return PessimisticLockResponse.make({
      values: results.map(({ value }) => value ?? new Uint8Array(0)),
      notFounds: results.map(({ value }) => value === undefined),
      expiresAtMs: results.reduce((first, { expiresAtMs }) => earlierExpiry(first, expiresAtMs), 0),
    });
  }
  if (!request.checkExistence) return PessimisticLockResponse.make();
  return PessimisticLockResponse.make({ notFounds: results.map(({ exists }) => !exists) });
}

function resultOf(request: PessimisticLockRequest, locked: KeyLocked): PessimisticLockKeyResult {
  const { value, exists, conflictTs } = locked;
  const isConflict = conflictTs !== undefined;
  const reportsExistence = isConflict || request.returnValues || request.checkExistence;
  return PessimisticLockKeyResult.make({
    type: isConflict
      ? PessimisticLockKeyResultType.LockResultLockedWithConflict
      : PessimisticLockKeyResultType.LockResultNormal,
    existence: reportsExistence && exists,
    ...(value === undefined ? {} : { value }),
    ...(isConflict ? { lockedWithConflictTs: conflictTs } : {}),
  });
}
