/** The model of `KvPessimisticLock` and `KVPessimisticRollback`. */
import type { Key } from "../../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import {
  Assertion,
  type Deadlock,
  type Mutation,
  Op,
  PessimisticLockKeyResultType,
  type PessimisticLockRequest,
  PessimisticLockWakeUpMode,
  type PessimisticRollbackRequest,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { ANY, type Expected, matches } from "../match.ts";
import {
  expectedHolders,
  greatest,
  hintAbove,
  INVALID,
  isReserved,
  newestPut,
  rollbackOf,
  visiblePut,
  writeConflict,
} from "./records.ts";
import type { LockRecord, Table, WriteRecord } from "./records.ts";

const { LockResultNormal, LockResultLockedWithConflict, LockResultFailed } =
  PessimisticLockKeyResultType;

type KeyResult =
  | { readonly error: Expected }
  | {
      readonly error?: undefined;
      readonly put: WriteRecord | undefined;
      readonly conflictTs: bigint;
    };

export const isForceLock = ({ wakeUpMode }: PessimisticLockRequest): boolean =>
  wakeUpMode === PessimisticLockWakeUpMode.WakeUpModeForceLock;

export const isSharedLock = ({ mutations }: PessimisticLockRequest): boolean =>
  mutations[0]?.op === Op.SharedPessimisticLock;

/** An exclusive request waits at `awaited`, so no new holder may share that key's lock. */
export function modelLock(table: Table, request: PessimisticLockRequest, awaited?: Key): unknown {
  if (isMalformed(request)) return { errors: [INVALID] };
  const puts: (WriteRecord | undefined)[] = [];
  const reads = request.returnValues || request.checkExistence;
  for (const mutation of request.mutations) {
    const { key } = mutation;
    const own = table.lockOf(key, request.startVersion);
    if (own !== undefined && own.op !== Op.PessimisticLock) {
      return table.discard({ errors: [{ abort: /^LockTypeNotMatch / }] });
    }
    const others = table.otherLocks(key, request.startVersion);
    const shares = isSharedLock(request) && (own !== undefined || key !== awaited);
    if (others.some(({ isShared }) => !(isShared && shares)))
      return blocked(table, request, key, others);
    const isHeld = own !== undefined && (shares || !own.isShared);
    const result = isHeld
      ? renew(table, request, mutation, own)
      : acquire(table, request, mutation);
    if (result.error !== undefined) return table.discard({ errors: [result.error] });
    const { put, conflictTs } = result;
    puts.push(put);
    if (!isForceLock(request)) continue;
    const hasConflict = conflictTs > 0n;
    const type = hasConflict ? LockResultLockedWithConflict : LockResultNormal;
    const value = hasConflict || request.returnValues ? put?.value : undefined;
    const existence = (hasConflict || reads) && put !== undefined;
    return { results: [{ type, value, existence, lockedWithConflictTs: conflictTs }] };
  }
  const expiries = puts.flatMap((put) => put?.expiresAtMs || []);
  return {
    expiresAtMs: request.returnValues && expiries.length > 0 ? Math.min(...expiries) : 0,
    values: request.returnValues ? puts.map((put) => put?.value) : [],
    notFounds: reads ? puts.map((put) => put === undefined) : [],
  };
}

function isMalformed(request: PessimisticLockRequest): boolean {
  const { mutations, primaryLock } = request;
  const isValid = isSharedLock(request)
    ? ({ op, key }: Mutation): boolean => op === Op.SharedPessimisticLock && key !== primaryLock
    : ({ op }: Mutation): boolean => op === Op.PessimisticLock;
  return (
    !mutations.every(isValid) ||
    (isForceLock(request) && (isSharedLock(request) || mutations.length > 1)) ||
    (request.lockOnlyIfExists && !request.returnValues) ||
    isReserved(request.startVersion) ||
    isReserved(request.forUpdateTs) ||
    request.minCommitTs === MAX_TIMESTAMP
  );
}

/** A wait ends by a timeout, a deadlock or a release. `wait-queues.ts` says which and when. */
function blocked(
  table: Table,
  request: PessimisticLockRequest,
  key: Key,
  holders: LockRecord[],
): unknown {
  const results = isForceLock(request) ? [{ type: LockResultFailed }] : [];
  const timedOut = table.discard({ errors: [{ locked: expectedHolders(key, holders) }], results });
  if (request.waitTimeout < 0n) return timedOut;
  const loser = { key, startTs: request.startVersion, primary: request.primaryLock };
  const woken = writeConflict("PessimisticRetry", loser, { startTs: ANY, commitTs: ANY });
  const deadlock = (error: Deadlock | undefined): boolean =>
    error?.lockKey === key &&
    error.waitChain.at(-1)?.txn === request.startVersion &&
    error.waitChain.every(({ txn }, i, chain) => chain.at(i - 1)?.waitForTxn === txn);
  return (response: unknown): boolean =>
    matches(timedOut, response) ||
    matches({ errors: [{ deadlock }] }, response) ||
    (!isForceLock(request) && matches({ errors: [woken] }, response));
}

function retryError(request: PessimisticLockRequest, key: Key, winner: WriteRecord): KeyResult {
  const loser = { key, startTs: request.startVersion, primary: request.primaryLock };
  return { error: writeConflict("PessimisticRetry", loser, winner) };
}

function acquire(
  table: Table,
  request: PessimisticLockRequest,
  { key, assertion }: Mutation,
): KeyResult {
  const row = table.row(key);
  const newer = row.writes.find(({ commitTs }) => commitTs > request.forUpdateTs);
  const put = newestPut(row, newer?.commitTs ?? request.forUpdateTs);
  const isDuplicate = assertion === Assertion.NotExist && put !== undefined;
  const isSkipped = request.lockOnlyIfExists && put === undefined;
  if (newer && !isForceLock(request)) return retryError(request, key, newer);
  if (rollbackOf(row, request.startVersion))
    return { error: { abort: /^PessimisticLockRolledBack / } };
  if (newer && (isDuplicate || isSkipped)) return retryError(request, key, newer);
  if (isDuplicate) return { error: { alreadyExist: { key } } };
  const lock: LockRecord = {
    op: Op.PessimisticLock,
    startTs: request.startVersion,
    value: "",
    hint: hintAbove(row.writes),
    primary: request.primaryLock,
    ttl: request.lockTtl,
    forUpdateTs: newer?.commitTs ?? request.forUpdateTs,
    minCommitTs: request.minCommitTs,
    txnSize: 0n,
    generation: 0,
    isShared: isSharedLock(request),
    hadConflict: newer !== undefined,
  };
  if (!isSkipped) table.putLock(key, lock, true);
  return { put, conflictTs: newer?.commitTs ?? 0n };
}

function renew(
  table: Table,
  request: PessimisticLockRequest,
  { key, assertion }: Mutation,
  own: LockRecord,
): KeyResult {
  const { forUpdateTs, primaryLock: primary } = request;
  const conflictTs = isForceLock(request) && own.forUpdateTs > forUpdateTs ? own.forUpdateTs : 0n;
  const put = visiblePut(table.row(key), greatest(forUpdateTs, conflictTs));
  if (put !== undefined && assertion === Assertion.NotExist) {
    return put.commitTs > forUpdateTs
      ? retryError(request, key, put)
      : { error: { alreadyExist: { key } } };
  }
  const ttl = Math.max(own.ttl, request.lockTtl);
  const minCommitTs = greatest(own.minCommitTs, request.minCommitTs);
  if (forUpdateTs > own.forUpdateTs)
    table.putLock(key, { ...own, primary, forUpdateTs, ttl, minCommitTs }, true);
  return { put, conflictTs };
}

export function modelUnlock(
  table: Table,
  request: PessimisticRollbackRequest,
  keys: readonly Key[],
): Expected {
  if (isReserved(request.startVersion)) return { errors: [INVALID] };
  for (const key of keys) {
    const lock = table.lockOf(key, request.startVersion);
    if (lock?.op === Op.PessimisticLock && lock.forUpdateTs <= request.forUpdateTs)
      table.unlock(key, lock.startTs);
  }
  return {};
}
