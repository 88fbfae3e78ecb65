/**
 * Rollback, requested by the transaction's own client (`KvBatchRollback`) or by an old client that
 * met its lock (`KvCleanup`).
 */
import type { Key } from "../../base/bytes.ts";
import { Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { NO_TRAITS, type Traits } from "../../protocol/clients.ts";
import {
  type BatchRollbackRequest,
  BatchRollbackResponse,
  type CleanupRequest,
  CleanupResponse,
  type LockInfo,
} from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, type Work, evaluate } from "../evaluation.ts";
import { isExpired, rollbackKey } from "../key/rollback.ts";
import { encodeKey } from "../keys.ts";
import { done, refused } from "../outcome.ts";
import { isCounted, type Lock } from "../record/lock.ts";
import { lockInfoOf } from "../refusal.ts";
import { checkTimestamps } from "./request.ts";
import { REFUSE } from "./refuse.ts";

export const UNDECIDED =
  "the lock's transaction may still commit, and a store finishes it once it has expired: repeat the call";

export const keysOfRollback = (request: BatchRollbackRequest): readonly Key[] =>
  request.keys.map(encodeKey);

/**
 * Only the sender depends on these rollback records, so most are unprotected. The primary's is
 * protected. So is one that overlaps a commit record on a key without a lock, which may be the
 * primary.
 */
export const batchRollback = (
  view: KvView,
  request: BatchRollbackRequest,
  traits: Traits = NO_TRAITS,
): Evaluation<BatchRollbackResponse> =>
  evaluate(view, REFUSE.KvBatchRollback, (work) => {
    const { startVersion, keys } = request;
    const bad = checkTimestamps({ start_version: startVersion });
    if (bad !== undefined) return refused(bad);
    const startTs = Timestamp(startVersion);
    const all = new Set(keys);
    const named = traits.rollsBackUnchecked ? all : undefined;
    for (const key of keys) {
      const info = named && undecidedLock(work, key, startTs, named);
      if (info !== undefined) {
        work.draft.protection = "rollsBackUnchecked";
        return refused({ type: "locked", info });
      }
      work.draft.unfinished = countedLock(work, key, startTs, all);
      if (work.draft.unfinished !== undefined)
        return refused({ type: "invalid_request", detail: UNDECIDED });
      // The locks in other regions are resolved by the record of their primary key.
      const outcome = rollbackKey(work, key, startTs, ZERO_TIMESTAMP, named !== undefined);
      if (!outcome.ok) return outcome;
    }
    return done(BatchRollbackResponse.make());
  });

/**
 * If the primary key is not among `named`, the transaction may have committed. The client is then
 * shown its own lock with a TTL of 0: it resolves that at once by the primary key, and asks again.
 */
function undecidedLock(
  { reader }: Work,
  user: Key,
  startTs: Timestamp,
  named: ReadonlySet<Key>,
): LockInfo | undefined {
  const lock = reader.lockFor(encodeKey(user), startTs);
  if (lock?.startTs !== startTs || lock.type === "pessimistic" || named.has(lock.primary))
    return undefined;
  return lockInfoOf({ ...lock, ttlMs: 0 }, user);
}

/**
 * A lock that `isCounted` must follow its primary key, whatever the client. Unless `named` has that
 * key, the store resolves the request's locks by it, while the client repeats its call.
 */
function countedLock(
  { reader }: Work,
  user: Key,
  startTs: Timestamp,
  named: ReadonlySet<Key>,
): LockInfo | undefined {
  const lock = reader.lockFor(encodeKey(user), startTs);
  if (lock?.startTs !== startTs || !isCounted(lock) || named.has(lock.primary)) return undefined;
  const secondaries = [...named].filter((key) => {
    const other = reader.lockFor(encodeKey(key), startTs);
    const isOwn = other?.startTs === startTs && other.primary === lock.primary;
    return key !== user && isOwn && isCounted(other);
  });
  return { ...lockInfoOf(lock, user), secondaries };
}

export const keysOfCleanup = (request: CleanupRequest): readonly Key[] => [encodeKey(request.key)];

/**
 * Rolls back one key if its lock has expired. The caller resolves other locks by the response, so a
 * missing lock gets a protected rollback.
 */
export const cleanup = (
  view: KvView,
  request: CleanupRequest,
  traits: Traits = NO_TRAITS,
): Evaluation<CleanupResponse> =>
  evaluate(view, REFUSE.KvCleanup, (work) => {
    const { key, startVersion, currentTs } = request;
    const bad = checkTimestamps({ start_version: startVersion });
    if (bad !== undefined) return refused(bad);
    const startTs = Timestamp(startVersion);
    const lock = work.reader.lockFor(encodeKey(key), startTs);
    // A caller that names its time is shown a live lock as usual.
    const isDue = lock !== undefined && (currentTs === 0n || isExpired(lock, Timestamp(currentTs)));
    if (traits.cleansUpUnchecked && isDue && mayHaveCommitted(lock, key, startTs)) {
      work.draft.protection = "cleansUpUnchecked";
      work.draft.unfinished = lockInfoOf(lock, key);
      return refused({ type: "invalid_request", detail: UNDECIDED });
    }
    const outcome = rollbackKey(work, key, startTs, Timestamp(currentTs), true);
    if (outcome.ok) return done(CleanupResponse.make());
    if (outcome.refusal.type !== "committed") return outcome;
    return done(CleanupResponse.make({ commitVersion: outcome.refusal.commitTs }));
  });

/** True if the key is prewritten, and other keys can commit the transaction without it. */
function mayHaveCommitted(lock: Lock, user: Key, startTs: Timestamp): boolean {
  if (lock.startTs !== startTs || lock.type === "pessimistic") return false;
  return lock.secondaries !== undefined || lock.primary !== user;
}
