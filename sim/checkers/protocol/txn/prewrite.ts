/** The model of `KvPrewrite` and `KvFlush`. */
import { type Key, keyFromBytes } from "../../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import {
  Assertion,
  AssertionLevel,
  Op,
  PrewriteRequest,
  PrewriteRequest_PessimisticAction,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { FlushRequest, Mutation } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { Expected } from "../match.ts";
import { commitLock } from "./endings.ts";
import {
  changesData,
  commitTsOf,
  expectedHolders,
  greatest,
  hintAbove,
  INVALID,
  isReserved,
  newestPut,
  rollbackOf,
  writeConflict,
} from "./records.ts";
import type { LockRecord, Row, Table, WriteRecord } from "./records.ts";

const { DO_PESSIMISTIC_CHECK, DO_CONSTRAINT_CHECK } = PrewriteRequest_PessimisticAction;

/** The type of lock that each valid mutation writes. */
const LOCK_OPS = new Map<Op, Op | undefined>([
  [Op.Put, Op.Put],
  [Op.Insert, Op.Put],
  [Op.ExpiringPut, Op.Put],
  [Op.ExpiringInsert, Op.Put],
  [Op.Del, Op.Del],
  [Op.Lock, Op.Lock],
  [Op.SharedLock, Op.Lock],
  [Op.CheckNotExists, undefined],
]);

/** A mutation that is being checked. */
interface Item extends Mutation {
  readonly request: PrewriteRequest;
  readonly generation: number;
  readonly action: PrewriteRequest_PessimisticAction | undefined;
  readonly expectedForUpdateTs: bigint | undefined;
  readonly row: Row;
  readonly own: LockRecord | undefined;
}

export function modelFlush(table: Table, flush: FlushRequest): Expected {
  if (flush.generation === 0) return { errors: [INVALID] };
  const request = PrewriteRequest.make({
    ...flush,
    startVersion: flush.startTs,
    primaryLock: flush.primaryKey,
    minCommitTs: greatest(flush.minCommitTs, flush.startTs + 1n),
    txnSize: 2n ** 64n - 1n,
  });
  return { errors: modelPrewrite(table, request, 0n, flush.generation)["errors"] };
}

export function modelPrewrite(
  table: Table,
  request: PrewriteRequest,
  maxTs: bigint,
  generation: number = 0,
): Expected {
  if (isMalformed(request)) return { errors: [INVALID] };
  const { startVersion: startTs, useAsyncCommit, tryOnePc } = request;
  const isPessimistic = request.forUpdateTs > 0n;
  const items = request.mutations.map(({ op, key, value, assertion, expiresAtMs }, i): Item => {
    const constraint = request.forUpdateTsConstraints.find(({ index }) => index === i);
    const action = isPessimistic ? request.pessimisticActions[i] : undefined;
    const [row, own] = [table.row(key), table.lockOf(key, startTs)];
    const expectedForUpdateTs = constraint?.expectedForUpdateTs;
    return {
      op,
      key,
      value,
      assertion,
      expiresAtMs,
      request,
      generation,
      action,
      expectedForUpdateTs,
      row,
      own,
    };
  });
  const deferred: Expected[] = [];
  for (const item of items) {
    const mayShare =
      !useAsyncCommit && !tryOnePc && generation === 0 && item.key !== request.primaryLock;
    if (item.op === Op.SharedLock && !mayShare) return { errors: [INVALID] };
    const error = lockError(item) ?? (isRepeated(item) ? undefined : dataError(item));
    if (error === undefined) continue;
    const commitTs = commitTsOf(item.row, startTs);
    if (commitTs !== undefined) return success(request, commitTs);
    if (!("locked" in error || "assertionFailed" in error)) return { errors: [error] };
    deferred.push(error);
  }
  if (deferred.length === 0) return success(request, writeAll(table, request, items, maxTs));
  const assertion = deferred.find((error) => "assertionFailed" in error);
  return { errors: assertion === undefined ? deferred : [assertion] };
}

const success = ({ useAsyncCommit, tryOnePc }: PrewriteRequest, ts: bigint): Expected => ({
  minCommitTs: useAsyncCommit ? ts : 0n,
  onePcCommitTs: tryOnePc ? ts : 0n,
});

function isMalformed(request: PrewriteRequest): boolean {
  const { mutations, forUpdateTs } = request;
  return (
    isReserved(request.startVersion) ||
    greatest(forUpdateTs, request.minCommitTs) === MAX_TIMESTAMP ||
    request.txnFileChunks.length > 0 ||
    new Set(mutations.map(({ key }) => key)).size < mutations.length ||
    mutations.some(
      ({ op }) => !LOCK_OPS.has(op) || (forUpdateTs > 0n && op === Op.CheckNotExists),
    ) ||
    (forUpdateTs > 0n &&
      request.forUpdateTsConstraints.some(({ index }) => index >= mutations.length))
  );
}

const isPrewritten = ({ own }: Item): boolean => own !== undefined && own.op !== Op.PessimisticLock;

const isRepeated = (item: Item): boolean =>
  isPrewritten(item) && item.own!.generation >= item.generation;

const lockNotFound = (reason: string): Expected => ({
  abort: new RegExp(`^PessimisticLockNotFound .*${reason}`),
});

function lockError({
  key,
  op,
  row,
  own,
  request,
  action,
  expectedForUpdateTs,
}: Item): Expected | undefined {
  const [first] = row.locks;
  if (own === undefined) {
    if (first === undefined || (first.isShared && op === Op.SharedLock)) return undefined;
    if (action === DO_PESSIMISTIC_CHECK) return lockNotFound("LockTsMismatch");
    const lockTtl = request.forUpdateTs > 0n ? 0 : first.ttl;
    return { locked: { ...expectedHolders(key, row.locks), lockTtl } };
  }
  if (own.isShared && op !== Op.SharedLock) return lockNotFound("LockIsShared");
  if (own.op !== Op.PessimisticLock) return undefined;
  if (request.forUpdateTs === 0n) return { abort: /^LockTypeNotMatch / };
  const isExpected = (expectedForUpdateTs ?? own.forUpdateTs) === own.forUpdateTs;
  return isExpected ? undefined : lockNotFound("LockForUpdateTsMismatch");
}

const lastReadTs = ({ startVersion, forUpdateTs }: PrewriteRequest): bigint =>
  greatest(startVersion, forUpdateTs);

function dataError(item: Item): Expected | undefined {
  const { key, op, row, own, request } = item;
  const inserts = op === Op.Insert || op === Op.ExpiringInsert || op === Op.CheckNotExists;
  const duplicate = inserts ? { alreadyExist: { key } } : undefined;
  const committedDuplicate = newestPut(row, lastReadTs(request)) && duplicate;
  if (isPrewritten(item))
    return (
      (own?.op === Op.Put ? duplicate : undefined) ??
      conflictError(item) ??
      (own?.op === Op.Del ? undefined : committedDuplicate)
    );
  if (item.action !== DO_PESSIMISTIC_CHECK)
    return conflictError(item) ?? committedDuplicate ?? assertionError(item);
  if (own === undefined) {
    const isUntouched = row.writes.every(({ commitTs }) => commitTs < request.startVersion);
    if (!isUntouched) return lockNotFound("LockMissingAmendFail");
    const error = assertionError(item);
    return error && (committedDuplicate ?? error);
  }
  const error = request.assertionLevel === AssertionLevel.Strict ? assertionError(item) : undefined;
  return error && (conflictError(item) ?? committedDuplicate ?? error);
}

/** A key that was not locked is checked without the rollbacks above `for_update_ts`. */
function checkedWrites({ row, request, action }: Item): readonly WriteRecord[] {
  if (action === DO_PESSIMISTIC_CHECK || request.forUpdateTs === 0n) return row.writes;
  return row.writes.filter(
    ({ op, commitTs }) => op !== Op.Rollback || commitTs <= request.forUpdateTs,
  );
}

function conflictError({ key, row, request, action }: Item): Expected | undefined {
  const { startVersion: startTs, forUpdateTs, primaryLock: primary } = request;
  const loser = { key, startTs, primary };
  const newer = row.writes.filter(({ commitTs }) => commitTs > startTs);
  if (newer[0] !== undefined) {
    if (forUpdateTs === 0n) return writeConflict("Optimistic", loser, newer[0]);
    if (action === DO_CONSTRAINT_CHECK)
      return writeConflict("LazyUniquenessCheck", loser, newer[0]);
  }
  if (newer.some(({ op, commitTs }) => op !== Op.Rollback && commitTs > forUpdateTs)) {
    return lockNotFound("NonLockKeyConflict");
  }
  const rollback = rollbackOf(row, startTs);
  return rollback && writeConflict("SelfRolledBack", loser, rollback);
}

function assertionError(item: Item): Expected | undefined {
  const { key, assertion, request } = item;
  // A value that expires while the transaction runs satisfies both assertions.
  const now = assertion === Assertion.Exist ? request.startVersion : lastReadTs(request);
  const put = newestPut(item.row, now);
  const wrong = put === undefined ? Assertion.Exist : Assertion.NotExist;
  if (assertion !== wrong || request.assertionLevel === AssertionLevel.Off) return undefined;
  const shown = put ?? checkedWrites(item).slice(0, 1).find(changesData);
  const existing = { existingStartTs: shown?.startTs, existingCommitTs: shown?.commitTs };
  return { assertionFailed: { startTs: request.startVersion, key, assertion, ...existing } };
}

/** Returns the calculated commit timestamp, or 0 for a two-phase commit. */
function writeAll(
  table: Table,
  request: PrewriteRequest,
  items: readonly Item[],
  maxTs: bigint,
): bigint {
  const { startVersion: startTs, tryOnePc, maxCommitTs } = request;
  const locks = new Map<Key, LockRecord>();
  let calculates = request.useAsyncCommit || tryOnePc;
  let commitTs = 0n;
  for (const item of items) {
    const op = LOCK_OPS.get(item.op);
    if (isRepeated(item)) {
      calculates &&= !tryOnePc && item.own!.secondaries !== undefined;
      commitTs = greatest(commitTs, item.own!.minCommitTs);
    } else if (op === undefined) {
      commitTs = greatest(commitTs, request.minCommitTs, startTs + 1n);
    } else {
      const lock = lockFor(item, op);
      const minCommitTs = greatest(
        lock.minCommitTs,
        greatest(maxTs, startTs, request.forUpdateTs) + 1n,
      );
      calculates &&= maxCommitTs === 0n || minCommitTs <= maxCommitTs;
      commitTs = greatest(commitTs, minCommitTs);
      locks.set(item.key, calculates ? { ...lock, minCommitTs } : lock);
    }
  }
  for (const [key, lock] of locks) {
    const secondaries = key === lock.primary ? request.secondaries : [];
    if (calculates && tryOnePc) commitLock(table, key, lock, commitTs);
    else table.putLock(key, calculates ? { ...lock, secondaries } : lock);
  }
  return calculates ? commitTs : 0n;
}

function lockFor(item: Item, op: Op): LockRecord {
  const { request, own } = item;
  const hint = own === undefined ? hintAbove(checkedWrites(item)) : own.hint;
  return {
    op,
    startTs: request.startVersion,
    value: op === Op.Put ? keyFromBytes(item.value) : "",
    expiresAtMs: item.expiresAtMs,
    hint: op === Op.Lock ? hint : undefined,
    primary: request.primaryLock,
    ttl: Math.max(request.lockTtl, own?.ttl ?? 0),
    forUpdateTs: greatest(request.forUpdateTs, own?.forUpdateTs ?? 0n),
    minCommitTs: greatest(request.minCommitTs, own?.minCommitTs ?? 0n),
    txnSize: request.txnSize,
    generation: item.generation,
    isShared: item.op === Op.SharedLock,
  };
}
