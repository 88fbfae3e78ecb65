/** The error response of each transactional method. */
import {
  BatchGetResponse,
  BatchRollbackResponse,
  BufferBatchGetResponse,
  CheckSecondaryLocksResponse,
  CheckTxnStatusResponse,
  CleanupResponse,
  CommitResponse,
  DeleteRangeResponse,
  FlashbackToVersionResponse,
  FlushResponse,
  GetResponse,
  ImportResponse,
  type KeyError,
  KvPair,
  MvccGetByKeyResponse,
  MvccGetByStartTsResponse,
  PessimisticLockResponse,
  PessimisticRollbackResponse,
  PrepareFlashbackToVersionResponse,
  PrewriteResponse,
  ResolveLockResponse,
  ScanLockResponse,
  ScanResponse,
  TxnHeartBeatResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { TikvUnaryMethods } from "../../protocol/services.ts";
import { Response } from "../../protocol/gen/coprocessor.ts";

/** Calls that are answered from a view. */
export type MvccReadMethod =
  | "KvGet"
  | "KvBatchGet"
  | "KvBufferBatchGet"
  | "KvScan"
  | "Coprocessor"
  | "KvScanLock"
  | "MvccGetByKey"
  | "MvccGetByStartTs";

/** Calls that are evaluated to operations, which are replicated. */
export type MvccWriteMethod =
  | "KvPrewrite"
  | "KvCommit"
  | "KvBatchRollback"
  | "KvCleanup"
  | "KvPessimisticLock"
  | "KVPessimisticRollback"
  | "KvTxnHeartBeat"
  | "KvCheckTxnStatus"
  | "KvCheckSecondaryLocks"
  | "KvResolveLock"
  | "KvDeleteRange"
  | "KvPrepareFlashbackToVersion"
  | "KvFlashbackToVersion"
  | "KvImport"
  | "KvFlush";

export type MvccMethod = MvccReadMethod | MvccWriteMethod;

type Refusals<Method extends MvccMethod> = {
  readonly [M in Method]: (error: KeyError) => TikvUnaryMethods[M]["response"];
};

const REFUSE_READ: Refusals<MvccReadMethod> = {
  KvGet: (error) => GetResponse.make({ error }),
  // Old clients check only the pairs.
  KvBatchGet: (error) => BatchGetResponse.make({ error, pairs: [KvPair.make({ error })] }),
  KvBufferBatchGet: (error) => BufferBatchGetResponse.make({ error }),
  KvScan: (error) => ScanResponse.make({ error, pairs: [KvPair.make({ error })] }),
  // TiDB recognises a conflict by this prefix.
  Coprocessor: ({ locked, conflict, retryable, abort }) =>
    Response.make({
      locked,
      otherError: conflict === undefined ? abort : `write conflict: ${retryable}`,
    }),
  KvScanLock: (error) => ScanLockResponse.make({ error }),
  MvccGetByKey: (error) => MvccGetByKeyResponse.make({ error: textOf(error) }),
  MvccGetByStartTs: (error) => MvccGetByStartTsResponse.make({ error: textOf(error) }),
};

const REFUSE_WRITE: Refusals<MvccWriteMethod> = {
  KvPrewrite: (error) => PrewriteResponse.make({ errors: [error] }),
  KvCommit: (error) => CommitResponse.make({ error }),
  KvBatchRollback: (error) => BatchRollbackResponse.make({ error }),
  KvCleanup: (error) => CleanupResponse.make({ error }),
  KvPessimisticLock: (error) => PessimisticLockResponse.make({ errors: [error] }),
  KVPessimisticRollback: (error) => PessimisticRollbackResponse.make({ errors: [error] }),
  KvTxnHeartBeat: (error) => TxnHeartBeatResponse.make({ error }),
  KvCheckTxnStatus: (error) => CheckTxnStatusResponse.make({ error }),
  KvCheckSecondaryLocks: (error) => CheckSecondaryLocksResponse.make({ error }),
  KvResolveLock: (error) => ResolveLockResponse.make({ error }),
  KvDeleteRange: (error) => DeleteRangeResponse.make({ error: textOf(error) }),
  KvPrepareFlashbackToVersion: (error) =>
    PrepareFlashbackToVersionResponse.make({ error: textOf(error) }),
  KvFlashbackToVersion: (error) => FlashbackToVersionResponse.make({ error: textOf(error) }),
  KvImport: (error) => ImportResponse.make({ error: textOf(error) }),
  KvFlush: (error) => FlushResponse.make({ errors: [error] }),
};

export const REFUSE: Refusals<MvccMethod> = { ...REFUSE_READ, ...REFUSE_WRITE };

const READS: ReadonlySet<string> = new Set(Object.keys(REFUSE_READ));
const WRITES: ReadonlySet<string> = new Set(Object.keys(REFUSE_WRITE));

export const isMvccRead = (method: string): method is MvccReadMethod => READS.has(method);
export const isMvccWrite = (method: string): method is MvccWriteMethod => WRITES.has(method);

/** For responses whose error is a string. Those methods fail only with `abort` errors. */
const textOf = (error: KeyError): string => error.abort;
