/**
 * Calls that resolve locks, from a user who may only read them (docs/design/transactions.md).
 *
 * Such a call names an outcome or a time, and the store can believe neither. So it writes nothing,
 * except to push a primary lock above the caller's read. The store's finisher gets the locks that
 * the call would have removed, and judges each at its primary key, by the oracle's time. The caller
 * meanwhile hears that the transaction is alive, or that it must repeat the call.
 */
import { assert } from "../../base/assert.ts";
import { type Key, keyAfter } from "../../base/bytes.ts";
import { intersecting } from "../../base/range-set.ts";
import { MAX_TIMESTAMP, physicalOf, Timestamp } from "../../base/timestamp.ts";
import {
  type CheckTxnStatusRequest,
  CheckTxnStatusResponse,
  LockInfo,
  Op,
  type ReaderLimits,
  type ResolveLockRequest,
} from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import { STORE_METHODS } from "../../protocol/store-methods.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, NOTHING } from "../evaluation.ts";
import { txnStatusOf } from "../key/txn-status.ts";
import { decodeKey, encodeKey, rangeOf } from "../keys.ts";
import { MvccReader } from "../read/reader.ts";
import { keyErrorOf, lockInfoOf } from "../refusal.ts";
import { REFUSE } from "./refuse.ts";

/** A transaction that the finisher is judging is reported to live so much longer. */
const GRACE_MS = 50;

export const resolvesLocks = ({ method }: TikvCall): boolean =>
  STORE_METHODS.get(method)?.access === "resolve";

/** Whether the user may write all of these encoded keys. */
export function mayWriteAll({ writable }: ReaderLimits, keys: readonly Key[]): boolean {
  const ranges = writable.map(rangeOf);
  return keys.every((key) => intersecting(ranges, { start: key, end: keyAfter(key) }).length > 0);
}

/** What is left for a reader of `wished`, the evaluation of its call on `view`. */
export function limitToReader(
  view: KvView,
  call: TikvCall,
  wished: Evaluation<TikvReply>,
  maxTs: Timestamp,
): Evaluation<TikvReply> {
  if (wished.isRefused === true) return wished;
  const reader = new MvccReader(view);
  const unfinished = [...(wished.unfinished ?? []), ...locksToJudge(reader, wished)];
  const withheld = { ...wished, operations: NOTHING, released: NOTHING, unfinished };
  if (call.method === "KvCheckTxnStatus") {
    const { request } = call;
    const lock = reader.lockFor(encodeKey(request.primaryKey), request.lockTs);
    const own = lock?.startTs === request.lockTs ? lock : undefined;
    const decidesAlone = own?.primary === request.primaryKey && own.secondaries === undefined;
    if (decidesAlone && wished.released.length === 0) return wished;
    if (own === undefined && wished.operations.length === 0) return wished;
    const response = alive(request, own?.ttlMs ?? 0, maxTs);
    return { ...withheld, response: { method: call.method, response } };
  }
  if (wished.released.length > 0) return { ...withheld, isUndecided: true };
  if (call.method === "KvResolveLock") {
    // No lock is left, which is all that a resolution promises.
    const response = otherCommit(reader, call.request);
    return response === undefined ? withheld : { ...withheld, response, isRefused: true };
  }
  // A key without a lock or a record would get a rollback record, on which the answer relies.
  return wished.operations.length > 0 ? { ...withheld, isUndecided: true } : wished;
}

/**
 * The finisher judges a lock and its `secondaries` together. So this gives one lock for each kind
 * of lock and primary key of a transaction, with the other released keys of that group.
 */
function locksToJudge(reader: MvccReader, { released }: Evaluation<unknown>): readonly LockInfo[] {
  const locks = released.map(({ key, startTs }) => {
    const lock = reader.lockFor(key, startTs);
    assert(lock?.startTs === startTs, "a command releases only locks that it has found");
    return lockInfoOf(lock, decodeKey(key)!);
  });
  const groups = Map.groupBy(locks, (one) => {
    const isPessimistic = one.lockType === Op.PessimisticLock;
    return `${one.lockVersion} ${isPessimistic} ${one.primaryLock}`;
  });
  return [...groups.values()].map((group) => {
    // A pessimistic rollback removes the locks up to its for-update ts.
    const last = group.reduce((a, b) => (b.lockForUpdateTs > a.lockForUpdateTs ? b : a));
    const others = group.filter((one) => one !== last).map(({ key }) => key);
    return { ...last, secondaries: [...new Set([...last.secondaries, ...others])] };
  });
}

/**
 * The client waits and reads again. It is not told of an asynchronous commit, because it would then
 * check the other keys, and wait for a rollback record that it cannot write.
 */
function alive(
  { primaryKey: key, lockTs, currentTs }: CheckTxnStatusRequest,
  ttlMs: number,
  maxTs: Timestamp,
): CheckTxnStatusResponse {
  const now = currentTs === 0n || currentTs === MAX_TIMESTAMP ? maxTs : Timestamp(currentTs);
  const ageMs = Math.max(0, physicalOf(now) - physicalOf(Timestamp(lockTs)));
  const lockTtl = Math.max(ttlMs, ageMs + GRACE_MS);
  const lockInfo = LockInfo.make({ key, primaryLock: key, lockVersion: lockTs, lockTtl });
  return CheckTxnStatusResponse.make({ lockTtl, lockInfo });
}

/** The refusal of a request that names a key which has committed at another timestamp. */
function otherCommit(reader: MvccReader, request: ResolveLockRequest): TikvReply | undefined {
  const startTs = Timestamp(request.startVersion);
  for (const key of request.keys) {
    const status = txnStatusOf(reader, encodeKey(key), startTs);
    if (status.type !== "committed" || status.commitTs === request.commitVersion) continue;
    const error = keyErrorOf({ type: "committed", startTs, commitTs: status.commitTs, key });
    return { method: "KvResolveLock", response: REFUSE.KvResolveLock(error) };
  }
  return undefined;
}
