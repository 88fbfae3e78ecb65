/** The timestamps in a request that must have come from the oracle. */
import { unreachable } from "../base/assert.ts";
import { MAX_TIMESTAMP, type Timestamp } from "../base/timestamp.ts";
import type { MvccCall } from "./calls.ts";

/** The greatest of them, leaving out `MAX_TIMESTAMP`, which means "the latest". */
export function newestTimestampOf(call: MvccCall): Timestamp {
  let newest = 0n;
  for (const ts of timestampsOf(call)) if (ts > newest && ts !== MAX_TIMESTAMP) newest = ts;
  return newest as Timestamp;
}

function timestampsOf({ method, request }: MvccCall): readonly bigint[] {
  switch (method) {
    case "KvGet":
    case "KvBatchGet":
    case "KvBufferBatchGet":
    case "KvScan":
      return [request.version];
    case "KvScanLock":
      return [request.maxVersion];
    // `max_commit_ts` is an upper bound, and lies in the future by design.
    case "KvPrewrite":
    case "KvPessimisticLock":
      return [request.startVersion, request.forUpdateTs, request.minCommitTs];
    case "KvImport":
      return [request.commitVersion];
    case "KvFlush":
      return [request.startTs, request.minCommitTs];
    case "KvCommit":
      return [request.startVersion, request.commitVersion];
    case "KvBatchRollback":
    case "KvCheckSecondaryLocks":
    case "KVPessimisticRollback":
      return [request.startVersion];
    case "KvCleanup":
      return [request.startVersion, request.currentTs];
    case "KvTxnHeartBeat":
      return [request.startVersion, request.minCommitTs];
    case "KvCheckTxnStatus":
      return [request.lockTs, request.currentTs, request.callerStartTs];
    case "KvResolveLock": {
      const listed = request.txnInfos.flatMap(({ txn, status }) => [txn, status]);
      return [request.startVersion, request.commitVersion, ...listed];
    }
    case "Coprocessor":
    case "KvPrepareFlashbackToVersion":
      return [request.startTs];
    case "KvFlashbackToVersion":
      return [request.startTs, request.commitTs];
    case "KvDeleteRange":
    case "MvccGetByKey":
    case "MvccGetByStartTs":
      return [];
    default:
      return unreachable(method);
  }
}
