/**
 * Write flow control. `throttle.ts` computes the rate; this module queues and rejects writes
 * (docs/design/009-lsm.md).
 */
import { unreachable } from "../base/assert.ts";
import { DiskFullOpt, Op } from "../protocol/gen/kvrpcpb.ts";
import {
  diskFull,
  type RegionError,
  regionErrorReply,
  serverIsBusy,
  deadlineExceeded,
} from "../region/errors.ts";
import { fail, sizeOf } from "../region/propose.ts";
import { reply } from "../region/turn.ts";
import { pressure } from "../storage/lsm/pressure.ts";
import { diskFailureError } from "./admission.ts";
import { filled, judge, type Load, mayPass, taken, type Verdict, waitMs } from "./throttle.ts";
import type { IncomingWrite, QueuedWrite } from "./state.ts";
import { onMvccWrite } from "./scheduler/writes.ts";
import type { StoreTurn } from "./turn.ts";
import type { RegionId } from "../base/ids.ts";
import { enqueue, itemsOf, queueOf } from "../base/queue.ts";
import { fullStoreInQuorum } from "./space/disk-full.ts";

/** The flow control decision for this step. */
export function verdictOf(turn: StoreTurn): Verdict {
  return (turn.staged.verdict ??= judge(loadOf(turn), turn.before.config.throttle));
}

function loadOf(turn: StoreTurn): Load {
  const { frozenBytes, levelZero, debtBytes, blocked } = pressure(turn.before.storage);
  const { freeBytes } = turn.disk;
  const { lacksSpace } = turn.before.storage.tree;
  return {
    frozenBytes,
    lacksSpace,
    levelZero,
    debtBytes,
    memoryBytes: memoryBytes(turn),
    freeBytes,
    blocked,
  };
}

/** Memory that counts towards the limit. */
export function memoryBytes(turn: StoreTurn): number {
  const { memtableBytes, frozenBytes } = pressure(turn.before.storage);
  const { raftBytes, queuedBytes } = turn.flow;
  return memtableBytes + frozenBytes + turn.tables.usedBytes + raftBytes + queuedBytes;
}

/** True when optional data, such as retained log entries, should be dropped. */
export const isMemoryLow = (turn: StoreTurn): boolean =>
  memoryBytes(turn) >= 0.75 * turn.before.config.throttle.memoryBytes;

/** Samples disk and memory usage once per tick. */
export function measureUsage(turn: StoreTurn): void {
  turn.disk.freeBytes = turn.tables.disk.free();
  turn.flow.raftBytes = turn.replicas.logBytes;
  // A flush frees the memtable and the log entries that it covers.
  if (isMemoryLow(turn) && pressure(turn.before.storage).memtableBytes > 0) turn.wantsFreeze = true;
}

/** Admits, queues or rejects a write. */
export function admitWrite(turn: StoreTurn, write: IncomingWrite, deadlineAt: number): void {
  if (turn.disk.failure !== undefined) {
    rejectWrite(turn, write, diskFailureError(turn));
    return;
  }
  const full = followersFullError(turn, write);
  if (full !== undefined) {
    rejectWrite(turn, write, full);
    return;
  }
  const verdict = verdictOf(turn);
  if (turn.flow.queue.length === 0 && isFree(verdict, write)) {
    startWrite(turn, write, deadlineAt);
    return;
  }
  const bytes = bytesOf(write);
  const error = refusalOf(turn, verdict, bytes);
  if (error !== undefined) {
    rejectWrite(turn, write, error);
    return;
  }
  turn.flow.queue = enqueue(turn.flow.queue, {
    write,
    bytes,
    since: turn.now.monotonicMs,
    deadlineAt,
  });
  turn.flow.queuedBytes += bytes;
}

/** True if writes are not throttled, or this one frees space on a full disk. */
const isFree = (verdict: Verdict, write: IncomingWrite): boolean =>
  verdict.type === "open" || (isReserveOpen(verdict) && makesRoom(write));

const isReserveOpen = (verdict: Verdict): boolean =>
  verdict.type === "full" && verdict.isReserveOpen;

/** Whether background work may delete data now. */
export function admitsDeletes(turn: StoreTurn): boolean {
  const verdict = verdictOf(turn);
  return verdict.type === "full" ? verdict.isReserveOpen : verdict.type !== "refuse";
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
  return mutations.every(({ op }) => op !== Op.Put && op !== Op.Insert);
}

/** The error for a write that adds data to a region whose followers' disks are full. */
function followersFullError(turn: StoreTurn, write: IncomingWrite): RegionError | undefined {
  if (turn.space.fullStores.size === 0 || makesRoom(write)) return undefined;
  const id = write.type === "raw" ? write.region : write.call.request.context?.regionId;
  const replica = id === undefined ? undefined : turn.replicas.get(id as RegionId);
  const store = replica && fullStoreInQuorum(turn, replica.region);
  return store === undefined ? undefined : diskFull(store, "too few replicas have free disk space");
}

function startWrite(turn: StoreTurn, write: IncomingWrite, deadlineAt: number): void {
  if (write.type === "transactional") {
    onMvccWrite(turn, write.ticket, write.call, deadlineAt);
    return;
  }
  turn.staged.writes ??= new Map();
  const list = turn.staged.writes.get(write.region);
  if (list === undefined) turn.staged.writes.set(write.region, [write.proposal]);
  else list.push(write.proposal);
}

export function rejectWrite(turn: StoreTurn, write: IncomingWrite, error: RegionError): void {
  if (write.type === "raw") fail(turn, write.proposal.part, error);
  else reply(turn, write.ticket, regionErrorReply(write.call.method, error));
}

function bytesOf(write: IncomingWrite): number {
  if (write.type === "raw") return sizeOf(write.proposal.commands);
  let bytes = 0;
  for (const { key, value } of write.call.request.mutations) {
    bytes += 64 + key.length + value.length;
  }
  return bytes;
}

/** The error for a write that cannot be queued, if any. */
function refusalOf(turn: StoreTurn, verdict: Verdict, bytes: number): RegionError | undefined {
  switch (verdict.type) {
    case "refuse":
      return serverIsBusy(verdict.reason, verdict.backoffMs);
    case "full":
      return diskFull(turn.store, verdict.reason);
    case "open":
      return undefined;
    case "slow": {
      const { lineBytes } = turn.before.config.throttle;
      // An empty queue accepts a write of any size.
      if (turn.flow.queuedBytes === 0 || turn.flow.queuedBytes + bytes <= lineBytes)
        return undefined;
      const backoffMs = waitMs(turn.flow.queuedBytes, verdict.bytesPerSecond);
      return serverIsBusy(
        "the flow control queue is full: flushes or compactions are behind",
        backoffMs,
      );
    }
    default:
      return unreachable(verdict);
  }
}

/** Admits queued writes as the rate allows, and rejects those that have timed out. */
export function admitQueuedWrites(turn: StoreTurn): void {
  if (turn.flow.queue.length === 0) return;
  const verdict = verdictOf(turn);
  const { throttle } = turn.before.config;
  const now = turn.now.monotonicMs;
  if (verdict.type === "slow")
    turn.flow.bucket = filled(turn.flow.bucket, now, verdict.bytesPerSecond);
  const left: QueuedWrite[] = [];
  for (const waiting of itemsOf(turn.flow.queue)) {
    const { write, bytes, since, deadlineAt } = waiting;
    const isPaid = verdict.type === "slow" && mayPass(turn.flow.bucket);
    if (now >= deadlineAt) {
      rejectWrite(turn, write, deadlineExceeded());
    } else if (left.length === 0 && (isPaid || isFree(verdict, write))) {
      if (isPaid) turn.flow.bucket = taken(turn.flow.bucket, bytes);
      startWrite(turn, write, deadlineAt);
    } else if (verdict.type === "refuse" || verdict.type === "full") {
      rejectWrite(turn, write, refusalOf(turn, verdict, bytes) as RegionError);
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
  turn.flow.queue = queueOf(left);
}
