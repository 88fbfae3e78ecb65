/**
 * `CheckSecondaryLocks`, for async commit. The transaction has committed if all its keys are
 * prewritten. A key that has neither its lock nor its commit record gets a protected rollback, so
 * that the transaction can never commit.
 */
import type { Key } from "../../base/bytes.ts";
import { Timestamp } from "../../base/timestamp.ts";
import { NO_TRAITS, type Traits } from "../../protocol/clients.ts";
import {
  type CheckSecondaryLocksRequest,
  CheckSecondaryLocksResponse,
  LockInfo,
} from "../../protocol/gen/kvrpcpb.ts";
import { FINISHER_SOURCE } from "../../protocol/request-source.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, type Work, evaluate } from "../evaluation.ts";
import { txnStatusOf } from "../key/txn-status.ts";
import { collapse, dropPessimisticLock, leaveProtectedRollback } from "../key/rollback.ts";
import { encodeKey } from "../keys.ts";
import { done, refused } from "../outcome.ts";
import { asCounted, isCounted } from "../record/lock.ts";
import { lockInfoOf } from "../refusal.ts";
import { checkTimestamps } from "./request.ts";
import { REFUSE } from "./refuse.ts";

type SecondaryStatus =
  | { readonly type: "locked"; readonly info: LockInfo }
  | { readonly type: "committed"; readonly commitTs: Timestamp }
  | { readonly type: "rolled_back" };

export const keysOfCheckSecondaries = (request: CheckSecondaryLocksRequest): readonly Key[] =>
  request.keys.map(encodeKey);

export const checkSecondaries = (
  view: KvView,
  request: CheckSecondaryLocksRequest,
  traits: Traits = NO_TRAITS,
): Evaluation<CheckSecondaryLocksResponse> =>
  evaluate(view, REFUSE.KvCheckSecondaryLocks, (work) => {
    const { startVersion, keys } = request;
    const bad = checkTimestamps({ start_version: startVersion });
    if (bad !== undefined) return refused(bad);
    const locks: LockInfo[] = [];
    for (const key of keys) {
      const status = statusOf(work, key, Timestamp(startVersion));
      if (status.type === "committed") {
        return done(CheckSecondaryLocksResponse.make({ commitTs: status.commitTs }));
      }
      // One rolled-back key decides.
      if (status.type === "rolled_back") return done(rolledBack(work, key, startVersion, traits));
      locks.push(status.info);
    }
    if (request.context?.requestSource === FINISHER_SOURCE)
      for (const key of keys) markCounted(work, encodeKey(key), startVersion);
    return done(CheckSecondaryLocksResponse.make({ locks }));
  });

function markCounted({ reader, draft }: Work, key: Key, startTs: bigint): void {
  const lock = reader.lockFor(key, startTs);
  if (lock?.secondaries !== undefined && !isCounted(lock)) draft.putLock(key, asCounted(lock));
}

/**
 * A response without locks or commit ts means "rolled back". A client that overlooks it is shown a
 * lock of a two-phase commit instead, which makes it roll the primary key back.
 */
function rolledBack(
  { draft }: Work,
  key: Key,
  lockVersion: bigint,
  traits: Traits,
): CheckSecondaryLocksResponse {
  if (!traits.commitsMissingSecondaries) return CheckSecondaryLocksResponse.make();
  draft.protection = "commitsMissingSecondaries";
  return CheckSecondaryLocksResponse.make({ locks: [LockInfo.make({ key, lockVersion })] });
}

function statusOf(work: Work, user: Key, startTs: Timestamp): SecondaryStatus {
  const { reader } = work;
  const key = encodeKey(user);
  const lock = reader.lockFor(key, startTs);
  const isOwn = lock !== undefined && lock.startTs === startTs;
  if (isOwn && lock.type !== "pessimistic") {
    return { type: "locked", info: lockInfoOf(lock, user) };
  }
  // A pessimistic lock counts as no lock, because the key has not been prewritten.
  if (isOwn) dropPessimisticLock(work, user, lock);
  const txnStatus = txnStatusOf(reader, key, startTs);
  if (txnStatus.type !== "unknown") return txnStatus;
  leaveProtectedRollback(work, key, startTs, isOwn ? undefined : lock, txnStatus.overlapped);
  if (txnStatus.overlapped === undefined) collapse(work, key, startTs);
  return { type: "rolled_back" };
}
