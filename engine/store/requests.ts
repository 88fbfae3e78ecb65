/**
 * Dispatches client requests. Reads start at once under the leader's lease; otherwise, and on
 * followers, they wait for a read index. The raw writes of one step share log entries per region.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { RegionId, Ticket } from "../base/ids.ts";
import {
  BroadcastTxnStatusResponse,
  GetHealthFeedbackResponse,
  ScanLockResponse,
} from "../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../protocol/services.ts";
import { UNIMPLEMENTED } from "../protocol/status.ts";
import { canReadLocally, isLeader, leaseReadIndex } from "../raft/query.ts";
import { commandsOf, type RawRead, type RawWrite, strayKey, writeReply } from "../raw/request.ts";
import { epochOf } from "../region/descriptor.ts";
import { drive, propose } from "../region/drive.ts";
import {
  epochNotMatch,
  keyNotInRegion,
  type RegionError,
  regionErrorReply,
  regionNotFound,
} from "../region/errors.ts";
import { isMvccRead, isMvccWrite, type MvccRead, refuseCall } from "../mvcc/calls.ts";
import { pack, type RawProposal } from "../region/propose.ts";
import { answerNow, awaitIndex, noteReadIndex, serveReads } from "../region/reads.ts";
import { type ReadCall, type Replica, regionId } from "../region/replica.ts";
import { reply } from "../region/turn.ts";
import { admit, answerError, refuse, deadlineOf } from "./admission.ts";
import { admitWrite } from "./flow-control.ts";
import { onSplitCall } from "./splits.ts";
import { onUnsafeDestroyRange } from "./scheduler/destroying.ts";
import {
  admitRead,
  fallBackToLeaderRead,
  isStaleRead,
  passesLocks,
  questionsOf,
} from "./scheduler/reads.ts";
import { onCheckLeader, onGetStoreSafeTs } from "./scheduler/stale.ts";
import { onGetLockWaitInfo } from "./scheduler/lock-manager.ts";
import { onMvccWrite } from "./scheduler/writes.ts";
import { type StoreTurn, takeTicket } from "./turn.ts";
import { healthFeedback } from "./load/health.ts";
import { onImportCall } from "./import/direct.ts";
import { onRawCoprocessor } from "./plugins.ts";
import { admitKeys, apiVersionOf, refuseVersion } from "./api-version.ts";
import { isRawOnly, wireKey } from "../raw/keys.ts";

export function onRequest(turn: StoreTurn, ticket: Ticket, given: TikvCall): void {
  const call = turn.config.raw.apiV2 === true ? admitKeys(turn, ticket, given) : given;
  if (call === undefined) return;
  const { method } = call;
  // Transactional values lack the expiry suffix of raw values.
  if (isRawOnly(turn.config.raw) && (isMvccRead(method) || isMvccWrite(method))) {
    // GC scans all regions for locks, and there are none.
    if (method === "KvScanLock") {
      reply(turn, ticket, { method, response: ScanLockResponse.make() });
      return;
    }
    const detail = "transactions are not supported when storage.enable-ttl is set";
    reply(turn, ticket, refuseCall(method, { type: "invalid_request", detail }));
    return;
  }
  switch (call.method) {
    case "RawGet":
    case "RawBatchGet":
    case "RawScan":
    case "RawBatchScan":
    case "RawGetKeyTTL":
    case "RawChecksum":
      onRead(turn, ticket, call);
      return;
    case "RawPut":
    case "RawBatchPut":
    case "RawDelete":
    case "RawBatchDelete":
    case "RawDeleteRange":
    case "RawCompareAndSwap":
      onWrite(turn, ticket, call);
      return;
    case "KvGet":
    case "KvBatchGet":
    case "KvBufferBatchGet":
    case "KvScan":
    case "Coprocessor":
    case "KvScanLock":
    case "MvccGetByKey":
    case "MvccGetByStartTs":
      onMvccRead(turn, ticket, fallBackToLeaderRead(turn, call));
      return;
    case "KvPrewrite":
    case "KvPessimisticLock":
    case "KvFlush":
      admitWrite(
        turn,
        { type: "transactional", ticket, call },
        deadlineOf(turn, call.request.context),
      );
      return;
    case "KvImport":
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
    default:
      refuse(turn, ticket, UNIMPLEMENTED, `${call.method} is not implemented`);
  }
}

function onMvccRead(turn: StoreTurn, ticket: Ticket, call: MvccRead): void {
  const replica = admitRead(turn, ticket, call);
  if (replica === undefined) return;
  if (isStaleRead(call)) answerNow(turn, replica, { ticket, call });
  else read(turn, replica, { ticket, call });
}

function onRead(turn: StoreTurn, ticket: Ticket, call: RawRead): void {
  const context = call.request.context;
  const replica = admit(turn, ticket, call, context, context?.replicaRead !== true);
  if (replica === undefined) return;
  const { startKey: start, endKey: end } = replica.region;
  const stray = strayKey(call, { start, end });
  if (stray !== undefined) {
    answerError(
      turn,
      ticket,
      call,
      keyNotInRegion(wireKey(turn.config.raw, stray), replica.region),
    );
  } else {
    read(turn, replica, { ticket, call });
  }
}

/** Reads under the lease if possible, otherwise after a read index. */
function read(turn: StoreTurn, replica: Replica, call: ReadCall): void {
  if (canReadLocally(replica.raft, turn.now.monotonicMs)) {
    answerNow(turn, replica, call);
    return;
  }
  turn.staged.reads ??= new Map();
  add(turn.staged.reads, regionId(replica), call);
}

function onWrite(turn: StoreTurn, ticket: Ticket, call: RawWrite): void {
  const replica = admit(turn, ticket, call, call.request.context, true);
  if (replica === undefined) return;
  const { startKey: start, endKey: end } = replica.region;
  const stray = strayKey(call, { start, end });
  if (stray !== undefined) {
    answerError(
      turn,
      ticket,
      call,
      keyNotInRegion(wireKey(turn.config.raw, stray), replica.region),
    );
    return;
  }
  const translated = commandsOf(call, turn.config.raw, Math.floor(turn.now.wallMs / 1000));
  if (!translated.ok) {
    reply(turn, ticket, translated.reply);
    return;
  }
  const { maxKeyBytes } = turn.config;
  for (const command of translated.commands) {
    if (command.type !== "delete_range" && command.key.length > maxKeyBytes) {
      const { length } = wireKey(turn.config.raw, command.key);
      if (length <= maxKeyBytes) continue;
      const text = `max key size exceeded, size: ${length}, limit: ${maxKeyBytes}`;
      reply(turn, ticket, writeReply(call.method, text));
      return;
    }
  }
  const part = { ticket, method: call.method, commands: translated.commands.length };
  const { version } = epochOf(replica.region);
  const proposal = { part, version, commands: translated.commands };
  admitWrite(
    turn,
    { type: "raw", region: regionId(replica), proposal },
    deadlineOf(turn, call.request.context),
  );
}

function add<T>(lists: Map<RegionId, T[]>, region: RegionId, item: T): void {
  const list = lists.get(region);
  if (list === undefined) lists.set(region, [item]);
  else list.push(item);
}

/** Proposes the staged raw writes and requests read indexes, once per region. */
export function submitStaged(turn: StoreTurn): void {
  const { writes, reads } = turn.staged;
  turn.staged.writes = undefined;
  turn.staged.reads = undefined;
  if (writes !== undefined) {
    for (const [region, proposals] of writes) submitWrites(turn, region, proposals);
  }
  if (reads !== undefined) {
    for (const [region, calls] of reads) submitReads(turn, region, calls);
  }
}

function submitWrites(turn: StoreTurn, region: RegionId, writes: readonly RawProposal[]): void {
  const replica = turn.replicas.get(region);
  if (replica === undefined || replica.damaged !== undefined) {
    for (const { part } of writes) {
      reply(turn, part.ticket, regionErrorReply(part.method, regionNotFound(region)));
    }
    return;
  }
  const proposals = pack(turn, replica, writes);
  if (proposals.length > 0) propose(turn, replica, proposals);
}

function refuseRead(turn: StoreTurn, { ticket, call }: ReadCall, error: RegionError): void {
  if (isMvccWrite(call.method)) turn.applyResults.push({ ticket, error });
  else answerError(turn, ticket, call, error);
}

function submitReads(turn: StoreTurn, region: RegionId, calls: readonly ReadCall[]): void {
  const replica = turn.replicas.get(region);
  if (replica === undefined || replica.damaged !== undefined) {
    for (const call of calls) refuseRead(turn, call, regionNotFound(region));
    return;
  }
  const { version } = epochOf(replica.region);
  const current: ReadCall[] = [];
  for (const read of calls) {
    // A split may have been applied since the call was checked, earlier in this step.
    if (read.call.request.context?.regionEpoch?.version === version) {
      // A follower that accepted the read may have become leader since.
      if (!isLeader(replica.raft) || passesLocks(turn, read)) current.push(read);
    } else refuseRead(turn, read, epochNotMatch([replica.region]));
  }
  if (current.length === 0) return;
  const ticket = takeTicket(turn);
  const waiting = awaitIndex(turn, replica, ticket, current);
  const index = leaseReadIndex(replica.raft, turn.now.monotonicMs);
  if (index !== undefined) {
    const confirmed = noteReadIndex(turn, waiting, { ticket, index, note: EMPTY_BYTES });
    turn.replicas.put(serveReads(turn, confirmed));
  } else {
    const note = questionsOf(turn, replica, current);
    drive(turn, waiting, { type: "read", ticket, note });
  }
}
