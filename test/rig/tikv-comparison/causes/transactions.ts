/** The accepted differences in the protocol of transactions. */
import type { Difference } from "../differences.ts";
import {
  callsFor,
  commitTsOf,
  hasFailed,
  hasRenewedLock,
  isCallOf,
  magnitudeOf,
  mayHaveCommitted,
  mutationsOf,
  requestOf,
  sharesLock,
  transactionOf,
} from "../history.ts";
import type { Json } from "../steps.ts";
import { type Cause, fieldAt, has, isEmpty, isTitled, says } from "./cause.ts";

export const TRANSACTION_CAUSES: readonly Cause[] = [
  { name: "unlocked-key", changesData: true, explains: checksUnlockedKey },
  { name: "renewed-lock", explains: keepsRaisedField },
  {
    name: "renewed-lock-lives",
    changesData: true,
    explains: (difference) => actsOnRaisedField(difference) || readsBelowPushedLock(difference),
  },
  { name: "overlapped-rollback", changesData: true, explains: remembersOverlappedRollback },
  { name: "second-commit", changesData: true, explains: namesFirstCommit },
  { name: "committed-prewrite", explains: namesCommitInPrewrite },
  { name: "late-secondary", changesData: true, explains: commitsLateSecondary },
  { name: "resolution-below-start", changesData: true, explains: refusesResolution },
  { name: "shared-primary", changesData: true, explains: looksBelowSharedLock },
  { name: "late-shared-lock", changesData: true, explains: refusesLateSharedLock },
  { name: "flushed-delete", changesData: true, explains: insertsOverFlushedDelete },
  {
    name: "shared-lock-kept",
    explains: ({ step, replies }) =>
      isTitled(
        step,
        "KvPrewrite the prewrite of a lost shared lock",
        "KvPessimisticLock the upgrade of a shared lock",
      ) && isEmpty(replies.rutile),
  },
  {
    name: "whole-fallback",
    explains: ({ step, path, rutile }) =>
      isTitled(step, "KvScanLock the first lock of a prewrite that falls back at its second") &&
      /^locks\.(useAsyncCommit|secondaries)$/.test(path) &&
      rutile === undefined,
  },
  {
    name: "blocked-flush",
    explains: ({ step, replies }) =>
      isTitled(step, "KvGet the free key of a flush that has met a lock") &&
      replies.rutile["notFound"] === true,
  },
];

/** Rutile refuses a key that has the action `SKIP_PESSIMISTIC_CHECK`, which TiKV has passed. */
function checksUnlockedKey({ step, replies }: Difference): boolean {
  const request = requestOf(step);
  const actions = (request["pessimisticActions"] ?? []) as string[];
  const unlocked = mutationsOf(step).filter((_, i) => actions[i] === "SKIP_PESSIMISTIC_CHECK");
  if (!isCallOf(step, "KvPrewrite") || unlocked.length === 0) return false;
  const { rutile } = replies;
  const refusedKey =
    fieldAt(rutile, "errors.alreadyExist.key") ??
    fieldAt(rutile, "errors.assertionFailed.key") ??
    fieldAt(rutile, "errors.conflict.key");
  return (
    says(rutile, "errors.abort", /NonLockKeyConflict/) ||
    unlocked.some(({ key }) => key === refusedKey)
  );
}

function keepsRaisedField(difference: Difference): boolean {
  const { step, path, tikv, rutile, parents } = difference;
  const isOfLock =
    "lockVersion" in parents.tikv || isCallOf(step, "KvCheckTxnStatus", "KvTxnHeartBeat");
  return (
    isOfLock &&
    /(^|\.)(lockTtl|minCommitTs)$/.test(path) &&
    magnitudeOf(rutile) > magnitudeOf(tikv) &&
    hasRenewedLock(difference.earlier, parents.tikv["lockVersion"] ?? transactionOf(step))
  );
}

/** The lock has expired only in TiKV, or only Rutile knows the promise to a reader. */
function actsOnRaisedField(difference: Difference): boolean {
  const { step, replies } = difference;
  const txn = transactionOf(step);
  if (!hasRenewedLock(difference.earlier, txn)) return false;
  if (callsFor(difference.earlier, txn, "KvTxnHeartBeat", "KvCheckTxnStatus").length === 0)
    return false;
  const { tikv, rutile } = replies;
  if (isCallOf(step, "KvCheckTxnStatus"))
    return says(tikv, "action", /^TTLExpire/) && has(rutile, "lockInfo");
  if (isCallOf(step, "KvCleanup")) return isEmpty(tikv) && has(rutile, "error.locked");
  return isCallOf(step, "KvCommit", "KvResolveLock") && has(rutile, "error.commitTsExpired");
}

/** A read meets a lock in TiKV whose transaction had promised to commit after that read. */
function readsBelowPushedLock({ step, replies: { tikv, rutile }, earlier }: Difference): boolean {
  if (!isCallOf(step, "KvGet", "KvBatchGet", "KvScan")) return false;
  if (has(rutile, "status") || has(rutile, "regionError") || has(rutile, "error.abort"))
    return false;
  const version = magnitudeOf(requestOf(step)["version"]);
  return [tikv, ...((tikv["pairs"] ?? []) as Json[])].some((part) => {
    const txn = fieldAt(part, "error.locked.lockVersion");
    const promises = callsFor(earlier, txn, "KvCheckTxnStatus", "KvTxnHeartBeat").map(
      ({ step: sent, reply }) =>
        fieldAt(reply, "lockInfo.minCommitTs") ?? requestOf(sent)["minCommitTs"],
    );
    return hasRenewedLock(earlier, txn) && promises.some((ts) => magnitudeOf(ts) > version);
  });
}

/** Rutile knows of a rollback whose start timestamp is another transaction's commit timestamp. */
function remembersOverlappedRollback(difference: Difference): boolean {
  const { step, earlier, replies } = difference;
  const txn = transactionOf(step);
  const isCommitTs = earlier.some(
    ({ step: sent, reply }) => commitTsOf(sent) === txn && !hasFailed(reply),
  );
  const rollbacks = callsFor(difference.earlier, txn, "KvBatchRollback", "KvResolveLock");
  if (txn === undefined || !isCommitTs || rollbacks.length === 0) return false;
  const { tikv, rutile } = replies;
  if (isCallOf(step, "KvCheckTxnStatus"))
    return (
      isEmpty(rutile) && (has(tikv, "error.txnNotFound") || says(tikv, "action", /^LockNotExist/))
    );
  return (
    fieldAt(rutile, "errors.conflict.reason") === "SelfRolledBack" ||
    says(rutile, "errors.abort", /^PessimisticLockRolledBack/)
  );
}

/** TiKV repeats the request's timestamp, and Rutile names the one at which a key has committed. */
function namesFirstCommit({ step, path, tikv, rutile, earlier }: Difference): boolean {
  if (!isCallOf(step, "KvCommit") || path !== "commitVersion") return false;
  const commitTimestamps = callsFor(
    earlier,
    transactionOf(step),
    "KvCommit",
    "KvResolveLock",
    "KvPrewrite",
  ).flatMap(({ step: sent, reply }) => [
    commitTsOf(sent),
    reply["commitVersion"],
    reply["onePcCommitTs"],
  ]);
  return tikv !== undefined && rutile !== undefined && commitTimestamps.includes(rutile);
}

function namesCommitInPrewrite({ step, path, tikv, rutile, earlier }: Difference): boolean {
  const commits = callsFor(earlier, transactionOf(step), "KvCommit", "KvResolveLock");
  return (
    isCallOf(step, "KvPrewrite") &&
    (path === "minCommitTs" || path === "onePcCommitTs") &&
    tikv === undefined &&
    commits.some(({ step: sent, reply }) => rutile === (reply["commitVersion"] ?? commitTsOf(sent)))
  );
}

function commitsLateSecondary({ step, replies, earlier }: Difference): boolean {
  const key = fieldAt(replies.tikv, "error.commitTsExpired.key");
  const isAsyncSecondary = callsFor(earlier, transactionOf(step), "KvPrewrite").some(
    ({ step: sent, reply }) =>
      has(reply, "minCommitTs") &&
      requestOf(sent)["primaryLock"] !== key &&
      mutationsOf(sent).some((mutation) => mutation["key"] === key),
  );
  return isCallOf(step, "KvResolveLock") && isAsyncSecondary && isEmpty(replies.rutile);
}

function refusesResolution({ step, replies }: Difference): boolean {
  const [start, commit] = [transactionOf(step), commitTsOf(step)];
  return (
    isCallOf(step, "KvResolveLock") &&
    commit !== undefined &&
    magnitudeOf(commit) <= magnitudeOf(start) &&
    says(replies.rutile, "error.abort", /Invalid/)
  );
}

/** TiKV gives no status, so the earlier requests decide whether Rutile's is right. */
function looksBelowSharedLock({ step, replies: { tikv, rutile }, earlier }: Difference): boolean {
  const lockType = fieldAt(tikv, "error.primaryMismatch.lockInfo.lockType");
  if (!isCallOf(step, "KvCheckTxnStatus") || lockType !== "SharedLock") return false;
  const [txn, { primaryKey }] = [transactionOf(step), requestOf(step)];
  if (mayHaveCommitted(earlier, txn)) return has(rutile, "commitVersion");
  const rollbacks = callsFor(earlier, txn, "KvBatchRollback", "KvCheckTxnStatus").filter(
    ({ step: sent, reply }) =>
      says(reply, "action", /^(TTLExpire|LockNotExist)Rollback$/) ||
      (requestOf(sent)["keys"] as Json[] | undefined)?.includes(primaryKey!) === true,
  );
  return rollbacks.length > 0
    ? isEmpty(rutile)
    : has(rutile, "error.txnNotFound") || says(rutile, "action", /^LockNotExist/);
}

function refusesLateSharedLock(difference: Difference): boolean {
  const { step, replies } = difference;
  const prewrites = callsFor(difference.earlier, transactionOf(step), "KvPrewrite");
  return (
    isCallOf(step, "KvPessimisticLock") &&
    sharesLock(step) &&
    prewrites.some((one) => sharesLock(one.step)) &&
    says(replies.rutile, "errors.abort", /^LockTypeNotMatch/)
  );
}

/** TiKV finds a duplicate at a key that the transaction's last flush of it has deleted. */
function insertsOverFlushedDelete({ step, replies, earlier }: Difference): boolean {
  const key = fieldAt(replies.tikv, "errors.alreadyExist.key");
  const last = callsFor(earlier, transactionOf(step), "KvFlush")
    .flatMap(({ step: sent }) => mutationsOf(sent))
    .findLast((mutation) => mutation["key"] === key && mutation["op"] !== "CheckNotExists");
  return isCallOf(step, "KvFlush") && last?.["op"] === "Del" && isEmpty(replies.rutile);
}
