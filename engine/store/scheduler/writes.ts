/**
 * The scheduler of transactional writes: latch, evaluate on up-to-date data, replicate, and answer
 * after apply (docs/design/transactions.md).
 */
import { assert, unreachable } from "../../base/assert.ts";
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import { holdsAll } from "../../concurrency/latches.ts";
import {
  evaluateWrite,
  footprintOf,
  type MvccWrite,
  needsSyncedMaxTs,
  type Chunk,
  refuseCall,
  wholeChunk,
  maxTsOf,
} from "../../mvcc/calls.ts";
import type { Evaluation } from "../../mvcc/evaluation.ts";
import { finishMetLocks } from "../reads/met-locks.ts";
import { protectClient, undecided } from "./protections.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { isLeader } from "../../raft/query.ts";
import {
  maxTimestampNotSynced,
  raftEntryTooLarge,
  type RegionError,
  regionNotFound,
  deadlineExceeded,
  unverifiedTimestamp,
} from "../../region/errors.ts";
import { sizeOf } from "../../region/propose.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { tooOld } from "../../region/safe-point.ts";
import { reply, type ApplyResult } from "../../region/turn.ts";
import { admit, checkContext } from "../admission/checks.ts";
import { answerError } from "../admission/errors.ts";
import { isSynced, showLocks, forgetLocks } from "../timestamps/max-ts.ts";
import { addToBatch } from "./batch.ts";
import { afterWrite, withoutRegion } from "./deleted-ranges.ts";
import { awaitDeletion, findDeletedChunk, noteDeletedChunk } from "./deleting.ts";
import { expireDestructions, onDestroyed } from "./destroying.ts";
import {
  admitFlashback,
  type FlashbackCall,
  isFlashback,
  isFlashedBack,
  onGatePassed,
  passGate,
} from "./flashback.ts";
import { onIngestSettled, rejectionByIngestion } from "./ingesting.ts";
import { isInside, MAX_ENTRY_BYTES, refuseInvalid, takesNewData } from "../admission/keys.ts";
import { takeInMemory, dropReplacedLocks } from "../locks/memory.ts";
import {
  awaitOracle,
  checkTimestamp,
  isUnverified,
  protectRead,
  takeOracleWaiters,
} from "../timestamps/oracle.ts";
import { bulkTimestampOf, followsRecentRead, resolutionTimestampOf } from "./oracle-waits.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { setRunning, type SchedulerTurn } from "./turn.ts";
import { type Running, runningOf, withProgress } from "./state.ts";
import { hasExclusiveWaiter, park, wakeWaiters } from "./lock-manager.ts";
import { findChunk, readForEvaluation, readForWrite } from "./budget.ts";
import { noteEmptied, searchRange } from "./range-prewrite.ts";
import { confirm, end, endDeletion, endWith, free } from "./running.ts";
import { submitBatches, submitStaged } from "./proposals.ts";
import { acquireLatches, hasLatches } from "../locks/latches.ts";
import { takeSuspendedWrites, suspendWrite } from "../reads/work.ts";

export function onMvccWrite(
  turn: SchedulerTurn,
  ticket: Ticket,
  call: MvccWrite,
  deadlineAt: number,
): void {
  const replica = admit(turn, ticket, call, call.request.context, true);
  if (replica === undefined) return;
  const footprint = footprintOf(call);
  if (!isInside(turn, replica, ticket, call, footprint)) return;
  const refusal = refuseInvalid(turn, call, footprint);
  if (refusal !== undefined) {
    reply(turn, ticket, refusal);
    return;
  }
  const error = checkTimestamp(turn, replica, call);
  if (error !== undefined) {
    answerError(turn, ticket, call, error);
    return;
  }
  protectRead(turn, maxTsOf(call), footprint);
  const running: Running = {
    ticket,
    region: regionId(replica),
    call,
    // A command without keys scans for them once the data is up to date.
    chunk: footprint.type === "keys" ? wholeChunk(footprint.keys) : undefined,
    response: undefined,
    memoryLocks: [],
    released: [],
    operations: [],
    gate: undefined,
    answered: false,
    isUndecided: false,
    waitsUntil: undefined,
    deadlineAt,
    from: undefined,
    skipped: undefined,
  };
  const { size } = turn.scheduler.running;
  setRunning(turn, running);
  assert(turn.scheduler.running.size === size + 1, "a ticket names one write");
  if (running.chunk === undefined) confirm(turn, running);
  else if (acquireLatches(turn, ticket, running.chunk.keys)) confirm(turn, running);
}

/** A range deletion takes no latches, and closes its range instead (`deleting.ts`). */
const isLatched = (turn: SchedulerTurn, { call, ticket }: Running): boolean =>
  call.method === "KvDeleteRange" || holdsAll(turn.locks.latches, ticket);

/** Acquires the latches of `chunk`. The command continues when it holds them all. */
function latch(turn: SchedulerTurn, running: Running, chunk: Chunk): void {
  setRunning(turn, { ...running, chunk, skipped: undefined });
  if (acquireLatches(turn, running.ticket, chunk.keys)) confirm(turn, running);
}

/** Evaluates, proposes and completes writes until none can proceed. */
export function runScheduler(turn: SchedulerTurn): void {
  takeOracleWaiters(turn, onOracleAnswer);
  for (;;) {
    if (turn.stagedReads !== undefined) submitStaged(turn);
    for (const ticket of turn.readyWrites.splice(0)) evaluateCall(turn, ticket);
    submitBatches(turn);
    const results = turn.applyResults.splice(0);
    if (results.length === 0 && turn.readyWrites.length === 0 && turn.stagedReads === undefined)
      return;
    dropReplacedLocks(turn);
    for (const one of results) onApplyResult(turn, one);
  }
}

/** Waits without latches until the oracle has reached `ts`. */
function verify(turn: SchedulerTurn, running: Running, ts: Timestamp): void {
  free(turn, running);
  awaitOracle(turn, running.ticket, ts);
}

function onOracleAnswer(turn: SchedulerTurn, ticket: Ticket, isVerified: boolean): void {
  const running = runningOf(turn.scheduler, ticket);
  if (running === undefined) return;
  if (!isVerified) endWith(turn, running, unverifiedTimestamp(running.region));
  else if (running.chunk === undefined || hasLatches(turn, ticket)) confirm(turn, running);
  else retry(turn, running);
}

/** Makes suspended writes ready, with a budget of their own. False if there are none. */
export function resumeWrites(turn: SchedulerTurn): boolean {
  const writes = takeSuspendedWrites(turn);
  if (writes.length === 0) return false;
  for (const ticket of writes) {
    const running = runningOf(turn.scheduler, ticket);
    if (running !== undefined) confirm(turn, running);
  }
  return true;
}

function evaluateCall(turn: SchedulerTurn, ticket: Ticket): void {
  const running = runningOf(turn.scheduler, ticket);
  if (running === undefined) return;
  const { call, region: id } = running;
  const replica = turn.replicas.get(id);
  const { context } = call.request;
  assert(context !== undefined, "a call that was admitted has a context");
  assert(running.operations.length === 0, "a write in the log is not evaluated again");
  assert(running.gate === undefined, "a flashback is not evaluated while it waits for its entry");
  const error = checkContext(turn, replica, context, true);
  if (error !== undefined || replica === undefined) {
    endWith(turn, running, error ?? regionNotFound(id));
    return;
  }
  const { work } = turn;
  if (turn.now.monotonicMs >= running.deadlineAt) {
    endWith(turn, running, deadlineExceeded());
  } else if (work.writes >= work.writeLimit) {
    suspendWrite(turn, ticket);
  } else if (isUnverified(turn, bulkTimestampOf(call))) {
    verify(turn, running, bulkTimestampOf(call));
  } else if (call.method === "KvDeleteRange") {
    const chunk = findDeletedChunk(turn, running, call.request, replica);
    if (chunk !== undefined)
      evaluateChunk(turn, { ...running, chunk, skipped: undefined }, chunk, replica);
  } else if (running.chunk === undefined) {
    if (isFlashback(call) && running.from === undefined)
      beginFlashback(turn, running, replica, call);
    else nextChunk(turn, running, replica);
  } else if (needsSyncedMaxTs(call) && !isSynced(turn, replica)) {
    endWith(turn, running, maxTimestampNotSynced());
  } else if (call.method === "KvPrewrite" && call.request.range !== undefined) {
    const searched = searchRange(turn, running, call.request, replica);
    if (searched !== undefined) evaluateChunk(turn, searched, searched.chunk!, replica);
  } else if (!awaitDeletion(turn, ticket, running.chunk.keys)) {
    evaluateChunk(turn, running, running.chunk, replica);
  }
}

/** Starts a flashback, or continues that of an earlier request or leader. */
function beginFlashback(
  turn: SchedulerTurn,
  running: Running,
  replica: Replica,
  call: FlashbackCall,
): void {
  const admission = readForWrite(turn, running, replica, undefined, (view) =>
    admitFlashback(view, replica, call),
  );
  if (admission === undefined) return;
  switch (admission.type) {
    case "passes":
      nextChunk(turn, { ...running, from: EMPTY_KEY }, replica);
      return;
    case "close_first":
      passGate(turn, running, replica, call, "close");
      return;
    case "open_only":
      passGate(turn, running, replica, call, "open");
      return;
    case "answer":
      end(turn, running, admission.reply);
      return;
    case "refuse":
      endWith(turn, running, admission.error);
      return;
    default:
      unreachable(admission);
  }
}

function evaluateChunk(
  turn: SchedulerTurn,
  running: Running,
  chunk: Chunk,
  replica: Replica,
): void {
  assert(isLatched(turn, running), "a write is evaluated under its latches");
  const rejection = rejectionByIngestion(turn, chunk.keys);
  if (rejection !== undefined) return endWith(turn, running, rejection);
  const bounds = { start: replica.region.startKey, end: replica.region.endKey };
  const { maxTs } = turn.timestamps.concurrency;
  const isAwaited = (key: Key): boolean => hasExclusiveWaiter(turn, key);
  const evaluation = readForEvaluation(turn, running, replica, (view) =>
    evaluateWrite(view, running.call, chunk, { bounds, maxTs, isAwaited }),
  );
  if (evaluation === undefined) return;
  protectClient(turn, evaluation);
  if (running.call.request.context?.reader !== undefined) finishMetLocks(turn, evaluation.response);
  // The finisher gets the locks of all chunks, because clients repeat a call only a few times.
  if (evaluation.isUndecided === true)
    return onChunkDone(turn, { ...running, isUndecided: true }, evaluation.response, replica);
  turn.scheduler.deleted = afterWrite(turn.scheduler.deleted, running.region, chunk.keys);
  const { memoryLocks } = evaluation;
  const resolutionTs = resolutionTimestampOf(running.call, evaluation);
  // A prewrite has locks at this point only if it has waited for the oracle.
  const hasWaited = running.memoryLocks.length > 0;
  forgetLocks(turn, running.memoryLocks);
  if (isUnverified(turn, resolutionTs)) {
    verify(turn, running, resolutionTs);
  } else if (!hasWaited && followsRecentRead(turn, memoryLocks, chunk.keys)) {
    // The locks stop further reads, so one response covers all that the commit must lie above.
    showLocks(turn, memoryLocks);
    setRunning(turn, { ...running, memoryLocks });
    awaitOracle(turn, running.ticket, ZERO_TIMESTAMP);
  } else if (park(turn, running, evaluation, (next) => free(turn, next))) {
    // The lock manager continues it.
  } else if (evaluation.isRefused === true) {
    end(turn, running, evaluation.response);
  } else if (evaluation.operations.length === 0) {
    // A retry of a completed command succeeds even below the safe point.
    onChunkDone(turn, running, evaluation.response, replica);
  } else {
    const refusal = tooOld(turn, running.region, running.call);
    if (refusal !== undefined) end(turn, running, refusal);
    else if (takeInMemory(turn, replica, running.call, evaluation.operations)) {
      onChunkDone(turn, running, evaluation.response, replica);
    } else replicate(turn, running, evaluation, replica);
  }
}

function replicate(
  turn: SchedulerTurn,
  running: Running,
  { operations, memoryLocks, released, response }: Evaluation<TikvReply>,
  replica: Replica,
): void {
  assert(isLeader(replica.raft), "only a leader replicates a write");
  assert(
    memoryLocks.length === 0 || needsSyncedMaxTs(running.call),
    "a commit ts is calculated only from a synced max_ts",
  );
  const size = sizeOf(operations);
  // Locks may be from a leader with a higher limit, and must be resolved under this one.
  const limit = takesNewData(running.call) ? turn.regionConfig.maxEntryBytes : MAX_ENTRY_BYTES;
  if (size > limit) {
    const { maxEntryBytes } = turn.regionConfig;
    return endWith(turn, running, raftEntryTooLarge(replica.region.id, size, maxEntryBytes));
  }
  showLocks(turn, memoryLocks);
  const { ticket, call, chunk, skipped } = running;
  const progress = { chunk, response, memoryLocks, released, operations, skipped };
  setRunning(turn, withProgress(running, progress));
  noteDeletedChunk(turn, replica, chunk);
  addToBatch(turn, replica, operations, { ticket, method: call.method, commands: 0 });
}

/** The command's entry was applied, or the command has failed. */
function onApplyResult(turn: SchedulerTurn, { ticket, error }: ApplyResult): void {
  const running = runningOf(turn.scheduler, ticket);
  if (running === undefined) {
    onDestroyed(turn, { ticket, error });
    onIngestSettled(turn, { ticket, error });
    return;
  }
  endDeletion(turn, ticket);
  forgetLocks(turn, running.memoryLocks);
  if (error !== undefined) {
    turn.scheduler.deleted = withoutRegion(turn.scheduler.deleted, running.region);
    endWith(turn, running, error);
    return;
  }
  if (running.gate !== undefined && isFlashback(running.call))
    return onGatePassed(turn, running, running.call);
  assert(running.operations.length > 0, "only a proposed write is applied");
  assert(isLatched(turn, running), "a write keeps its latches until it is applied");
  noteEmptied(turn, running);
  wakeWaiters(turn, running.released, (woken) => retry(turn, woken));
  const replica = turn.replicas.get(running.region);
  assert(running.response !== undefined, "a replicated write has its response");
  onChunkDone(turn, running, running.response, replica);
}

/** Continues with the next chunk, or answers after the last. */
function onChunkDone(
  turn: SchedulerTurn,
  running: Running,
  response: TikvReply,
  replica: Replica | undefined,
): void {
  const next = running.chunk?.next;
  const { call } = running;
  if (next === undefined) {
    if (replica !== undefined && isFlashedBack(call, response)) {
      passGate(turn, running, replica, call, "open");
    } else if (running.isUndecided) endWith(turn, running, undecided(running.region));
    else end(turn, running, response);
  } else if (replica === undefined) {
    endWith(turn, running, regionNotFound(running.region));
  } else {
    free(turn, running);
    const rest: Running = {
      ...running,
      chunk: undefined,
      memoryLocks: [],
      released: [],
      operations: [],
      from: next,
    };
    setRunning(turn, rest);
    confirm(turn, rest);
  }
}

function nextChunk(turn: SchedulerTurn, running: Running, replica: Replica): void {
  const chunk = findChunk(turn, running, replica);
  if (chunk === undefined) return;
  const { damage } = chunk;
  if (damage === undefined) latch(turn, running, chunk);
  else end(turn, running, refuseCall(running.call.method, { type: "damaged", damage }));
}

/** A call that waited for a lock tries again. */
export function retry(turn: SchedulerTurn, running: Running): void {
  assert(running.chunk !== undefined, "a request that waited for a lock has its keys");
  latch(turn, { ...running, response: undefined }, running.chunk);
}

/** Completes the commands that have an apply result, and fails the others with `error`. */
export function abandonWrites(turn: SchedulerTurn, error: RegionError): void {
  for (const result of turn.applyResults.splice(0)) onApplyResult(turn, result);
  for (const running of idMap.values(turn.scheduler.running)) endWith(turn, running, error);
  turn.scheduler.deleting = [];
  turn.scheduler.deleted = [];
  expireDestructions(turn, Number.POSITIVE_INFINITY);
}
