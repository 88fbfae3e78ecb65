/**
 * Checks a history of transactional RPCs against the model. Of the engine the model uses only the
 * protocol's messages and the helpers for bytes.
 */
import { fail } from "../../../../engine/base/assert.ts";
import { inRange, type Key } from "../../../../engine/base/bytes.ts";
import type {
  GetRequest,
  PrewriteResponse,
  ResolveLockResponse,
  ScanRequest,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../../engine/protocol/services.ts";
import { type Attempt, linearize, type SearchResult, type Transition } from "../search.ts";
import { coveredKeys, namedKeys, overlap, type StoreAttempt } from "../store-attempt.ts";
import { modelCommit, modelResolve, modelRollback } from "./endings.ts";
import { isSharedLock, modelLock, modelUnlock } from "./locking.ts";
import {
  modelDeleteRange,
  modelFlashback,
  modelIngest,
  modelPrepareFlashback,
} from "./maintenance.ts";
import { type MaxTsValues, metMemoryLock, possibleMaxTs, type TxnAttempt } from "./max-ts.ts";
import { modelFlush, modelPrewrite } from "./prewrite.ts";
import {
  expectedRecords,
  modelBatchGet,
  modelBufferGet,
  modelGet,
  modelScan,
  modelScanLock,
} from "./reads.ts";
import { EMPTY_ROW, type Rows, Table } from "./records.ts";
import { modelCleanup, modelHeartbeat, modelSecondaries, modelStatus } from "./status.ts";

export interface TxnHistory {
  readonly initial: Rows;
  readonly attempts: readonly StoreAttempt[];
  /** A timestamp from after the last attempt. */
  readonly lastIssued: bigint;
  readonly mayLoseLocks: boolean;
}

const SNAPSHOT_READS: ReadonlySet<string> = new Set(["KvGet", "KvBatchGet", "KvScan"]);
const READS: ReadonlySet<string> = new Set([
  ...SNAPSHOT_READS,
  "KvBufferBatchGet",
  "KvScanLock",
  "MvccGetByKey",
  "MvccGetByStartTs",
]);

export function checkTxnHistory(history: TxnHistory): SearchResult<Rows> {
  const { initial, attempts, lastIssued, mayLoseLocks } = history;
  const all = [...initial.keys()];
  const executed = attempts
    .filter(
      ({ isRejected, call }) =>
        !isRejected && (call.request as GetRequest).context?.staleRead !== true,
    )
    .map((attempt): TxnAttempt => ({ keys: coveredKeys(attempt, all), ...attempt }))
    .filter((attempt) => !metMemoryLock(attempt, attempts));
  const maxTsValues = new Map<number, MaxTsValues>();

  function* transitions(rows: Rows, attempt: TxnAttempt): Iterable<Transition<Rows>> {
    const { call, start, keys } = attempt;
    if (!maxTsValues.has(start))
      maxTsValues.set(start, possibleMaxTs(attempt, executed, lastIssued));
    const { values, low } = maxTsValues.get(start)!;
    const losable = mayLoseLocks && !SNAPSHOT_READS.has(call.method) ? keys : [];
    for (const before of withLostLocks(rows, losable)) {
      for (const maxTs of values) {
        const table = new Table(before);
        const expected = execute(table, attempt, maxTs);
        const { minCommitTs = 0n, onePcCommitTs = 0n } = expected as Partial<PrewriteResponse>;
        if (maxTs < low && minCommitTs + onePcCommitTs > 0n) continue;
        // A lock is lost only when a request depends on that.
        if (attempt.response !== undefined || table.rows !== before)
          yield { state: table.rows, expected };
        if (table.rows === before) break;
      }
      if (call.method !== "KvPessimisticLock" || !isSharedLock(call.request)) continue;
      for (const key of keys.filter((one) => mayBeAwaited(one, attempt, attempts))) {
        const table = new Table(before);
        const expected = modelLock(table, call.request, key);
        yield { state: table.rows, expected };
      }
    }
  }
  const isRead = ({ call }: TxnAttempt): boolean => READS.has(call.method);
  const partial = attempts
    .filter(({ isRejected, call }) => isRejected && scansLocks(call))
    .map((attempt): TxnAttempt => ({
      ...attempt,
      keys: coveredKeys(attempt, all),
      response: undefined,
    }));
  const steps = [...executed, ...partial].flatMap((attempt) => atomicSteps(attempt, executed));
  return linearize({ initial, transitions, isRead }, steps);
}

const scansLocks = ({ method, request }: TikvCall): boolean =>
  (method === "KvResolveLock" || method === "KVPessimisticRollback") && request.keys.length === 0;

/** A request that scans for its locks is atomic for each key only, and may fail halfway. */
function atomicSteps(attempt: TxnAttempt, history: readonly TxnAttempt[]): TxnAttempt[] {
  if (!scansLocks(attempt.call)) return [attempt];
  const failedKey = (attempt.response as ResolveLockResponse | undefined)?.error?.commitTsExpired
    ?.key;
  const isAlone = !history.some((other) => other !== attempt && overlap(other, attempt));
  if (isAlone && attempt.response !== undefined && failedKey === undefined) return [attempt];
  return attempt.keys
    .filter((key) => key <= (failedKey ?? key))
    .map((key) => ({
      ...attempt,
      keys: [key],
      response: key === (failedKey ?? key) ? attempt.response : undefined,
    }));
}

function* withLostLocks(rows: Rows, keys: readonly Key[]): Iterable<Rows> {
  yield rows;
  for (const [at, key] of keys.entries()) {
    const row = rows.get(key) ?? EMPTY_ROW;
    for (const [i, locks] of row.fallbacks.entries()) {
      const reverted = { locks, writes: row.writes, fallbacks: row.fallbacks.slice(i + 1) };
      yield* withLostLocks(new Map(rows).set(key, reverted), keys.slice(at + 1));
    }
  }
}

const mayBeAwaited = (key: Key, attempt: Attempt, history: readonly Attempt[]): boolean =>
  history.some(
    (other) =>
      other.call.method === "KvPessimisticLock" &&
      !isSharedLock(other.call.request) &&
      namedKeys(other.call).includes(key) &&
      overlap(other, attempt),
  );

/** Changes `table` as the request does, and returns the expected response. */
export function execute(
  table: Table,
  { call, keys, bounds, response }: Pick<TxnAttempt, "call" | "keys" | "bounds" | "response">,
  maxTs: bigint,
): unknown {
  if (keys.some((key) => !inRange(key, bounds.start, bounds.end)))
    return { regionError: { keyNotInRegion: {} } };
  if (call.method === "KvScan" && isOutside(call.request, bounds))
    return { error: OUTSIDE, pairs: [{ error: OUTSIDE }] };
  if (call.method === "KvPrewrite") return modelPrewrite(table, call.request, maxTs);
  const model = MODELS[call.method] ?? fail(`the transactional model has no ${call.method}`);
  return model(table, call.request as never, keys, response as never);
}

const OUTSIDE = { abort: /^InvalidReqRange/ };

/** Whether a scan with only TiKV's fields names a key outside the region as one of its bounds. */
function isOutside(request: ScanRequest, { start, end }: TxnAttempt["bounds"]): boolean {
  const { startKey, endKey, reverse, pageBytes, withTimestamps } = request;
  const [low, high] = reverse ? [endKey || start, startKey] : [startKey, endKey];
  return pageBytes === 0 && !withTimestamps && (low < start || (end !== "" && high > end));
}

type ModelOf<Request> = (
  table: Table,
  request: Request,
  keys: readonly Key[],
  response: never,
) => unknown;

const MODELS: { readonly [Call in TikvCall as Call["method"]]?: ModelOf<Call["request"]> } = {
  KvGet: modelGet,
  KvBatchGet: modelBatchGet,
  KvScan: modelScan,
  KvBufferBatchGet: modelBufferGet,
  KvScanLock: modelScanLock,
  MvccGetByKey: (table, { key }) => ({ info: expectedRecords(table.row(key)) }),
  MvccGetByStartTs(table, { startTs }, keys) {
    const key = keys.find((one) =>
      table.row(one).writes.some((write) => write.startTs === startTs),
    );
    return key === undefined ? { info: {} } : { key, info: expectedRecords(table.row(key)) };
  },
  KvFlush: modelFlush,
  KvPessimisticLock: (table, request) => modelLock(table, request),
  KVPessimisticRollback: modelUnlock,
  KvCommit: modelCommit,
  KvBatchRollback: modelRollback,
  KvResolveLock: modelResolve,
  KvCleanup: modelCleanup,
  KvCheckTxnStatus: modelStatus,
  KvCheckSecondaryLocks: modelSecondaries,
  KvTxnHeartBeat: modelHeartbeat,
  KvPrepareFlashbackToVersion: modelPrepareFlashback,
  KvFlashbackToVersion: modelFlashback,
  KvImport: modelIngest,
  KvDeleteRange: (table, { notifyOnly }, keys) => (notifyOnly ? {} : modelDeleteRange(table, keys)),
  UnsafeDestroyRange(table, _, keys) {
    for (const key of keys) table.update(key, EMPTY_ROW);
    return {};
  },
};
