/**
 * `ResolveLock`: commits or rolls back the locks of transactions whose status is known. It covers
 * the listed keys, or all locks in the region of one or several transactions.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { type ResolveLockRequest, ResolveLockResponse } from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, type Work, evaluate } from "../evaluation.ts";
import { commitKey } from "../key/commit.ts";
import { rollbackKey } from "../key/rollback.ts";
import { encodeKey } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import { type Chunk, lockedChunk, wholeChunk } from "./chunk.ts";
import { checkCommitTs, checkTimestamps } from "./request.ts";
import { REFUSE } from "./refuse.ts";
import { holdersOf } from "../record/lock.ts";

/** The request's keys, or the next batch of its locks within `range` if it lists none. */
export function chunkOfResolveLock(
  view: KvView,
  request: ResolveLockRequest,
  range: KeyRange,
): Chunk {
  if (request.keys.length > 0) return wholeChunk(request.keys.map(encodeKey));
  const statuses = txnStatusesOf(request);
  return lockedChunk(view, range, (lock) => statuses.has(lock.startTs), request.ranges);
}

/** The commit ts of each transaction, by start ts; 0 if it was rolled back. */
export function txnStatusesOf(request: ResolveLockRequest): ReadonlyMap<bigint, bigint> {
  const { startVersion, commitVersion, txnInfos } = request;
  if (startVersion > 0n) return new Map([[startVersion, commitVersion]]);
  return new Map(txnInfos.map(({ txn, status }) => [txn, status]));
}

/** Resolves the locks on the encoded `keys` of a chunk. */
export const resolveLock = (
  view: KvView,
  request: ResolveLockRequest,
  keys: readonly Key[],
): Evaluation<ResolveLockResponse> =>
  evaluate(view, REFUSE.KvResolveLock, (work) => {
    const statuses = txnStatusesOf(request);
    for (const [startTs, commitTs] of statuses) {
      const bad =
        checkTimestamps({ start_version: startTs }) ??
        (commitTs === 0n ? undefined : checkCommitTs(startTs, commitTs));
      if (bad !== undefined) return refused(bad);
    }
    if (request.keys.length > 0) return resolveNamed(work, request);
    return resolveFound(work, statuses, keys);
  });

function resolveNamed(work: Work, request: ResolveLockRequest): Outcome<ResolveLockResponse> {
  const { keys, startVersion, commitVersion } = request;
  const bad = checkTimestamps({ start_version: startVersion });
  if (bad !== undefined) return refused(bad);
  for (const user of keys) {
    const outcome = resolveKey(work, user, Timestamp(startVersion), Timestamp(commitVersion));
    if (!outcome.ok) return outcome;
  }
  return done(ResolveLockResponse.make());
}

/** Reads each lock again: another request may have resolved it between the scan and the latch. */
function resolveFound(
  work: Work,
  statuses: ReadonlyMap<bigint, bigint>,
  keys: readonly Key[],
): Outcome<ResolveLockResponse> {
  for (const key of keys) {
    const lock = work.reader.lock(key);
    if (lock === undefined) continue;
    const user = work.reader.userKey("lock", key);
    if (user === undefined) break;
    for (const { startTs } of holdersOf(lock)) {
      const commitTs = statuses.get(startTs);
      if (commitTs === undefined) continue;
      const outcome = resolveKey(work, user, startTs, Timestamp(commitTs));
      if (!outcome.ok) return outcome;
    }
  }
  return done(ResolveLockResponse.make());
}

function resolveKey(
  work: Work,
  user: Key,
  startTs: Timestamp,
  commitTs: Timestamp,
): Outcome<unknown> {
  if (commitTs === ZERO_TIMESTAMP) return rollbackKey(work, user, startTs, ZERO_TIMESTAMP, false);
  assert(commitTs > startTs, "the commit ts of a resolution has been validated");
  const outcome = commitKey(work, user, startTs, commitTs);
  if (outcome.ok || outcome.refusal.type !== "commit_ts_expired") return outcome;
  // A client that skips a key's prewrite reply may commit below that key's `minCommitTs`. The
  // transaction is decided, so the lock would stay for ever, and would stop reads and GC. Readers
  // and watches rely on `minCommitTs`, so the key is committed there.
  const lock = work.reader.lockFor(encodeKey(user), startTs)!;
  const isAsyncSecondary = lock.secondaries !== undefined && lock.primary !== user;
  return isAsyncSecondary ? commitKey(work, user, startTs, lock.minCommitTs) : outcome;
}
