/**
 * The lock manager. A blocked pessimistic lock request releases its latches and waits until the
 * lock is released, its timeout passes or a deadlock is detected.
 */
import { assert } from "../../base/assert.ts";
import { encodeKey } from "../../mvcc/keys.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { EMPTY_BYTES, type Key, keyToBytes } from "../../base/bytes.ts";
import { fingerprint64 } from "../../base/farmhash.ts";
import { Timestamp } from "../../base/timestamp.ts";
import * as idMap from "../../base/id-map.ts";
import { refuseCall } from "../../mvcc/calls.ts";
import type { Evaluation, ReleasedLock } from "../../mvcc/evaluation.ts";
import { WaitForEntry } from "../../protocol/gen/deadlock.ts";
import {
  Deadlock,
  GetLockWaitInfoResponse,
  KeyError,
  type PessimisticLockRequest,
  PessimisticLockResponse,
  PessimisticLockWakeUpMode,
  WriteConflict_Reason,
} from "../../protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { isSame, type Wait } from "../../concurrency/deadlock.ts";
import {
  add,
  due,
  remove,
  type Waiter,
  waiters,
  waitersAt,
  wake,
} from "../../concurrency/wait-queues.ts";
import { checkContext } from "../admission/checks.ts";
import { regionErrorReply } from "../../region/errors.ts";
import { reply } from "../../region/turn.ts";
import { hasLatches } from "../locks/latches.ts";
import { type Running, runningOf } from "./state.ts";
import { locksShared } from "../../mvcc/command/pessimistic-lock.ts";
import { lockInfoOf } from "../../mvcc/refusal.ts";
import { type SchedulerTurn, setRunning } from "./turn.ts";

type LockCall = Extract<Running["call"], { readonly method: "KvPessimisticLock" }>;

/**
 * Queues a blocked request if it is willing to wait, and then returns true. `free` releases its
 * latches.
 */
export function park(
  turn: SchedulerTurn,
  running: Running,
  { blockedBy, response }: Evaluation<TikvReply>,
  free: (running: Running) => void,
): boolean {
  const { call, ticket } = running;
  if (blockedBy === undefined || call.method !== "KvPessimisticLock") return false;
  // The timeout covers all waits of the request.
  const until = running.waitsUntil ?? turn.now.monotonicMs + timeoutOf(turn, call.request);
  if (until <= turn.now.monotonicMs) return false;
  assert(
    running.operations.length === 0 && !running.answered,
    "a request that waits has written and answered nothing",
  );
  const waiter: Waiter = {
    ticket,
    key: encodeKey(blockedBy.key),
    startTs: Timestamp(call.request.startVersion),
    lock: blockedBy,
    tag: call.request.context?.resourceGroupTag ?? EMPTY_BYTES,
    until,
    retryAt: Number.POSITIVE_INFINITY,
    released: undefined,
  };
  turn.scheduler.waitQueues = add(turn.scheduler.waitQueues, waiter);
  setRunning(turn, { ...running, response, waitsUntil: until });
  turn.staged.waitsBegun.push(waitOf(turn, waiter));
  free(running);
  return true;
}

/** Milliseconds that the request waits; 0: it does not. */
function timeoutOf(turn: SchedulerTurn, { waitTimeout }: PessimisticLockRequest): number {
  const { waitMs } = turn.storeConfig.pessimistic;
  if (waitTimeout < 0n) return 0;
  return waitTimeout === 0n || waitTimeout > waitMs ? waitMs : Number(waitTimeout);
}

/** The waiter's edge in the wait-for graph. */
const waitOf = (turn: SchedulerTurn, { ticket, startTs, lock, tag }: Waiter): Wait => ({
  waiter: startTs,
  holder: Timestamp(lock.lockVersion),
  key: lock.key,
  tag,
  store: turn.store,
  number: ticket,
});

/** The waits whose locks have not been released. */
export function* activeWaits(turn: SchedulerTurn): IterableIterator<Wait> {
  for (const waiter of waiters(turn.scheduler.waitQueues)) {
    if (waiter.released === undefined) yield waitOf(turn, waiter);
  }
}

export function onGetLockWaitInfo(turn: SchedulerTurn, ticket: Ticket): void {
  const entries = [...activeWaits(turn)].map(entryOf);
  const response = GetLockWaitInfoResponse.make({ entries });
  reply(turn, ticket, { method: "GetLockWaitInfo", response });
}

/** Wakes the oldest waiter of each released lock, and the others after a delay. */
export function wakeWaiters(
  turn: SchedulerTurn,
  released: readonly ReleasedLock[],
  retry: (running: Running) => void,
): void {
  const { wakeDelayMs } = turn.storeConfig.pessimistic;
  for (const release of released) {
    if (turn.scheduler.waitQueues.size === 0) return;
    const { key, startTs, commitTs, remaining } = release;
    if (remaining !== undefined && remaining.length > 0) {
      awaitNextHolder(turn, release, retry);
      continue;
    }
    const { monotonicMs } = turn.now;
    const lock = { startTs, commitTs };
    // The edges of delayed waiters end now too.
    for (const waiter of waitersAt(turn.scheduler.waitQueues, key)) {
      if (waiter.released === undefined) turn.staged.waitsEnded.push(waitOf(turn, waiter));
    }
    const woken = wake(turn.scheduler.waitQueues, key, lock, monotonicMs, wakeDelayMs);
    turn.scheduler.waitQueues = woken.queues;
    for (const waiter of woken.waiters) resume(turn, waiter, retry);
  }
}

/**
 * A request waits for the holders of a shared lock one at a time. When that one has left, it waits
 * for the next, or upgrades if only its own transaction remains.
 */
function awaitNextHolder(
  turn: SchedulerTurn,
  { key, startTs, remaining }: ReleasedLock,
  retry: (running: Running) => void,
): void {
  const isAffected = (waiter: Waiter): boolean =>
    waiter.key === key && waiter.released === undefined && waiter.lock.lockVersion === startTs;
  if (!waitersAt(turn.scheduler.waitQueues, key).some(isAffected)) return;
  const removed = remove(turn.scheduler.waitQueues, isAffected);
  turn.scheduler.waitQueues = removed.queues;
  for (const waiter of removed.waiters) {
    turn.staged.waitsEnded.push(waitOf(turn, waiter));
    const holder = remaining?.find((other) => other.startTs !== waiter.startTs);
    if (holder === undefined) {
      const running = runningOf(turn.scheduler, waiter.ticket);
      if (running !== undefined) retry(running);
      continue;
    }
    const next: Waiter = { ...waiter, lock: lockInfoOf(holder, waiter.lock.key) };
    turn.scheduler.waitQueues = add(turn.scheduler.waitQueues, next);
    turn.staged.waitsBegun.push(waitOf(turn, next));
  }
}

export function hasExclusiveWaiter({ scheduler }: SchedulerTurn, key: Key): boolean {
  return waitersAt(scheduler.waitQueues, key).some(({ ticket }) => {
    const call = runningOf(scheduler, ticket)?.call;
    return call?.method === "KvPessimisticLock" && !locksShared(call.request);
  });
}

export const hasSchedulerWork = ({ scheduler }: Pick<SchedulerTurn, "scheduler">): boolean =>
  scheduler.running.size + scheduler.waitQueues.size + scheduler.destroying.size > 0 ||
  scheduler.rawDeletions.length > 0;

export function tickWaiters(turn: SchedulerTurn, retry: (running: Running) => void): void {
  const { scheduler, now } = turn;
  if (scheduler.waitQueues.size === 0) return;
  const woken = due(scheduler.waitQueues, now.monotonicMs);
  turn.scheduler.waitQueues = woken.queues;
  for (const waiter of woken.waiters) {
    if (waiter.released === undefined) turn.staged.waitsEnded.push(waitOf(turn, waiter));
    resume(turn, waiter, retry);
  }
}

/** Fails the waiters of a region that this store no longer leads. */
export function dismissWaiters(
  turn: SchedulerTurn,
  region: RegionId,
  retry: (running: Running) => void,
): void {
  const { scheduler } = turn;
  if (scheduler.waitQueues.size === 0) return;
  const isThere = ({ ticket }: Waiter): boolean => runningOf(scheduler, ticket)?.region === region;
  const { queues, waiters: leaving } = remove(scheduler.waitQueues, isThere);
  turn.scheduler.waitQueues = queues;
  for (const waiter of leaving) {
    if (waiter.released === undefined) turn.staged.waitsEnded.push(waitOf(turn, waiter));
    resume(turn, waiter, retry);
  }
}

/** Ends a wait after a release or a timeout. */
function resume(turn: SchedulerTurn, waiter: Waiter, retry: (running: Running) => void): void {
  const running = runningOf(turn.scheduler, waiter.ticket);
  if (running === undefined) return;
  const { call, region } = running;
  const context = call.request.context;
  assert(
    call.method === "KvPessimisticLock" && context !== undefined,
    "only pessimistic lock requests wait",
  );
  assert(!hasLatches(turn, waiter.ticket), "a request waits for a lock without its latches");
  const error = checkContext(turn, turn.replicas.get(region), context, true);
  if (error !== undefined) {
    finish(turn, running, regionErrorReply(call.method, error));
  } else if (waiter.released === undefined) {
    assert(running.response !== undefined, "a waiting request has its response");
    finish(turn, running, running.response);
  } else if (call.request.wakeUpMode === PessimisticLockWakeUpMode.WakeUpModeForceLock) {
    retry(running);
  } else {
    finish(turn, running, conflictReply(call, waiter, waiter.released));
  }
}

/** A write conflict makes the client retry with a new `for_update_ts`. */
function conflictReply(
  call: LockCall,
  waiter: Waiter,
  released: NonNullable<Waiter["released"]>,
): TikvReply {
  return refuseCall(call.method, {
    type: "write_conflict",
    startTs: waiter.startTs,
    conflictStartTs: released.startTs,
    conflictCommitTs: released.commitTs,
    key: waiter.lock.key,
    primary: call.request.primaryLock,
    reason: WriteConflict_Reason.PessimisticRetry,
  });
}

/** Fails a wait with a deadlock error, if it still exists. */
export function refuseWait(turn: SchedulerTurn, wait: Wait, chain: readonly Wait[]): void {
  const isMeant = (waiter: Waiter): boolean =>
    waiter.released === undefined && isSame(waitOf(turn, waiter), wait);
  const { queues, waiters: found } = remove(turn.scheduler.waitQueues, isMeant);
  turn.scheduler.waitQueues = queues;
  for (const waiter of found) {
    const running = runningOf(turn.scheduler, waiter.ticket);
    if (running !== undefined) finish(turn, running, deadlockReply(wait, chain));
  }
}

function deadlockReply(wait: Wait, chain: readonly Wait[]): TikvReply {
  const closing = chain.at(-1) ?? wait;
  const deadlock = Deadlock.make({
    lockTs: wait.holder,
    lockKey: wait.key,
    deadlockKey: closing.key,
    deadlockKeyHash: hashOf(closing),
    waitChain: [...chain, wait].map(entryOf),
  });
  const errors = [KeyError.make({ deadlock })];
  return { method: "KvPessimisticLock", response: PessimisticLockResponse.make({ errors }) };
}

const entryOf = (wait: Wait): WaitForEntry =>
  WaitForEntry.make({
    txn: wait.waiter,
    waitForTxn: wait.holder,
    keyHash: hashOf(wait),
    key: wait.key,
    resourceGroupTag: wait.tag,
  });

const hashOf = ({ key }: Wait): bigint => fingerprint64(keyToBytes(key));

/** Answers a call that holds no latches. */
function finish(turn: SchedulerTurn, { ticket }: Running, answer: TikvReply): void {
  assert(!hasLatches(turn, ticket), "a waiting request leaves no latches behind");
  reply(turn, ticket, answer);
  turn.scheduler.running = idMap.remove(turn.scheduler.running, ticket);
}
