/**
 * The state machine of a store. A step handles all pending inputs together, in the phases that
 * `step` lists, and writes one log batch.
 */
import { unreachable } from "../base/assert.ts";
import type { StoreId } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import { storeIdOf } from "../region/descriptor.ts";
import { drive } from "../region/drive.ts";
import { regionId, type Replica } from "../region/replica.ts";
import type { TableCache } from "../storage/table/cache.ts";
import { onPlacementAnswer } from "./pd-responses.ts";
import { quarantineDamaged } from "./disk/damage.ts";
import { isCompletion, reopenData, stepDisk } from "./disk/io.ts";
import { onStorageEvent } from "./storage-events.ts";
import { postponeTransfers } from "./in-transit.ts";
import { onMessage } from "./messages.ts";
import { resumeWaiters } from "./read-completions.ts";
import { onRequest } from "./requests.ts";
import { submitStaged } from "./scheduler/proposals.ts";
import { continueRawDeletions } from "./scheduler/raw-deletions.ts";
import type { StoreState } from "./state.ts";
import { splitMemoryLocks } from "./locks/memory.ts";
import { reportLockWaits } from "./deadlock/reporting.ts";
import { runScheduler, resumeWrites } from "./scheduler/writes.ts";
import { failAllRequests } from "./disk-failure.ts";
import { closeTurn, openTurn } from "./working-copy.ts";
import type { StoreTurn } from "./turn.ts";
import type { StoreEffect, StoreInput } from "./types.ts";
import { onTick, retryWrites } from "./tick.ts";
import { adoptLevel } from "./disk/feature-level.ts";
import { resumeReads, yieldIfSuspended } from "./reads/pool.ts";
import { splitForScans } from "./split/large-scans.ts";
import { cancelScan } from "./scheduler/budget.ts";
import { recordReachability } from "./leases/grace.ts";
import { beginDrain } from "./drain/transfers.ts";
import { recordFlow } from "./load/events.ts";
import type { StepPorts } from "./reads/state.ts";
import { collectBatchReplies, onImportStream, runImportJob } from "./import/service.ts";
import { changedRegions } from "../region/events.ts";
import { startQueuedWrites } from "./scheduler/intake.ts";
import {
  startCreatedReplicas,
  failWaitersOfFormerLeaders,
  reportChangesToPd,
} from "./region-events.ts";
import { serveFeeds } from "./feed/send.ts";
import { finishFeeds, isFeedInput, onFeedStream } from "./feed/service.ts";
import type { ImportCall } from "../protocol/services.ts";
import type { StreamInput } from "../protocol/stream.ts";
import { checkRepair } from "./verification/repair.ts";

export interface StoreStep {
  readonly state: StoreState;
  readonly effects: readonly StoreEffect[];
  /** What requests have read in this step, in the units of `ReadBudget`. */
  readonly readWork: number;
}

/**
 * `tables` is the store's block cache, which lives as long as the process. `ports` serve the
 * coprocessor.
 */
export function step(
  state: StoreState,
  now: Now,
  tables: TableCache,
  inputs: readonly StoreInput[],
  ports?: StepPorts,
): StoreStep {
  const turn = openTurn(state, now, tables, false, ports);
  handleCompletions(turn, inputs);
  handleInputs(turn, inputs);
  if (turn.disk.failure !== undefined) return failedStep(turn);
  checkRepair(turn);
  resumeWaiters(turn);
  runImportJob(turn);
  startQueuedWrites(turn);
  continueRawDeletions(turn);
  submitStaged(turn);
  const splitOff = startCreatedReplicas(turn);
  runScheduler(turn);
  splitMemoryLocks(turn, splitOff);
  if (resumeWrites(turn)) runScheduler(turn);
  resumeReads(turn);
  if (turn.work.largeScans !== undefined) splitForScans(turn, turn.work.largeScans);
  serveFeeds(turn);
  while (quarantineDamaged(turn)) runScheduler(turn);
  const changed = changedRegions(turn.events);
  if (changed !== undefined) failWaitersOfFormerLeaders(turn, changed);
  reportLockWaits(turn);
  if (changed !== undefined) reportChangesToPd(turn, changed);
  yieldIfSuspended(turn);
  collectBatchReplies(turn);
  finishFeeds(turn);
  recordFlow(turn, inputs);
  const { state: next, effects } = closeTurn(turn);
  const { newReads, resumedReads, writes } = turn.work;
  return { state: next, effects, readWork: newReads + resumedReads + writes };
}

/** Handles disk and job completions first: they can change the set of tables. */
function handleCompletions(turn: StoreTurn, inputs: readonly StoreInput[]): void {
  const { storage } = turn;
  for (const input of inputs) {
    if (!isCompletion(input) || turn.disk.failure !== undefined) continue;
    stepDisk(turn, input);
  }
  if (turn.storage !== storage) reopenData(turn);
  const { events } = turn.disk;
  if (events.length > 0) turn.disk.events = [];
  for (const event of events) onStorageEvent(turn, event);
}

/** Handles ticks, messages, requests and PD responses in order of arrival. */
function handleInputs(turn: StoreTurn, inputs: readonly StoreInput[]): void {
  for (const input of inputs) {
    if (!isCompletion(input) && admits(turn, input)) handle(turn, input);
    else if (input.type === "tick" && turn.disk.failure === undefined) retryWrites(turn);
  }
}

/**
 * Before recovery is durable and after a disk failure, only requests are handled, to reject them.
 */
function admits(turn: StoreTurn, { type }: StoreInput): boolean {
  if (type === "request" || type === "stream") return true;
  if (turn.disk.failure !== undefined) return false;
  return turn.disk.opened || type === "read_done";
}

/** Nothing more is written or sent to other stores. */
function failedStep(turn: StoreTurn): StoreStep {
  const state = failAllRequests(turn);
  const effects = turn.effects.filter(({ type }) =>
    ["reply", "refuse", "stream", "log", "stop"].includes(type),
  );
  return { state, effects, readWork: 0 };
}

function handle(turn: StoreTurn, input: StoreInput): void {
  switch (input.type) {
    case "tick":
      turn.work.resumes = true;
      if (input.inTransit !== undefined) postponeTransfers(turn, input.inTransit);
      onTick(turn, input.skipped ?? 0, input.isBusy === true, input);
      return;
    case "resume":
      turn.work.resumes = true;
      return;
    case "read_done":
      turn.tables.reads.complete(input);
      return;
    case "drain":
      beginDrain(turn);
      return;
    case "received":
      if (input.levels !== undefined && turn.identity !== undefined)
        adoptLevel(turn, input.levels.active);
      recordReachability(turn, input.from, true);
      onMessage(turn, input.from, input.message);
      return;
    case "request":
      onRequest(turn, input.ticket, input.call);
      return;
    case "stream":
      if (isFeedInput(turn, input)) onFeedStream(turn, input);
      else onImportStream(turn, input as StreamInput<ImportCall>);
      return;
    case "cancelled":
      (turn.work.cancelled ??= new Set()).add(input.ticket);
      cancelScan(turn, input.ticket);
      return;
    case "unreachable":
      onUnreachable(turn, input.store);
      return;
    case "placement_answer":
      onPlacementAnswer(turn, input.ticket, input.answer);
      return;
    case "written":
    case "write_failed":
    case "job_done":
    case "job_failed":
      // See `handleCompletions`.
      return;
    default:
      unreachable(input);
  }
}

function onUnreachable(turn: StoreTurn, store: StoreId): void {
  recordReachability(turn, store, false);
  for (const replica of turn.replicas.active()) {
    for (const peer of replica.region.peers) {
      if (storeIdOf(peer) !== store) continue;
      const current = turn.replicas.get(regionId(replica));
      if (current === undefined) continue;
      drive(turn, current, { type: "unreachable", peer: peer.id as Replica["raft"]["leader"] });
    }
  }
}
