/** The model of the requests that commit or roll back keys. */
import type { Key } from "../../../../engine/base/bytes.ts";
import { Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type {
  BatchRollbackRequest,
  CommitRequest,
  ResolveLockRequest,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { Expected } from "../match.ts";
import { changesData, commitTsOf, INVALID, isReserved, PROTECTED, rollbackOf } from "./records.ts";
import type { LockRecord, Table } from "./records.ts";

export function commitLock(table: Table, key: Key, lock: LockRecord, commitTs: bigint): void {
  const { op, startTs, value, expiresAtMs, hint } = lock;
  const hasRollback = lock.rollbackTs?.includes(commitTs) === true;
  if (op !== Op.PessimisticLock)
    table.putWrite(key, { op, startTs, value, expiresAtMs, hint, commitTs, hasRollback });
  table.unlock(key, startTs);
}

function commitKey(
  table: Table,
  key: Key,
  startTs: bigint,
  commitTs: bigint,
): Expected | undefined {
  const lock = table.lockOf(key, startTs);
  if (lock === undefined) {
    if (commitTsOf(table.row(key), startTs) !== undefined) return undefined;
    return { txnLockNotFound: { key }, retryable: /^TxnLockNotFound / };
  }
  const { minCommitTs } = lock;
  if (commitTs < minCommitTs)
    return { commitTsExpired: { key, startTs, attemptedCommitTs: commitTs, minCommitTs } };
  commitLock(table, key, lock, commitTs);
  return undefined;
}

/** The secondary key of an asynchronous commit is committed no earlier than it has promised. */
function resolveKey(table: Table, key: Key, startTs: bigint, ts: bigint): Expected | undefined {
  const lock = table.lockOf(key, startTs);
  const isLate = lock?.secondaries !== undefined && lock.primary !== key && ts < lock.minCommitTs;
  return commitKey(table, key, startTs, isLate ? lock.minCommitTs : ts);
}

function timestampError(startTs: bigint, commitTs: bigint | undefined): Expected | undefined {
  if (isReserved(startTs)) return INVALID;
  const isValid = commitTs === undefined || (commitTs > startTs && !isReserved(commitTs));
  return isValid ? undefined : { abort: /^InvalidTxnTso / };
}

export function modelCommit(table: Table, request: CommitRequest): Expected {
  const { startVersion: startTs } = request;
  let { commitVersion } = request;
  let error = timestampError(startTs, commitVersion);
  for (const key of request.keys) {
    if (!table.lockOf(key, startTs))
      commitVersion = commitTsOf(table.row(key), startTs) ?? commitVersion;
    error ??= commitKey(table, key, startTs, commitVersion);
  }
  return error === undefined ? { commitVersion } : table.discard({ error });
}

/**
 * Rolls back a transaction that has not committed the key. `collapses` drops the previous rollback.
 */
export function rollBack(
  table: Table,
  key: Key,
  startTs: bigint,
  { protects, collapses }: { readonly protects: boolean; readonly collapses: boolean },
): void {
  const lock = table.lockOf(key, startTs);
  if (lock !== undefined) table.unlock(key, startTs);
  const row = table.row(key);
  if (rollbackOf(row, startTs) !== undefined) return;
  const isProtected = lock === undefined ? protects : lock.primary === key || lock.generation > 0;
  const previous = table.before.get(key)?.writes.find(({ commitTs }) => commitTs <= startTs);
  if (previous?.commitTs === startTs) {
    const next = row.writes.findLast((write) => write.commitTs > startTs && changesData(write));
    const marked = { ...previous, hasRollback: true, fence: next?.commitTs ?? 0n };
    if (isProtected || lock === undefined) table.putWrite(key, marked);
    return;
  }
  if (collapses && previous?.op === Op.Rollback && previous.value !== PROTECTED) {
    table.update(key, { writes: row.writes.filter((write) => write !== previous) });
  }
  const value = isProtected ? PROTECTED : "";
  table.putWrite(key, { op: Op.Rollback, startTs, value, commitTs: startTs });
  // An async commit may yet land on this timestamp and overwrite the record.
  const [other] = row.locks;
  if (isProtected && other?.secondaries !== undefined && other.minCommitTs <= startTs) {
    table.putLock(key, { ...other, rollbackTs: [...(other.rollbackTs ?? []), startTs] });
  }
}

export function rollbackKey(table: Table, key: Key, startTs: bigint): Expected | undefined {
  if (commitTsOf(table.row(key), startTs) !== undefined) return { abort: /^Committed / };
  rollBack(table, key, startTs, { protects: false, collapses: true });
  return undefined;
}

export function modelRollback(
  table: Table,
  { keys, startVersion }: BatchRollbackRequest,
): Expected {
  let error = timestampError(startVersion, undefined);
  for (const key of keys) error ??= rollbackKey(table, key, startVersion);
  return error === undefined ? {} : table.discard({ error });
}

export function modelResolve(
  table: Table,
  request: ResolveLockRequest,
  keys: readonly Key[],
): Expected {
  const isNamed = request.keys.length > 0;
  const single = { txn: request.startVersion, status: request.commitVersion };
  let error: Expected | undefined;
  for (const { txn, status } of isNamed || single.txn > 0n ? [single] : request.txnInfos) {
    error ??= timestampError(txn, status || undefined);
    for (const key of keys) {
      if (!isNamed && table.lockOf(key, txn) === undefined) continue;
      error ??= status === 0n ? rollbackKey(table, key, txn) : resolveKey(table, key, txn, status);
    }
  }
  return error === undefined ? {} : table.discard({ error });
}
