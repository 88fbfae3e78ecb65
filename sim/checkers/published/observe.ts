/** Runs the checks of published values and resources after each step of a server. */
import { sentMessage } from "../../../engine/region/transfer.ts";
import { peerOf } from "../../../engine/placement/catalog/peers.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { StoreMessage } from "../../../engine/region/types.ts";
import type { StoreEffect } from "../../../engine/store/types.ts";
import { readClock } from "../../clock/clock.ts";
import type { World } from "../../kernel/world.ts";
import { checkAllocatorBounds, checkAllocation } from "./allocators.ts";
import { checkConfigurationChange } from "./configuration-changes.ts";
import { recordSyncs, checkDurableIndexes, checkAppliedIndex } from "./durable-indexes.ts";
import { checkPlacementSafePoints, checkStoreSafePoints } from "./gc-bounds.ts";
import { checkLeader } from "./leader.ts";
import { checkNeedlessReadIndex } from "./lease-reads.ts";
import { checkLockWaits, checkLockReply } from "./lock-waits.ts";
import { checkMemoryLocks } from "./memory-locks.ts";
import { recordRaftMessage, checkRaftMessage } from "./raft-messages.ts";
import { checkDuplicateDetection, checkPlacementReads } from "./read-floors.ts";
import { checkRegion, checkStoreMessage, checkRegionHeartbeat } from "./regions.ts";
import { recordRequests, checkReply, checkAllAnswered, isSingleRequest } from "./requests.ts";
import { checkMinResolvedTs, recordMinResolvedTs } from "./min-resolved-ts.ts";
import { checkResolvedTs, checkSharedTs, checkOwnSafeTs } from "../published-resolved-ts.ts";
import { checkScheduler } from "./scheduler.ts";
import { groupRecord, processRecord } from "../published-state.ts";
import {
  type StoreStep,
  type PlacementStep,
  type Step,
  type PeerStep,
  replicaIn,
  unjudged,
  CHANGED,
} from "../published-step.ts";
import { checkWithdrawals, recordSupport } from "./support.ts";
import { checkVotes } from "./votes.ts";
import { checkAccounting } from "../resources/accounting.ts";
import {
  isAuditDue,
  checkDeadlines,
  overdueOnPlacement,
  overdueOnStore,
} from "../resources/deadlines.ts";
import { recordTicks } from "../resources/grace.ts";
import { checkIdleTick } from "../resources/idle-ticks.ts";
import { checkInputIsHandled } from "../resources/ignored-input.ts";
import { checkPlacementAccounting } from "../resources/placement-accounting.ts";
import { checkRaftWork } from "../resources/raft-work.ts";
import { checkLogRetention, checkEntrySizes } from "../resources/sizes.ts";
import { checkPdCall, checkSnapshotWork } from "../resources/store-work.ts";
import { on } from "../../kernel/run-state.ts";
import {
  STORE_STEPPED,
  PLACEMENT_STEPPED,
  type StoreTransition,
  type PlacementTransition,
} from "../../kernel/events.ts";

export function watchPublishedValues(world: World): void {
  on(world, STORE_STEPPED, observeStore);
  on(world, PLACEMENT_STEPPED, observePlacement);
}

export function observeStore(
  world: World,
  { machine, before, after, inputs, effects, changes }: Omit<StoreTransition, "readWork">,
): void {
  const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
  const record = processRecord(world, machine);
  const step: StoreStep = { world, machine, record, nowMs, before, after, inputs, effects };
  recordTicks(step, after.config.region.raft.electionMs);
  recordSyncs(step);
  recordRequests(step);
  checkDuplicateDetection(step);
  checkScheduler(step);
  checkMemoryLocks(step);
  checkLockWaits(step);
  checkStoreSafePoints(step);
  checkSharedTs(step);
  checkOwnSafeTs(step, changes);
  checkIdleTick(step);
  for (const effect of effects) checkStoreEffect(step, effect);
  for (const [previous, replica] of changes) {
    const old = previous?.peer.id === replica.peer.id ? previous : undefined;
    checkRegion(step, old, replica);
    if (old === undefined) continue;
    checkPeer(peerStep(step, replica.region.id, old.raft, replica.raft));
    checkAppliedIndex(step, old, replica);
    checkLogRetention(step, old, replica);
    checkEntrySizes(step, old, replica);
    checkSnapshotWork(step, old, replica);
    if (isSingleRequest(step) && old.raft.reads !== replica.raft.reads)
      checkNeedlessReadIndex(step, old);
  }
  if (after.disk.failure !== undefined) return checkAllAnswered(step);
  if (!after.disk.opened || !isAuditDue(step, after.config.region.raft.heartbeatMs)) return;
  checkDeadlines(step, overdueOnStore);
  checkAccounting(step);
}

function checkStoreEffect(step: StoreStep, effect: StoreEffect): void {
  switch (effect.type) {
    case "send":
      if (effect.message.type === "hibernate_response") {
        recordSupport(step, effect.to, effect.message);
        checkWithdrawals(step, effect.to, effect.message);
      }
      return checkMessage(step, sentMessage(effect, step.machine.disk.observer()));
    case "reply":
      checkLockReply(step, effect.ticket, effect.reply);
      return checkReply(step, effect.ticket, effect.reply);
    case "refuse":
    case "run_plugin":
      return checkReply(step, effect.ticket, undefined);
    case "ask_placement": {
      checkPdCall(step, effect.ticket);
      const { method, request } = effect.call;
      if (method === "RegionHeartbeat") checkRegionHeartbeat(step, request);
      else if (method === "ReportMinResolvedTS") checkMinResolvedTs(step, request.minResolvedTs);
      return;
    }
    default:
      return;
  }
}

function checkMessage(step: StoreStep, envelope: StoreMessage): void {
  if (envelope.type === "raft") {
    const { region, from, to, message } = envelope;
    recordRaftMessage(groupRecord(step.world, region), from, to, message);
    const peer = peerStep(
      step,
      region,
      replicaIn(step.before, region)?.raft,
      step.machine.seen.get(region)?.raft,
    );
    if (peer === undefined) unjudged(step, "Raft progress", CHANGED);
    else checkRaftMessage(peer, to, message);
  } else if (envelope.type === "safe_timestamps") {
    for (const resolved of envelope.regions) checkResolvedTs(step, resolved);
  } else checkStoreMessage(step, envelope);
}

export function observePlacement(
  world: World,
  { machine, before, after, inputs, effects }: PlacementTransition,
): void {
  const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
  const record = processRecord(world, machine);
  const step: PlacementStep = { world, machine, record, nowMs, before, after, inputs, effects };
  const isMember =
    before.joining === undefined && after.joining === undefined && !after.discovery.removed;
  const peer = isMember ? peerStep(step, 0, before.raft, after.raft) : undefined;
  recordSyncs(step);
  checkAllocatorBounds(step);
  checkPlacementSafePoints(step);
  recordMinResolvedTs(step);
  checkPlacementReads(step);
  for (const effect of effects) {
    if (effect.type === "reply") checkAllocation(step, effect.reply);
    if (effect.type !== "send" || effect.message.type !== "raft") continue;
    const { from, to, message } = effect.message;
    recordRaftMessage(
      groupRecord(world, 0),
      peerOf(machine.id, from),
      peerOf(effect.to, to),
      message,
    );
    if (peer !== undefined) checkRaftMessage(peer, peerOf(effect.to, to), message);
  }
  checkPeer(peer);
  recordTicks(step, after.config.raft.electionMs);
  if (
    isMember &&
    after.opened &&
    !after.stopped &&
    isAuditDue(step, after.raft.config.heartbeatMs)
  ) {
    checkDeadlines(step, overdueOnPlacement);
    checkPlacementAccounting(step);
  }
}

/** Undefined if the step has created, replaced or destroyed the peer; each has its own `config`. */
function peerStep(
  step: Step,
  region: number,
  before: RaftState | undefined,
  after: RaftState | undefined,
): PeerStep | undefined {
  if (before === undefined || before.config !== after?.config) return undefined;
  return { step, region, group: groupRecord(step.world, region), before, after };
}

function checkPeer(peer: PeerStep | undefined): void {
  if (peer === undefined || peer.before === peer.after) return;
  checkVotes(peer);
  checkLeader(peer);
  checkConfigurationChange(peer);
  checkRaftWork(peer);
  checkInputIsHandled(peer);
  checkDurableIndexes(peer);
  peer.group.commit = Math.max(peer.group.commit, peer.after.commit);
}
