/**
 * Bounds the elections and wake-ups that a store has in progress (docs/design/requests.md).
 * Each takes a slot until its region hibernates again. Replicas without a slot wait in a queue and
 * are not ticked. A store with no more replicas than slots needs neither.
 */
import type { RegionId } from "../../base/ids.ts";
import { below, seeded } from "../../base/prng.ts";
import * as idMap from "../../base/id-map.ts";
import { isApplyDue } from "../../raft/applying.ts";
import { electionDueMs } from "../../raft/election.ts";
import { isLeader, leader } from "../../raft/query.ts";
import { type QueuedWake, withHibernating, withQueued } from "../../region/activity.ts";
import { isDetached } from "../../region/detached.ts";
import { drive } from "../../region/drive.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { hasBackgroundWork, isRequested, wake } from "../../region/wake.ts";
import { isSynced } from "../timestamps/max-ts.ts";
import { graceOf } from "./grace.ts";
import { mustWake } from "./idleness.ts";
import { setLeases, type Slot } from "./state.ts";
import type { LeasesTurn } from "./turn.ts";
import { DEFAULT_MAX_ELECTIONS } from "../defaults.ts";

/** Replicas that leave the queue in a tick that is on time. */
const STARTS_PER_TICK = 16;
/** A region that does not hibernate gives up its slot after this many election timeouts. */
const SLOT_TIMEOUTS = 10;

const limitOf = ({ storeConfig }: LeasesTurn): number =>
  storeConfig.maxElections ?? DEFAULT_MAX_ELECTIONS;

/** True if the store has more replicas than slots, or had when those in the queue entered it. */
export function isPaced(turn: LeasesTurn): boolean {
  const { awake, hibernating, queued } = turn.replicas.activity;
  return queued.size > 0 || awake.size + hibernating.size > limitOf(turn);
}

/**
 * False if messages that can wait should go with the next keepalives. With many regions some are
 * due at every tick, and waking their receiver costs more than handling them.
 */
export function isBatchDue(turn: LeasesTurn): boolean {
  const sinceMs = turn.now.monotonicMs - turn.leases.keepaliveAt;
  return !isPaced(turn) || sinceMs === 0 || sinceMs >= turn.regionConfig.raft.heartbeatMs;
}

/** After a start, no replica has a leader. */
export function queueRecovered(turn: LeasesTurn): void {
  if (!isPaced(turn)) return;
  for (const replica of turn.replicas.active()) {
    if (canWait(replica)) enqueue(turn, replica, "election");
  }
}

/** Wakes a hibernating replica that no request waits for: at once, or when it has a slot. */
export function wakeInTurn(turn: LeasesTurn, replica: Replica, reason: "failover" | "check"): void {
  if (isPaced(turn)) enqueue(turn, replica, reason);
  else wake(turn, replica);
}

/** Queues a replica whose election is due, unless it gets a slot. True if it was queued. */
export function deferElection(turn: LeasesTurn, replica: Replica): boolean {
  const { raft } = replica;
  if (isLeader(raft) || turn.now.monotonicMs < raft.electionAtMs) return false;
  if (turn.now.monotonicMs < electionDueMs(raft, graceOf(turn, replica))) return false;
  if (!isPaced(turn) || !canWait(replica)) return false;
  const region = regionId(replica);
  const slot = idMap.get(turn.leases.slots, region);
  // A slot is good for one attempt, so that regions without a quorum cannot block the others.
  const others = idMap.remove(turn.leases.slots, region);
  const mayCampaign =
    slot?.hasCampaigned === false ||
    (isRequested(turn, replica)
      ? others.size < 2 * limitOf(turn)
      : others.size < limitOf(turn) && turn.replicas.activity.queued.size === 0);
  if (mayCampaign) {
    takeSlot(turn, replica, true);
    return false;
  }
  setLeases(turn, { slots: others });
  enqueue(turn, replica, "election");
  return true;
}

/** Hands free slots to queued replicas: fewer, the longer ago the previous tick was. */
export function tickWakeQueue(turn: LeasesTurn, sinceTickMs: number): void {
  releaseSlots(turn);
  const { size } = turn.replicas.activity.queued;
  if (size === 0) {
    if (turn.leases.round.length > 0) setLeases(turn, { round: [], roundAt: 0 });
    return;
  }
  const { tickMs } = turn.storeConfig;
  const starts = isRequestWaiting(turn) ? STARTS_PER_TICK / 4 : STARTS_PER_TICK;
  const share = Math.ceil((starts * tickMs) / Math.max(tickMs, sinceTickMs));
  let free = Math.min(share, limitOf(turn) - turn.leases.slots.size);
  if (free <= 0) return;
  let { round, roundAt } = turn.leases;
  if (roundAt === round.length) [round, roundAt] = [shuffledQueue(turn), 0];
  const end = Math.min(round.length, roundAt + turn.storeConfig.limits.maxVisits);
  for (; roundAt < end && free > 0; roundAt++) {
    if (dequeue(turn, round[roundAt] as RegionId)) free -= 1;
  }
  setLeases(turn, { round, roundAt });
}

/** True if a region with a request is electing its leader. Other elections would delay it. */
function isRequestWaiting(turn: LeasesTurn): boolean {
  for (const { region } of idMap.values(turn.leases.slots)) {
    const replica = turn.replicas.get(region);
    if (replica === undefined || leader(replica.raft) !== undefined) continue;
    if (isRequested(turn, replica)) return true;
  }
  return false;
}

const canWait = (replica: Replica): boolean =>
  !hasBackgroundWork(replica) &&
  replica.reads.length === 0 &&
  !isApplyDue(replica.raft) &&
  !isDetached(replica);

function enqueue({ replicas }: LeasesTurn, replica: Replica, reason: QueuedWake["reason"]): void {
  replicas.activity = withQueued(replicas.activity, { region: regionId(replica), reason });
}

/** False if the replica has left the queue or no longer needs to wake. */
function dequeue(turn: LeasesTurn, region: RegionId): boolean {
  const { replicas } = turn;
  const queued = idMap.get(replicas.activity.queued, region);
  const replica = replicas.get(region);
  if (queued === undefined || replica === undefined) return false;
  if (queued.reason === "failover" && !mustWake(turn, replica)) {
    replicas.activity = withHibernating(replicas.activity, region, turn.now.monotonicMs);
    return false;
  }
  const awake = wake(turn, replica);
  // Raft ignores this input while a leader is heard, and just after a start.
  const next = drive(turn, awake, { type: "campaign" });
  if (next !== undefined) takeSlot(turn, next, next.raft.role !== "follower");
  return true;
}

/** Each store has its own order, so that two peers seldom campaign at the same time. */
function shuffledQueue({ replicas, seed, store, now }: LeasesTurn): readonly RegionId[] {
  const regions = idMap.values(replicas.activity.queued).map(({ region }) => region);
  let prng = seeded((seed ^ Math.imul(store, 0x9e3779b1) ^ Math.floor(now.monotonicMs)) >>> 0);
  for (let i = regions.length - 1; i > 0; i--) {
    const drawn = below(prng, i + 1);
    prng = drawn.prng;
    [regions[i], regions[drawn.value]] = [regions[drawn.value] as RegionId, regions[i] as RegionId];
  }
  return regions;
}

function takeSlot(turn: LeasesTurn, replica: Replica, hasCampaigned: boolean): void {
  const slot = { region: regionId(replica), since: turn.now.monotonicMs, hasCampaigned };
  setLeases(turn, { slots: idMap.set(turn.leases.slots, slot.region, slot) });
}

function releaseSlots(turn: LeasesTurn): void {
  const { slots } = turn.leases;
  if (slots.size === 0) return;
  const left = idMap.edit(slots);
  for (const [region, slot] of idMap.entries(slots)) {
    if (!idMap.has(turn.replicas.activity.awake, region) || isDone(turn, slot)) left.remove(region);
  }
  setLeases(turn, { slots: left.done() });
}

/** True if the replica is awake for another reason than the one it got its slot for. */
function isDone(turn: LeasesTurn, { region, since }: Slot): boolean {
  const replica = turn.replicas.get(region);
  if (replica === undefined) return true;
  const { raft, outgoing } = replica;
  const hasLeader = leader(raft) !== undefined;
  if (hasLeader && isRequested(turn, replica)) return true;
  // While PD is down or snapshots are behind, more such leaders would only stay awake as well.
  if (isLeader(raft) && (outgoing.length > 0 || !isSynced(turn, replica))) return false;
  if (hasLeader && turn.storeConfig.hibernation === undefined) return true;
  return turn.now.monotonicMs - since >= SLOT_TIMEOUTS * raft.config.electionMs;
}
