/**
 * The state machine of a store. A step handles all pending inputs together, in the phases that
 * `step` lists, and writes one log batch.
 */
import { unreachable } from "../base/assert.ts";
import type { RegionId, StoreId } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import { isLeader } from "../raft/query.ts";
import { storeIdOf } from "../region/descriptor.ts";
import { drive } from "../region/drive.ts";
import { regionId, type Replica } from "../region/replica.ts";
import type { TableCache } from "../storage/table/cache.ts";
import { onPlacementAnswer } from "./pd-responses.ts";
import { quarantineDamaged } from "./damage.ts";
import { isCompletion, reopenData, stepDisk } from "./disk.ts";
import { onStorageEvent } from "./storage-events.ts";
import { admitQueuedWrites } from "./flow-control.ts";
import { onMessage } from "./messages.ts";
import { reportChangedRegions } from "./reports.ts";
import { onRequest, submitStaged } from "./requests.ts";
import type { StoreState } from "./state.ts";
import { syncMaxTs, forgetSync } from "./scheduler/sync.ts";
import { resolveChangedRegions } from "./scheduler/resolver.ts";
import { splitMemoryLocks } from "./scheduler/memory.ts";
import { reportLockWaits } from "./scheduler/deadlock-reporting.ts";
import { dismissWaiters } from "./scheduler/lock-manager.ts";
import { advance, retry, resumeWrites } from "./scheduler/writes.ts";
import { failAllRequests } from "./disk-failure.ts";
import { closeTurn, openTurn } from "./turn-ends.ts";
import type { StoreTurn } from "./turn.ts";
import type { StoreEffect, StoreInput } from "./types.ts";
import { onTick } from "./tick.ts";
import { adoptLevel } from "./feature-level.ts";
import { resumeReads, yieldIfSuspended } from "./reads/pool.ts";
import { cancelScan } from "./scheduler/budget.ts";
import { beginDrain } from "./drain.ts";
import { recordFlow } from "./load/events.ts";
import type { EvalPorts } from "../coprocessor/expression/ports.ts";
import { collectBatchReplies, onImportStream, runImportJob } from "./import/service.ts";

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
  ports?: EvalPorts,
): StoreStep {
  const turn = openTurn(state, now, tables, false, ports);
  handleCompletions(turn, inputs);
  handleInputs(turn, inputs);
  if (turn.disk.failure !== undefined) return failedStep(turn);
  runImportJob(turn);
  admitQueuedWrites(turn);
  submitStaged(turn);
  const splitOff = startSplitRegions(turn);
  runScheduler(turn);
  splitMemoryLocks(turn, splitOff);
  if (resumeWrites(turn)) runScheduler(turn);
  resumeReads(turn);
  while (quarantineDamaged(turn)) runScheduler(turn);
  failWaitersOfFormerLeaders(turn);
  reportLockWaits(turn);
  reportChangesToPd(turn);
  yieldIfSuspended(turn);
  collectBatchReplies(turn);
  recordFlow(turn, inputs);
  const { state: next, effects } = closeTurn(turn);
  const { newReads, resumedReads, writes } = turn.staged.work;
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
  }
}

/** Evaluates and proposes the transactional writes that are ready, and answers applied ones. */
function runScheduler(turn: StoreTurn): void {
  advance(turn, () => submitStaged(turn));
}

function failWaitersOfFormerLeaders(turn: StoreTurn): void {
  for (const region of turn.changedRegions ?? []) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined && isLeader(replica.raft)) continue;
    dismissWaiters(turn, region, (woken) => retry(turn, woken));
  }
}

/** A new leader must sync `max_ts` from PD, and a changed region sends a heartbeat at once. */
function reportChangesToPd(turn: StoreTurn): void {
  if (turn.pd.registration.type !== "joined") return;
  for (const region of turn.changedRegions ?? []) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined) syncMaxTs(turn, replica);
    else forgetSync(turn, region);
  }
  resolveChangedRegions(turn);
  reportChangedRegions(turn);
}

/**
 * Before recovery is durable and after a disk failure, only requests are handled, to reject them.
 */
function admits(turn: StoreTurn, { type }: StoreInput): boolean {
  if (type === "request" || type === "stream") return true;
  if (turn.disk.failure !== undefined) return false;
  return turn.disk.opened;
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
      turn.staged.work.resumes = true;
      onTick(turn);
      return;
    case "resume":
      turn.staged.work.resumes = true;
      return;
    case "drain":
      beginDrain(turn);
      return;
    case "received":
      if (input.levels !== undefined) adoptLevel(turn, input.levels.active);
      onMessage(turn, input.from, input.message);
      return;
    case "request":
      onRequest(turn, input.ticket, input.call);
      return;
    case "stream":
      onImportStream(turn, input);
      return;
    case "cancelled":
      (turn.staged.work.cancelled ??= new Set()).add(input.ticket);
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
  for (const replica of turn.replicas.active()) {
    for (const peer of replica.region.peers) {
      if (storeIdOf(peer) !== store) continue;
      const current = turn.replicas.get(regionId(replica));
      if (current === undefined) continue;
      drive(turn, current, { type: "unreachable", peer: peer.id as Replica["raft"]["leader"] });
    }
  }
}

/** Starts the replicas that splits have created in this step, and returns their regions. */
function startSplitRegions(turn: StoreTurn): readonly RegionId[] {
  if (turn.started.length === 0) return NO_REGIONS;
  const grown = turn.started.map(({ region }) => region);
  for (const { region, campaign } of turn.started.splice(0)) {
    const replica = turn.replicas.get(region);
    if (replica === undefined) continue;
    drive(turn, replica, campaign ? { type: "campaign" } : { type: "tick" });
  }
  return grown;
}

const NO_REGIONS: readonly RegionId[] = [];
