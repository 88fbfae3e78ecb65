/** Routes client requests to subsystems. */
import { unreachable } from "../base/assert.ts";
import type { RegionId, Ticket } from "../base/ids.ts";
import {
  BroadcastTxnStatusResponse,
  GetHealthFeedbackResponse,
  ScanLockResponse,
} from "../protocol/gen/kvrpcpb.ts";
import { isBackupMark } from "../protocol/request-source.ts";
import type { TikvCall } from "../protocol/services.ts";
import { UNIMPLEMENTED } from "../protocol/status.ts";
import { isMvccRead, isMvccWrite, refuseCall } from "../mvcc/calls.ts";
import { reply } from "../region/turn.ts";
import { admit, deadlineOf, refusesOtherCluster, refusesWithoutPeer } from "./admission/checks.ts";
import { answerError, refuse } from "./admission/errors.ts";
import { submitWrite } from "./scheduler/intake.ts";
import { onSplitCall } from "./split/propose.ts";
import { onUnsafeDestroyRange } from "./scheduler/destroying.ts";
import { fallBackToLeaderRead } from "./reads/admit.ts";
import { onBackupMark } from "./reads/backup-mark.ts";
import { onCheckLeader, onGetStoreSafeTs } from "./resolved-ts/stale-reads.ts";
import { onGetLockWaitInfo } from "./scheduler/lock-manager.ts";
import { onMvccWrite } from "./scheduler/writes.ts";
import type { StoreTurn } from "./turn.ts";
import { healthFeedback } from "./load/health.ts";
import { takeRawUpload } from "./import/raw.ts";
import { onImportCall } from "./import/direct.ts";
import { onRawCoprocessor } from "./admission/plugins.ts";
import { admitKeys, apiVersionOf, refuseVersion } from "./admission/api-version.ts";
import { isRawOnly } from "../raw/keys.ts";
import { onRawRead, onMvccRead } from "./reads/requests.ts";
import { noteMutations } from "./pd/expiry-report.ts";
import { onRawWrite } from "./scheduler/raw.ts";
import { emptyWriteError, type RawRead, writeReply } from "../raw/request.ts";
import { readIndexNotReady } from "../region/errors.ts";
import { isLeader } from "../raft/query.ts";
import { isSynced } from "./timestamps/max-ts.ts";
import { awaitsOracle } from "./timestamps/raw-clock.ts";

const NO_TIME = "the store waits for the time of PD, by which raw values expire";

export function onRequest(turn: StoreTurn, ticket: Ticket, given: TikvCall): void {
  const call = turn.regionConfig.raw.apiV2 === true ? admitKeys(turn, ticket, given) : given;
  if (call === undefined || refusesWithoutPeer(turn, ticket, call)) return;
  const { method } = call;
  // Transactional values lack the expiry suffix of raw values.
  if (isRawOnly(turn.regionConfig.raw) && (isMvccRead(method) || isMvccWrite(method))) {
    // GC scans all regions for locks, and there are none.
    if (method === "KvScanLock") {
      reply(turn, ticket, { method, response: ScanLockResponse.make() });
      return;
    }
    const detail = "transactions are not supported when storage.enable-ttl is set";
    reply(turn, ticket, refuseCall(method, { type: "invalid_request", detail }));
    return;
  }
  if (turn.regionConfig.raw.ttlEnabled && refusesWithoutTime(turn, ticket, call)) return;
  switch (call.method) {
    case "RawGet":
    case "RawBatchGet":
    case "RawScan":
    case "RawBatchScan":
    case "RawGetKeyTTL":
    case "RawChecksum":
      onRawRead(turn, ticket, call);
      return;
    case "RawPut":
    case "RawBatchPut":
    case "RawDelete":
    case "RawBatchDelete":
    case "RawDeleteRange":
    case "RawCompareAndSwap": {
      const error = emptyWriteError(call);
      if (error !== undefined) reply(turn, ticket, writeReply(call.method, error));
      else if (call.method !== "RawBatchPut" || !takeRawUpload(turn, ticket, call))
        onRawWrite(turn, ticket, call);
      return;
    }
    case "KvGet":
    case "KvBatchGet":
    case "KvBufferBatchGet":
    case "KvScan":
    case "Coprocessor":
    case "KvScanLock":
    case "MvccGetByKey":
    case "MvccGetByStartTs":
      if (call.method === "KvScan" && isBackupMark(call)) onBackupMark(turn, ticket, call.request);
      else onMvccRead(turn, ticket, fallBackToLeaderRead(turn, call));
      return;
    case "KvPrewrite":
    case "KvPessimisticLock":
    case "KvFlush":
      noteMutations(turn, call.request.mutations);
      submitWrite(
        turn,
        { type: "transactional", ticket, call },
        deadlineOf(turn, call.request.context),
      );
      return;
    case "KvImport":
      noteMutations(turn, call.request.mutations);
      onImportCall(turn, ticket, call.request);
      return;
    case "KvCommit":
    case "KvBatchRollback":
    case "KvCleanup":
    case "KVPessimisticRollback":
    case "KvTxnHeartBeat":
    case "KvCheckTxnStatus":
    case "KvCheckSecondaryLocks":
    case "KvResolveLock":
    case "KvDeleteRange":
    case "KvPrepareFlashbackToVersion":
    case "KvFlashbackToVersion":
      onMvccWrite(turn, ticket, call, deadlineOf(turn, call.request.context));
      return;
    case "SplitRegion": {
      const replica = admit(turn, ticket, call, call.request.context, true);
      if (replica !== undefined) onSplitCall(turn, replica, ticket, call.request);
      return;
    }
    case "UnsafeDestroyRange": {
      if (refusesOtherCluster(turn, ticket, call.request.context)) return;
      const version = call.request.context?.apiVersion ?? 0;
      if (version !== 0 && version !== apiVersionOf(turn))
        refuseVersion(turn, ticket, method, version);
      else onUnsafeDestroyRange(turn, ticket, call.request);
      return;
    }
    case "GetStoreSafeTS":
      onGetStoreSafeTs(turn, ticket, call.request);
      return;
    case "GetLockWaitInfo":
      onGetLockWaitInfo(turn, ticket);
      return;
    case "CheckLeader":
      onCheckLeader(turn, ticket, call.request);
      return;
    case "GetHealthFeedback":
      reply(turn, ticket, {
        method: call.method,
        response: GetHealthFeedbackResponse.make({ healthFeedback: healthFeedback(turn.before) }),
      });
      return;
    case "BroadcastTxnStatus":
      // A hint for a transaction status cache, which this store does not have.
      reply(turn, ticket, { method: call.method, response: BroadcastTxnStatusResponse.make() });
      return;
    case "RawCoprocessor":
      onRawCoprocessor(turn, ticket, call);
      return;
    case "KvGC":
    case "GetLockWaitHistory":
      refuse(turn, ticket, UNIMPLEMENTED, `${call.method} is not implemented`);
      return;
    default:
      unreachable(call);
  }
}

/** Answers a raw call with a retryable error while its region's time may lag the oracle's. */
function refusesWithoutTime(turn: StoreTurn, ticket: Ticket, call: TikvCall): boolean {
  if (!awaitsOracle(turn) || !call.method.startsWith("Raw")) return false;
  const { context } = call.request as RawRead["request"];
  const known = context && turn.replicas.get(context.regionId as RegionId);
  const isNewLeader = known !== undefined && isLeader(known.raft) && !isSynced(turn, known);
  if (!isNewLeader && turn.timestamps.rawClock !== undefined) return false;
  const replica = admit(turn, ticket, call, context, false);
  if (replica !== undefined)
    answerError(turn, ticket, call, readIndexNotReady(replica.region.id, NO_TIME));
  return true;
}
