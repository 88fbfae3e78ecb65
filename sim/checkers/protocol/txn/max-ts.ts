/** What a history says about `max_ts`, from which stores calculate commit timestamps. */
import type { Key } from "../../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../../engine/base/range.ts";
import { Assertion, IsolationLevel, Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type {
  CheckTxnStatusRequest,
  CommitRequest,
  GetRequest,
  GetResponse,
  ScanLockRequest,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../../engine/protocol/services.ts";
import type { Expected } from "../match.ts";
import { coveredKeys, namedKeys, overlap, type StoreAttempt } from "../store-attempt.ts";
import { greatest, isReserved } from "./records.ts";

export interface TxnAttempt extends StoreAttempt {
  readonly keys: readonly Key[];
}

export const calculatesCommitTs = (
  call: TikvCall,
): call is Extract<TikvCall, { method: "KvPrewrite" }> =>
  call.method === "KvPrewrite" && (call.request.useAsyncCommit || call.request.tryOnePc);

export interface MaxTsValues {
  readonly values: readonly bigint[];
  /** Below it only for a prewrite that falls back to two phases, and so need not wait for PD. */
  readonly low: bigint;
}

/** The values that `max_ts` may have had for a prewrite, as far as the history tells them apart. */
export function possibleMaxTs(
  attempt: TxnAttempt,
  history: readonly TxnAttempt[],
  lastIssued: bigint,
): MaxTsValues {
  const { call, start, keys, maxTs = lastIssued } = attempt;
  if (!calculatesCommitTs(call)) return { values: [0n], low: 0n };
  const earlier = history.filter(
    (one) => one.end < start && one.keys.some((key) => keys.includes(key)),
  );
  const low = greatest(...earlier.flatMap(protectedTimestamps).filter((ts) => !isReserved(ts)));
  const high = greatest(low, maxTs < lastIssued ? maxTs : lastIssued);
  const { startVersion, maxCommitTs } = call.request;
  const shown = [attempt, ...history].flatMap((one) => shownCommitTs(one, startVersion));
  const all = [...shown.map((ts) => ts - 1n), high, low, maxCommitTs - 1n];
  return { values: [...new Set(all)].filter((ts) => ts >= 0n && ts <= high), low };
}

/** After this request no commit timestamp of its keys may be calculated at or below these. */
function protectedTimestamps({ call: { method, request } }: TxnAttempt): bigint[] {
  switch (method) {
    case "KvGet":
    case "KvBatchGet":
    case "KvScan":
      return request.context?.isolationLevel === IsolationLevel.SI ? [request.version] : [];
    case "KvScanLock":
      return [request.maxVersion];
    case "KvCheckTxnStatus":
      return [request.lockTs, request.callerStartTs, request.currentTs];
    case "KvBatchRollback":
    case "KvCleanup":
    case "KvCheckSecondaryLocks":
      return [request.startVersion];
    case "KvResolveLock":
      return request.commitVersion === 0n ? [request.startVersion] : [];
    case "KvPessimisticLock": {
      const inserts = request.mutations.some(({ assertion }) => assertion === Assertion.NotExist);
      return inserts || request.returnValues || request.checkExistence ? [request.forUpdateTs] : [];
    }
    case "KvPrewrite": {
      const reads = request.mutations.some(
        ({ op }) => op === Op.Insert || op === Op.CheckNotExists,
      );
      return reads && request.txnFileChunks.length === 0 ? [request.startVersion] : [];
    }
    default:
      return [];
  }
}

/** Timestamps in an attempt that give or bound the `min_commit_ts` of a transaction. */
function shownCommitTs({ call, response }: TxnAttempt, startTs: bigint): bigint[] {
  const found: unknown[] = [];
  const visit = (value: unknown, owner?: unknown): void => {
    if (typeof value !== "object" || value instanceof Uint8Array) return;
    const fields = value as Expected;
    if ((fields["lockVersion"] ?? fields["startTs"] ?? owner) === startTs) {
      found.push(fields["minCommitTs"], fields["onePcCommitTs"], fields["commitTs"]);
      found.push(fields["commitVersion"], fields["rollbackTs"]);
    }
    if (fields["conflictTs"] === startTs) found.push(fields["conflictCommitTs"]);
    for (const field of Object.values(fields)) visit(field);
  };
  const request = call.request as Partial<GetRequest & CommitRequest & CheckTxnStatusRequest>;
  visit(response, request.startVersion ?? request.lockTs);
  if (request.context?.committedLocks.includes(startTs) === true) found.push(request.version);
  return found.flat().filter((ts) => typeof ts === "bigint");
}

/** True if the read failed on the in-memory lock of a prewrite that was in progress. */
export function metMemoryLock(read: TxnAttempt, history: readonly StoreAttempt[]): boolean {
  const { error } = (read.response ?? {}) as Partial<GetResponse>;
  const { version, maxVersion, context } = read.call.request as Partial<
    GetRequest & ScanLockRequest
  >;
  const readTs = version ?? maxVersion;
  const key = error?.locked?.key ?? error?.conflict?.key;
  const owner = error?.locked?.lockVersion ?? error?.conflict?.conflictTs;
  if (readTs === undefined || key === undefined) return false;
  // This check does not cut the range of a scan to its region.
  if (!coveredKeys({ ...read, bounds: EVERYWHERE }, [key]).includes(key)) return false;
  if (context?.isolationLevel === IsolationLevel.RC) return false;
  if ((error?.locked?.minCommitTs ?? 0n) > readTs) return false;
  return history.some(
    (write) =>
      calculatesCommitTs(write.call) &&
      write.call.request.startVersion === owner &&
      namedKeys(write.call).includes(key) &&
      overlap(read, write),
  );
}
