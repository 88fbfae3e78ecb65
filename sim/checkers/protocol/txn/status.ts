/** The model of the requests that ask for the status of a transaction, or keep it alive. */
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import { Action, Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type {
  CheckSecondaryLocksRequest,
  CheckTxnStatusRequest,
  CleanupRequest,
  TxnHeartBeatRequest,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { Expected } from "../match.ts";
import { rollBack } from "./endings.ts";
import { commitTsOf, expectedLock, greatest, INVALID, isReserved, rollbackOf } from "./records.ts";
import type { LockRecord, Row, Table } from "./records.ts";

const hasExpired = ({ startTs, ttl }: LockRecord, now: bigint): boolean =>
  Number((now >> 18n) - (startTs >> 18n)) > ttl;

/** The commit timestamp, 0 after a rollback, or undefined if the key has no record of either. */
const recordedStatus = (row: Row, startTs: bigint): bigint | undefined =>
  commitTsOf(row, startTs) ?? (rollbackOf(row, startTs) && 0n);

export function modelStatus(table: Table, request: CheckTxnStatusRequest): Expected {
  const { primaryKey: key, lockTs: startTs, resolvingPessimisticLock } = request;
  if (isReserved(startTs)) return { error: INVALID };
  const lock = table.lockOf(key, startTs);
  const commitVersion = recordedStatus(table.row(key), startTs);
  if (lock !== undefined) {
    const isMisdirected = request.verifyIsPrimary && lock.primary !== key;
    if (isMisdirected && (lock.op !== Op.PessimisticLock || resolvingPessimisticLock)) {
      return { error: { primaryMismatch: { lockInfo: expectedLock(key, lock) } } };
    }
    const isStale = isMisdirected || (lock.hadConflict && commitVersion !== undefined);
    if (!isStale) return statusOfLock(table, request, lock);
    table.unlock(key, startTs);
  }
  if (commitVersion !== undefined) return { commitVersion };
  if (!request.rollbackIfNotExist)
    return table.discard({ error: { txnNotFound: { startTs, primaryKey: key } } });
  if (resolvingPessimisticLock) return { action: Action.LockNotExistDoNothing };
  rollBack(table, key, startTs, { protects: true, collapses: false });
  return { action: Action.LockNotExistRollback };
}

function statusOfLock(table: Table, request: CheckTxnStatusRequest, lock: LockRecord): Expected {
  const { primaryKey: key, callerStartTs: caller, currentTs } = request;
  const alive = (shown: LockRecord, mayBypass: boolean): Expected => ({
    lockTtl: shown.ttl,
    lockInfo: expectedLock(shown.primary, shown),
    action: mayBypass ? Action.MinCommitTSPushed : Action.NoAction,
  });
  if (lock.secondaries !== undefined && !request.forceSyncCommit) return alive(lock, false);
  if (hasExpired(lock, currentTs)) {
    if (lock.op === Op.PessimisticLock && request.resolvingPessimisticLock) {
      table.unlock(key, lock.startTs);
      return { action: Action.TTLExpirePessimisticRollback };
    }
    rollBack(table, key, lock.startTs, { protects: true, collapses: true });
    return { action: Action.TTLExpireRollback };
  }
  if (isReserved(caller) || lock.minCommitTs === 0n) return alive(lock, caller === MAX_TIMESTAMP);
  if (lock.minCommitTs > caller) return alive(lock, true);
  const pushed = { ...lock, minCommitTs: greatest(caller + 1n, currentTs) };
  table.putLock(key, pushed);
  return alive(pushed, true);
}

export function modelSecondaries(
  table: Table,
  { keys, startVersion }: CheckSecondaryLocksRequest,
): Expected {
  if (isReserved(startVersion)) return { error: INVALID };
  const locks: Expected[] = [];
  for (const key of keys) {
    const lock = table.lockOf(key, startVersion);
    if (lock !== undefined && lock.op !== Op.PessimisticLock) {
      locks.push(expectedLock(key, lock));
      continue;
    }
    if (lock !== undefined) table.unlock(key, startVersion);
    const commitTs = recordedStatus(table.row(key), startVersion);
    if (commitTs === undefined)
      rollBack(table, key, startVersion, { protects: true, collapses: true });
    return { commitTs };
  }
  return { locks };
}

export function modelCleanup(
  table: Table,
  { key, startVersion, currentTs }: CleanupRequest,
): Expected {
  if (isReserved(startVersion)) return { error: INVALID };
  const lock = table.lockOf(key, startVersion);
  if (lock !== undefined && currentTs > 0n && !hasExpired(lock, currentTs)) {
    return { error: { locked: expectedLock(key, lock) } };
  }
  const commitVersion = commitTsOf(table.row(key), startVersion);
  if (commitVersion === undefined)
    rollBack(table, key, startVersion, { protects: true, collapses: false });
  else if (lock !== undefined) table.unlock(key, startVersion);
  return { commitVersion };
}

export function modelHeartbeat(table: Table, request: TxnHeartBeatRequest): Expected {
  const { primaryLock: key, startVersion: startTs } = request;
  if (request.minCommitTs === MAX_TIMESTAMP) return { error: INVALID };
  const lock = table.lockOf(key, startTs);
  if (lock === undefined) return { error: { txnNotFound: { startTs, primaryKey: key } } };
  const ttl = Math.max(lock.ttl, request.adviseLockTtl);
  const minCommitTs = greatest(lock.minCommitTs, lock.generation > 0 ? request.minCommitTs : 0n);
  if (ttl !== lock.ttl || minCommitTs !== lock.minCommitTs)
    table.putLock(key, { ...lock, ttl, minCommitTs });
  return { lockTtl: ttl };
}
