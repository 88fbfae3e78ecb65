/**
 * Write flow control. `throttle.ts` computes the rate; this module queues and rejects writes
 * (docs/design/storage.md#the-lsm-tree).
 */
import { unreachable, assert } from "../../base/assert.ts";
import { isPutOp } from "../../mvcc/expiry.ts";
import { DiskFullOpt } from "../../protocol/gen/kvrpcpb.ts";
import { keysPerMutation } from "../../protocol/sizes.ts";
import {
  diskFull,
  type RegionError,
  regionErrorReply,
  serverIsBusy,
  deadlineExceeded,
} from "../../region/errors.ts";
import { fail, sizeOf } from "../../region/propose.ts";
import type { Replica } from "../../region/replica.ts";
import { reply } from "../../region/turn.ts";
import { pressure } from "../../storage/lsm/pressure.ts";
import { diskFailureError } from "../admission/errors.ts";
import { filled, mayPass, taken } from "../../base/bucket.ts";
import { decideThrottling, type Usage, type Throttling, waitMs } from "./throttle.ts";
import type { IncomingWrite, QueuedWrite } from "./state.ts";
import type { RegionId } from "../../base/ids.ts";
import { enqueue, itemsOf, queueOf } from "../../base/queue.ts";
import { fullStoreInQuorum } from "./disk-full.ts";
import type { FlowTurn } from "./turn.ts";
import { measureFreeSpace } from "../disk/io.ts";
import type { StoreConfig } from "../types.ts";

/** The flow control decision for this step. */
export function throttlingOf(turn: FlowTurn): Throttling {
  return (turn.throttling ??= decideThrottling(usageOf(turn), turn.storeConfig.throttle));
}

/** True if writes get `DiskFull`: the reserve is reached, or the log or a compaction lacks room. */
export const lacksSpace = (turn: FlowTurn): boolean =>
  decideThrottling(usageOf(turn), turn.storeConfig.throttle).type === "full";

function usageOf(turn: FlowTurn): Usage {
  const { frozenBytes, levelZero, debtBytes, blocked } = pressure(turn.storageBefore);
  const { freeBytes } = turn.disk;
  return {
    frozenBytes,
    lacksSpace: turn.storageBefore.tree.lacksSpace,
    levelZero,
    debtBytes,
    memoryBytes: memoryBytes(turn),
    cachedBytes: turn.tables.usedBytes,
    freeBytes,
    blocked,
  };
}

/** Memory that counts towards the limit. */
export function memoryBytes(turn: FlowTurn): number {
  const { memtableBytes, frozenBytes } = pressure(turn.storageBefore);
  const { raftBytes, queuedBytes } = turn.flow;
  return memtableBytes + frozenBytes + turn.tables.usedBytes + raftBytes + queuedBytes;
}

/** True when optional data, such as retained log entries, should be dropped. */
export const isMemoryLow = (turn: FlowTurn): boolean =>
  memoryBytes(turn) >= 0.75 * turn.storeConfig.throttle.memoryBytes;

export const hasFlowWork = (
  { flow, disk }: Pick<FlowTurn, "flow" | "disk">,
  config: StoreConfig,
): boolean =>
  flow.queue.length + flow.fullStores.size > 0 || disk.freeBytes < config.throttle.reserveBytes;

/** Samples disk and memory usage once per tick. */
export function measureUsage(turn: FlowTurn): void {
  measureFreeSpace(turn);
  turn.flow.raftBytes = turn.replicas.logBytes;
  // A flush frees the memtable and the log entries that it covers.
  if (isMemoryLow(turn) && pressure(turn.storageBefore).memtableBytes > 0) turn.wantsFreeze = true;
}

/** Admits, queues or rejects a write. True if it may start now. */
export function admitWrite(turn: FlowTurn, write: IncomingWrite, deadlineAt: number): boolean {
  if (turn.disk.failure !== undefined) {
    rejectWrite(turn, write, diskFailureError(turn));
    return false;
  }
  const full = followersFullError(turn, write);
  if (full !== undefined) {
    rejectWrite(turn, write, full);
    return false;
  }
  const throttling = throttlingOf(turn);
  if (turn.flow.queue.length === 0 && isFree(throttling, write)) {
    return true;
  }
  const bytes = writeBytes(write);
  const error = refusalOf(turn, throttling, bytes);
  if (error !== undefined) {
    rejectWrite(turn, write, error);
    return false;
  }
  turn.flow.queue = enqueue(turn.flow.queue, {
    write,
    bytes,
    since: turn.now.monotonicMs,
    deadlineAt,
  });
  turn.flow.queuedBytes += bytes;
  return false;
}

/** True if writes are not throttled, or this one frees space on a full disk. */
const isFree = (throttling: Throttling, write: IncomingWrite): boolean =>
  throttling.type === "open" || (isReserveOpen(throttling) && makesRoom(write));

const isReserveOpen = (throttling: Throttling): boolean =>
  throttling.type === "full" && throttling.isReserveOpen;

/** Whether background work may delete data now. */
export function admitsDeletes(turn: FlowTurn): boolean {
  const throttling = throttlingOf(turn);
  return throttling.type === "full" ? throttling.isReserveOpen : throttling.type !== "refuse";
}

/** Writes that add no values may use the reserve, and transactions whose client asks for it. */
function makesRoom(write: IncomingWrite): boolean {
  if (write.type === "raw") {
    return write.proposal.commands.every((command) =>
      command.type === "compare_and_swap"
        ? command.replacement === undefined
        : command.type !== "put",
    );
  }
  const { context, mutations } = write.call.request;
  if ((context?.diskFullOpt ?? 0) !== DiskFullOpt.NotAllowedOnFull) return true;
  return mutations.every(({ op }) => !isPutOp(op));
}

/** The error for a write that adds data to a region whose followers' disks are full. */
function followersFullError(turn: FlowTurn, write: IncomingWrite): RegionError | undefined {
  if (turn.flow.fullStores.size === 0 || makesRoom(write)) return undefined;
  const replica = replicaOf(turn, write);
  const store = replica && fullStoreInQuorum(turn, replica.region);
  return store === undefined ? undefined : diskFull(store, "too few replicas have free disk space");
}

export function replicaOf(turn: FlowTurn, write: IncomingWrite): Replica | undefined {
  const id = write.type === "raw" ? write.region : write.call.request.context?.regionId;
  return id === undefined ? undefined : turn.replicas.get(id as RegionId);
}

export function rejectWrite(turn: FlowTurn, write: IncomingWrite, error: RegionError): void {
  if (write.type === "raw") fail(turn, write.proposal.caller, error);
  else reply(turn, write.ticket, regionErrorReply(write.call.method, error));
}

function writeBytes(write: IncomingWrite): number {
  if (write.type === "raw") return sizeOf(write.proposal.commands);
  const { method, request } = write.call;
  let bytes = 0;
  for (const { key, value } of request.mutations) bytes += 64 + key.length + value.length;
  return method === "KvPrewrite" ? bytes * keysPerMutation(request) : bytes;
}

/** The error for a write that cannot be queued, if any. */
function refusalOf(turn: FlowTurn, throttling: Throttling, bytes: number): RegionError | undefined {
  switch (throttling.type) {
    case "refuse":
      return serverIsBusy(throttling.reason, throttling.backoffMs);
    case "full":
      return diskFull(turn.store, throttling.reason);
    case "open":
      return undefined;
    case "slow": {
      const { lineBytes } = turn.storeConfig.throttle;
      // An empty queue accepts a write of any size.
      if (turn.flow.queuedBytes === 0 || turn.flow.queuedBytes + bytes <= lineBytes)
        return undefined;
      const backoffMs = waitMs(turn.flow.queuedBytes, throttling.bytesPerSecond);
      return serverIsBusy(
        "the flow control queue is full: flushes or compactions are behind",
        backoffMs,
      );
    }
    default:
      return unreachable(throttling);
  }
}

/** Admits queued writes as the rate allows, and rejects those that have timed out. */
export function admitQueuedWrites(turn: FlowTurn, start: (queued: QueuedWrite) => void): void {
  if (turn.flow.queue.length === 0) return;
  const throttling = throttlingOf(turn);
  const { throttle } = turn.storeConfig;
  const now = turn.now.monotonicMs;
  if (throttling.type === "slow")
    turn.flow.bucket = filled(turn.flow.bucket, now, throttling.bytesPerSecond);
  const left: QueuedWrite[] = [];
  for (const waiting of itemsOf(turn.flow.queue)) {
    const { write, bytes, since, deadlineAt } = waiting;
    const isPaid = throttling.type === "slow" && mayPass(turn.flow.bucket);
    if (now >= deadlineAt) {
      rejectWrite(turn, write, deadlineExceeded());
    } else if (left.length === 0 && (isPaid || isFree(throttling, write))) {
      if (isPaid) turn.flow.bucket = taken(turn.flow.bucket, bytes);
      start(waiting);
    } else if (throttling.type === "refuse" || throttling.type === "full") {
      rejectWrite(turn, write, refusalOf(turn, throttling, bytes) as RegionError);
    } else if (now - since >= throttle.lineMs) {
      rejectWrite(
        turn,
        write,
        serverIsBusy(
          "the write timed out in flow control: flushes or compactions are behind",
          throttle.lineMs,
        ),
      );
    } else {
      left.push(waiting);
      continue;
    }
    turn.flow.queuedBytes -= bytes;
  }
  assert(left.length > 0 || turn.flow.queuedBytes === 0, "an empty write queue has no bytes");
  turn.flow.queue = queueOf(left);
}
