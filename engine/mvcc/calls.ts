/**
 * The entry point of MVCC: Percolator with TiKV's extensions, as functions of a view of the data.
 * Keys and ranges are encoded. "The store" is the caller.
 *
 * For a write, the store checks that `footprintOf` lies in the region, protects `maxTsOf` as a
 * read, latches the keys of `chunkOf`, calls `evaluateWrite` on a view no older than the latches,
 * and replicates the operations. Then it responds, or continues with the next chunk. For a read, it
 * protects `maxTsOf`, checks the memory locks (`conflictOf`), and calls `answerRead`.
 *
 * Invariants:
 *
 * 1. A key has at most one lock record. Only a shared lock has several holders, and none of them
 *    changes the value.
 * 2. A put or delete is prewritten only if its transaction has held a pessimistic lock on the key,
 *    or the key has no commit after the start ts (the for-update ts, if pessimistic).
 * 3. A transaction's commit ts is above its start ts, and not below its lock's `min_commit_ts`.
 *    Imported versions have no transaction, and their two timestamps are equal.
 * 4. A calculated commit ts (async commit, 1PC) is above `max_ts`. The store keeps it above recent
 *    reads of its keys, and shows reads its memory locks until the write is applied.
 * 5. A transaction's outcome is final. Its primary key decides it, or all its keys together under
 *    async commit. After a rollback, a write record makes a delayed prewrite fail.
 * 6. A rollback never replaces another transaction's commit record at the same timestamp.
 * 7. A snapshot read never skips a put or delete that can still commit at or below its read ts.
 * 8. A put's value is in its lock or write record, or in `default` at its start ts. A value in
 *    `default` is written and removed in one batch with its record.
 * 9. GC changes no read at or above the safe point.
 * 10. A chunk that is refused, is blocked by a lock, or meets a damaged record writes nothing.
 *     Damage is reported as a value and never fails an assertion.
 */
import { fail, unreachable } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import { EVERYWHERE, hullOf, type KeyRange } from "../base/range.ts";
import { MAX_TIMESTAMP, Timestamp, ZERO_TIMESTAMP, maxTimestamp } from "../base/timestamp.ts";
import { Op } from "../protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../protocol/services.ts";
import type { KvView } from "../storage/view.ts";
import type { Answer } from "./answer.ts";
import { checkSecondaries, keysOfCheckSecondaries } from "./command/check-secondaries.ts";
import { checkStatus, keysOfCheckStatus } from "./command/check-status.ts";
import { commit, keysOfCommit } from "./command/commit.ts";
import { deleteRange, chunkOfDeleteRange } from "./command/delete-range.ts";
import {
  flashback,
  chunkOfFlashback,
  chunkOfPrepareFlashback,
  prepareFlashback,
} from "./command/flashback.ts";
import { flush, keysOfFlush } from "./command/flush.ts";
import { batchGet, bufferBatchGet, get } from "./command/get.ts";
import { heartbeat, keysOfHeartbeat } from "./command/heartbeat.ts";
import { mvccByKey, mvccByStartTs } from "./command/inspect.ts";
import { type Chunk, wholeChunk } from "./command/chunk.ts";
import {
  keysOfPessimisticLock,
  pessimisticLock,
  readsWhatItLocks,
} from "./command/pessimistic-lock.ts";
import { chunkOfPessimisticRollback, pessimisticRollback } from "./command/pessimistic-rollback.ts";
import { keysOfPrewrite, needsMaxTs, prewrite } from "./command/prewrite.ts";
import { rangePrewrite } from "./command/range-prewrite.ts";
import { limitToReader, mayWriteAll, resolvesLocks } from "./command/readers.ts";
import {
  isMvccRead,
  isMvccWrite,
  type MvccReadMethod,
  type MvccWriteMethod,
  REFUSE,
} from "./command/refuse.ts";
import { txnStatusesOf, chunkOfResolveLock, resolveLock } from "./command/resolve-lock.ts";
import { batchRollback, cleanup, keysOfCleanup, keysOfRollback } from "./command/rollback.ts";
import { rangeOfScan, scanData, scanLock } from "./command/scan.ts";
import type { Evaluation } from "./evaluation.ts";
import { encodeKey, rangeOf } from "./keys.ts";
import { type Refusal, keyErrorOf } from "./refusal.ts";
import { importVersions } from "./command/import.ts";

export type MvccRead = Extract<TikvCall, { method: MvccReadMethod }>;
export type MvccWrite = Extract<TikvCall, { method: MvccWriteMethod }>;
export type MvccCall = MvccRead | MvccWrite;

/** The keys that a call may read or write. */
export type Footprint =
  | { readonly type: "keys"; readonly keys: readonly Key[] }
  | { readonly type: "range"; readonly range: KeyRange };

/** The store's state that a command depends on, apart from the data. */
export interface EvaluationContext {
  /** The region's range. */
  readonly bounds: KeyRange;
  /** The store's `max_ts`. */
  readonly maxTs: Timestamp;
  /** True if a request waits for an exclusive lock on the encoded key. */
  readonly isAwaited?: (key: Key) => boolean;
}

const keys = (list: readonly Key[]): Footprint => ({ type: "keys", keys: list });
const range = (of: KeyRange): Footprint => ({ type: "range", range: of });
/** A request without keys applies to the whole region. */
const keysOrAll = (named: readonly Key[]): Footprint =>
  named.length > 0 ? keys(named.map(encodeKey)) : range(EVERYWHERE);

export function footprintOf(call: MvccCall): Footprint {
  switch (call.method) {
    case "KvGet":
    case "MvccGetByKey":
      return keys([encodeKey(call.request.key)]);
    case "KvBatchGet":
    case "KvBufferBatchGet":
      return keys(call.request.keys.map(encodeKey));
    case "KvScan":
      return range(rangeOfScan(call.request));
    case "Coprocessor": {
      const { start, end } = hullOf(call.request.ranges);
      return range(rangeOf({ startKey: start, endKey: end }));
    }
    case "MvccGetByStartTs":
      return range(EVERYWHERE);
    case "KvPrewrite":
      return keys(keysOfPrewrite(call.request));
    case "KvCommit":
      return keys(keysOfCommit(call.request));
    case "KvBatchRollback":
      return keys(keysOfRollback(call.request));
    case "KvCleanup":
      return keys(keysOfCleanup(call.request));
    case "KvPessimisticLock":
      return keys(keysOfPessimisticLock(call.request));
    case "KVPessimisticRollback":
    case "KvResolveLock":
      return keysOrAll(call.request.keys);
    case "KvTxnHeartBeat":
      return keys(keysOfHeartbeat(call.request));
    case "KvCheckTxnStatus":
      return keys(keysOfCheckStatus(call.request));
    case "KvCheckSecondaryLocks":
      return keys(keysOfCheckSecondaries(call.request));
    case "KvScanLock":
    case "KvDeleteRange":
    case "KvPrepareFlashbackToVersion":
    case "KvFlashbackToVersion":
      return range(rangeOf(call.request));
    case "KvImport":
      return keys(call.request.mutations.map(({ key }) => encodeKey(key)));
    case "KvFlush":
      return keys(keysOfFlush(call.request));
    default:
      return unreachable(call);
  }
}

/**
 * The timestamp that the store must protect as a read before it evaluates the call: a commit ts
 * calculated later must be above it, or the response would become wrong. 0 if there is none. Never
 * `MAX_TIMESTAMP`.
 */
export function maxTsOf(call: MvccCall): Timestamp {
  switch (call.method) {
    case "KvGet":
    case "KvBatchGet":
    case "KvScan":
      // A stale read is at or below the safe ts, where nothing can commit any more.
      return call.request.context?.staleRead === true
        ? ZERO_TIMESTAMP
        : greatest([call.request.version]);
    case "Coprocessor":
      return greatest(call.request.context?.staleRead === true ? [] : [call.request.startTs]);
    case "KvScanLock":
      return greatest([call.request.maxVersion]);
    case "KvPrewrite": {
      const reads = call.request.mutations.some(
        ({ op }) => op === Op.Insert || op === Op.ExpiringInsert || op === Op.CheckNotExists,
      );
      return reads ? greatest([call.request.startVersion]) : ZERO_TIMESTAMP;
    }
    case "KvPessimisticLock":
      return readsWhatItLocks(call.request) ? greatest([call.request.forUpdateTs]) : ZERO_TIMESTAMP;
    case "KvCheckTxnStatus": {
      const { lockTs, currentTs, callerStartTs } = call.request;
      return greatest([lockTs, currentTs, callerStartTs]);
    }
    // A calculated commit ts must not collide with the rollback record at the start ts.
    case "KvCheckSecondaryLocks":
    case "KvCleanup":
    case "KvBatchRollback":
      return greatest([call.request.startVersion]);
    case "KvResolveLock": {
      const rolledBack = [...txnStatusesOf(call.request)].filter(([, commitTs]) => commitTs === 0n);
      return greatest(rolledBack.map(([startTs]) => startTs));
    }
    case "KvPrepareFlashbackToVersion":
      return greatest([call.request.startTs]);
    case "KvFlashbackToVersion":
      return greatest([call.request.commitTs]);
    case "KvImport":
      return greatest([call.request.commitVersion]);
    default:
      return ZERO_TIMESTAMP;
  }
}

/**
 * The timestamp that must not be below the GC safe point: the read ts, a flashback's version, or
 * the start ts of a transaction that takes locks. Undefined for calls that finish or inspect
 * transactions, which may be of any age.
 */
export function oldestOf(call: MvccCall): Timestamp | undefined {
  switch (call.method) {
    case "KvGet":
    case "KvBatchGet":
    case "KvBufferBatchGet":
      return call.request.version as Timestamp;
    case "KvScan": {
      // GC removes the deletes that a scan of changes must find.
      const { version, changedAfter } = call.request;
      return (changedAfter > 0n && changedAfter < version ? changedAfter : version) as Timestamp;
    }
    case "KvPrewrite":
    case "KvPessimisticLock":
      return call.request.startVersion as Timestamp;
    case "Coprocessor":
    case "KvFlush":
      return call.request.startTs as Timestamp;
    case "KvPrepareFlashbackToVersion":
    case "KvFlashbackToVersion":
      return call.request.version as Timestamp;
    default:
      return undefined;
  }
}

const greatest = (timestamps: readonly bigint[]): Timestamp => {
  let most = ZERO_TIMESTAMP;
  for (const timestamp of timestamps) {
    if (timestamp !== MAX_TIMESTAMP) most = maxTimestamp(most, Timestamp(timestamp));
  }
  return most;
};

/**
 * True if the call calculates a commit ts. A new leader must first sync `max_ts` from PD, so that
 * it covers the reads that earlier leaders served.
 */
export const needsSyncedMaxTs = (call: MvccWrite): boolean =>
  call.method === "KvPrewrite" && needsMaxTs(call.request);

/**
 * The next chunk of a write within the region's `bounds`. `from` is empty for the first chunk, and
 * otherwise the `next` of the previous one. Only a range deletion uses the GC `safePoint`.
 */
export function chunkOf(
  view: KvView,
  call: MvccWrite,
  bounds: KeyRange,
  from: Key,
  safePoint?: Timestamp,
): Chunk {
  const rest = { start: from > bounds.start ? from : bounds.start, end: bounds.end };
  if (call.method === "KvResolveLock") return chunkOfResolveLock(view, call.request, rest);
  if (call.method === "KVPessimisticRollback") {
    return chunkOfPessimisticRollback(view, call.request, rest);
  }
  if (call.method === "KvPrepareFlashbackToVersion") {
    return chunkOfPrepareFlashback(view, call.request, rest);
  }
  if (call.method === "KvFlashbackToVersion") return chunkOfFlashback(view, call.request, rest);
  if (call.method === "KvDeleteRange")
    return chunkOfDeleteRange(view, call.request, rest, safePoint);
  const footprint = footprintOf(call);
  return wholeChunk(footprint.type === "keys" ? footprint.keys : []);
}

/** Evaluates a chunk of a write, whose keys are latched, on `view`. */
export function evaluateWrite(
  view: KvView,
  call: MvccWrite,
  chunk: Chunk,
  context: EvaluationContext,
): Evaluation<TikvReply> {
  const evaluation = evaluateCommand(view, call, chunk, context);
  const limits = call.request.context?.reader;
  return limits === undefined || !resolvesLocks(call) || mayWriteAll(limits, chunk.keys)
    ? evaluation
    : limitToReader(view, call, evaluation, context.maxTs);
}

function evaluateCommand(
  view: KvView,
  call: MvccWrite,
  chunk: Chunk,
  { bounds, maxTs, isAwaited }: EvaluationContext,
): Evaluation<TikvReply> {
  const { method, traits } = call;
  switch (method) {
    case "KvPrewrite": {
      const evaluation =
        call.request.range === undefined
          ? prewrite(view, call.request, maxTs, chunk.keys, traits)
          : rangePrewrite(view, call.request, maxTs, chunk);
      return reply(evaluation, (response) => ({ method, response }));
    }
    case "KvCommit":
      return reply(commit(view, call.request, chunk.keys), (response) => ({ method, response }));
    case "KvBatchRollback":
      return reply(batchRollback(view, call.request, traits), (response) => ({ method, response }));
    case "KvCleanup":
      return reply(cleanup(view, call.request, traits), (response) => ({ method, response }));
    case "KvPessimisticLock":
      return reply(pessimisticLock(view, call.request, isAwaited, traits), (response) => ({
        method,
        response,
      }));
    case "KVPessimisticRollback": {
      const evaluation = pessimisticRollback(view, call.request, chunk.keys);
      return reply(evaluation, (response) => ({ method, response }));
    }
    case "KvTxnHeartBeat":
      return reply(heartbeat(view, call.request), (response) => ({ method, response }));
    case "KvCheckTxnStatus":
      return reply(checkStatus(view, call.request, traits), (response) => ({ method, response }));
    case "KvCheckSecondaryLocks":
      return reply(checkSecondaries(view, call.request, traits), (response) => ({
        method,
        response,
      }));
    case "KvResolveLock": {
      const evaluation = resolveLock(view, call.request, chunk.keys);
      return reply(evaluation, (response) => ({ method, response }));
    }
    case "KvDeleteRange":
      return reply(deleteRange(call.request, bounds, chunk), (response) => ({ method, response }));
    case "KvPrepareFlashbackToVersion": {
      const evaluation = prepareFlashback(view, call.request, chunk, bounds);
      return reply(evaluation, (response) => ({ method, response }));
    }
    case "KvFlashbackToVersion": {
      const evaluation = flashback(view, call.request, chunk, bounds);
      return reply(evaluation, (response) => ({ method, response }));
    }
    case "KvImport": {
      const evaluation = importVersions(view, call.request, chunk.keys);
      return reply(evaluation, (response) => ({ method, response }));
    }
    case "KvFlush":
      return reply(flush(view, call.request), (response) => ({ method, response }));
    default:
      return unreachable(call);
  }
}

const reply = <Response>(
  evaluation: Evaluation<Response>,
  wrap: (response: Response) => TikvReply,
): Evaluation<TikvReply> => ({ ...evaluation, response: wrap(evaluation.response) });

/** Answers a read from `view`, within the region's `bounds`. */
export function answerRead(view: KvView, call: MvccRead, bounds: KeyRange): Answer<TikvReply> {
  const { method } = call;
  switch (method) {
    case "KvGet":
      return readReply(get(view, call.request), (response) => ({ method, response }));
    case "KvBatchGet":
      return readReply(batchGet(view, call.request), (response) => ({ method, response }));
    case "KvBufferBatchGet":
      return readReply(bufferBatchGet(view, call.request), (response) => ({ method, response }));
    case "KvScan":
      return readReply(scanData(view, call.request, bounds), (response) => ({ method, response }));
    case "KvScanLock":
      return readReply(scanLock(view, call.request, bounds), (response) => ({ method, response }));
    case "Coprocessor":
      return fail("coprocessor requests run as jobs");
    case "MvccGetByKey":
      return readReply(mvccByKey(view, call.request), (response) => ({ method, response }));
    case "MvccGetByStartTs":
      return readReply(mvccByStartTs(view, call.request, bounds), (response) => ({
        method,
        response,
      }));
    default:
      return unreachable(call);
  }
}

const readReply = <Response>(
  answer: Answer<Response>,
  wrap: (response: Response) => TikvReply,
): Answer<TikvReply> => ({ response: wrap(answer.response), damage: answer.damage });

/** The error reply for a call that the store refuses before evaluating it. */
export const refuseCall = (method: MvccReadMethod | MvccWriteMethod, refusal: Refusal): TikvReply =>
  ({ method, response: REFUSE[method](keyErrorOf(refusal)) }) as TikvReply;

export { isMvccRead, isMvccWrite, wholeChunk };
export type { Chunk, MvccReadMethod, MvccWriteMethod };
