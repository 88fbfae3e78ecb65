/** The model of transactional reads. Each function gets the keys that the request covers. */
import type { Key } from "../../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import { IsolationLevel } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type {
  BatchGetRequest,
  BufferBatchGetRequest,
  Context,
  GetRequest,
  ScanLockRequest,
  ScanRequest,
  ScanResponse,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { Expected } from "../match.ts";
import {
  changeAt,
  changesData,
  expectedHolders,
  expectedLock,
  greatest,
  INVALID,
  isLivePut,
  visiblePut,
  writeConflict,
} from "./records.ts";
import type { LockRecord, Row, Table, WriteRecord } from "./records.ts";

const MAX_INLINE_BYTES = 255;

interface ReadFields {
  readonly context: Context | undefined;
  readonly version: bigint;
  readonly needCommitTs?: boolean;
  readonly keyOnly?: boolean;
  readonly withTimestamps?: boolean;
  readonly changedAfter?: bigint;
}

type KeyRead =
  | { readonly error: Expected; readonly endsScan: boolean }
  | (Expected & { readonly error?: undefined });

function readRow(table: Table, key: Key, read: ReadFields): KeyRead | undefined {
  const { context, version: startTs, withTimestamps = false } = read;
  const changedAfter = withTimestamps ? (read.changedAfter ?? 0n) : 0n;
  const needCommitTs = read.needCommitTs ?? withTimestamps;
  const [row, now] = [table.row(key), startTs === MAX_TIMESTAMP ? table.now : startTs];
  const found = ({ value, expiresAtMs }: LockRecord | WriteRecord): KeyRead => ({
    value: read.keyOnly === true ? "" : value,
    expiresAtMs,
  });
  const checksTs = context?.isolationLevel === IsolationLevel.RCCheckTS;
  const lock = row.locks.find((one) => blocks(key, one, read));
  if (lock !== undefined) {
    if (!needCommitTs && context?.committedLocks.includes(lock.startTs) === true) {
      return isLivePut(lock, now) ? found(lock) : undefined;
    }
    const error = checksTs
      ? writeConflict("RcCheckTs", { key, startTs, primary: lock.primary }, lock)
      : { locked: expectedLock(key, lock) };
    return { error, endsScan: checksTs };
  }
  const newer = checksTs ? row.writes.filter(({ commitTs }) => commitTs > startTs) : [];
  if (newer.length > 0) {
    const commitTs = (ts: bigint): boolean => newer.some((write) => write.commitTs === ts);
    return { error: writeConflict("RcCheckTs", { key, startTs }, { commitTs }), endsScan: true };
  }
  const last = changeAt(row, startTs);
  if (last === undefined) return undefined;
  const { commitTs, expiresAtMs = 0 } = last;
  const version = withTimestamps
    ? { commitTs, startTs: last.startTs }
    : needCommitTs && { commitTs };
  const isChanged = commitTs > changedAfter;
  if (isLivePut(last, now)) return isChanged ? { ...found(last), ...version } : undefined;
  // A scan of changes reports an expiry as a delete at that time.
  if (changedAfter === 0n || !(isChanged || visiblePut(row, changedAfter))) return undefined;
  return { ...version, isDeleted: true, commitTs: greatest(commitTs, BigInt(expiresAtMs) << 18n) };
}

function blocks(key: Key, lock: LockRecord, { context, version }: ReadFields): boolean {
  if (!changesData(lock) || context?.resolvedLocks.includes(lock.startTs) === true) return false;
  const level = context?.isolationLevel;
  if (level !== IsolationLevel.SI) return level === IsolationLevel.RCCheckTS;
  if (version === MAX_TIMESTAMP) return key !== lock.primary || lock.secondaries !== undefined;
  return version >= greatest(lock.startTs, lock.minCommitTs);
}

const pairOf = (key: Key, read: KeyRead): Expected =>
  read.error === undefined ? { key, ...read } : { error: read.error };

export function modelGet(table: Table, request: GetRequest): Expected {
  const read = readRow(table, request.key, request);
  if (read === undefined) return { notFound: true };
  return read.error === undefined ? read : { error: read.error };
}

export const modelBatchGet = (table: Table, request: BatchGetRequest): Expected => ({
  pairs: request.keys.flatMap((key) => {
    const read = readRow(table, key, request);
    return read === undefined ? [] : [pairOf(key, read)];
  }),
});

export function modelScan(
  table: Table,
  request: ScanRequest,
  keys: readonly Key[],
  response: ScanResponse,
): Expected {
  if (request.withTimestamps && request.reverse)
    return { error: INVALID, pairs: [{ error: INVALID }] };
  // The store chooses where a page ends, but may not return an empty one.
  const hasMore = request.pageBytes > 0 && response.hasMore && response.pairs.length > 0;
  const limit = hasMore ? Math.min(request.limit, response.pairs.length) : request.limit;
  const pairs: Expected[] = [];
  let found = 0;
  for (const key of request.reverse ? keys.toReversed() : keys) {
    const read = pairs.length < limit ? readRow(table, key, request) : undefined;
    if (read === undefined) continue;
    if (read.error && read.endsScan) return { error: read.error, pairs: [pairOf(key, read)] };
    if (read.error || found++ % (request.sampleStep || 1) === 0) pairs.push(pairOf(key, read));
  }
  return { pairs, hasMore };
}

export const modelBufferGet = (
  table: Table,
  { keys, version }: BufferBatchGetRequest,
): Expected => ({
  pairs: [...table.rows.keys()].flatMap((key) => {
    const lock = keys.includes(key) ? table.lockOf(key, version) : undefined;
    return lock !== undefined && changesData(lock) ? [{ key, value: lock.value }] : [];
  }),
});

export function modelScanLock(
  table: Table,
  request: ScanLockRequest,
  keys: readonly Key[],
): Expected {
  const locks = keys.flatMap((key) => {
    const old = table.row(key).locks.filter(({ startTs }) => startTs <= request.maxVersion);
    return old.length === 0 ? [] : [expectedHolders(key, old)];
  });
  return { locks: locks.slice(0, request.limit || undefined) };
}

export function expectedRecords({ locks, writes }: Row): Expected {
  const [lock] = locks;
  const common = ({ op, startTs, value, hint }: LockRecord | WriteRecord): Expected => ({
    type: op,
    startTs,
    shortValue: value.length > MAX_INLINE_BYTES ? "" : value,
    lastChangeTs: hint?.[0],
    versionsToLastChange: hint?.[1],
  });
  return {
    lock: lock && {
      ...common(lock),
      primary: lock.primary,
      ttl: lock.ttl,
      forUpdateTs: lock.forUpdateTs,
      txnSize: lock.txnSize,
      useAsyncCommit: lock.secondaries !== undefined,
      secondaries: lock.secondaries,
      rollbackTs: lock.rollbackTs,
    },
    writes: writes.map((write) => ({
      commitTs: write.commitTs,
      hasOverlappedRollback: write.hasRollback,
      hasGcFence: write.fence !== undefined,
      gcFence: write.fence,
      expiresAtMs: write.expiresAtMs,
      ...common(write),
    })),
    values: [...locks, ...writes]
      .filter(({ value }) => value.length > MAX_INLINE_BYTES)
      .map(({ startTs, value }) => ({ startTs, value }))
      .sort((a, b) => Number(b.startTs - a.startTs)),
  };
}
