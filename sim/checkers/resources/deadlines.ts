/**
 * Every timeout fires, also during faults. An audit after a tick lists what is past its deadline,
 * by the server's own clock. Nothing may be on two consecutive lists.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import { itemsOf, queueOf } from "../../../engine/base/queue.ts";
import { memberOf } from "../../../engine/placement/catalog/peers.ts";
import { isApplyDue } from "../../../engine/raft/applying.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { isDetached } from "../../../engine/region/detached.ts";
import { type Replica, storeOf } from "../../../engine/region/replica.ts";
import { findWaiter } from "../../../engine/storage/table/waiters.ts";
import { contactOf } from "../../../engine/region/support.ts";
import {
  type StoreStep,
  type PlacementStep,
  type Step,
  verify,
  replicaIn,
  isQuorum,
} from "../published-step.ts";
import { type Grace, graceBound, longestGrace } from "./grace.ts";

const AUDIT_MS = 500;
/** How long a leader keeps the tables of a snapshot that no follower uses. */
const UNUSED_SNAPSHOT_MS = 10_000;

type Overdue = Generator<string, void>;

/** Some timeouts are handled only with a Raft heartbeat, so one lies between two audits. */
export const isAuditDue = ({ record, nowMs, inputs }: Step, heartbeatMs: number): boolean =>
  nowMs - record.auditedMs >= Math.max(AUDIT_MS, 2 * heartbeatMs) &&
  inputs.some(({ type }) => type === "tick");

/**
 * An item names its deadline, so one whose grace has changed between the audits is a new one. A
 * grace that keeps changing would hide a stall, so the items are listed for the longest grace too.
 */
export function checkDeadlines<S extends Step>(
  step: S,
  list: (step: S, graceOf: Grace) => Overdue,
): void {
  const { record, nowMs } = step;
  const overdue = new Set(list(step, graceBound));
  if (overdue.size > 0) for (const item of list(step, longestGrace)) overdue.add(item);
  const stuck = [...overdue].find((item) => record.overdue.has(item));
  verify(step, "deadlines", stuck && `at ${Math.floor(nowMs)} ms of its clock still has ${stuck}`);
  record.overdue = overdue;
  record.auditedMs = nowMs;
}

export function* overdueOnPlacement(step: PlacementStep, graceOf: Grace): Overdue {
  const { after, nowMs } = step;
  const { leader, config } = after.raft;
  const awaited = leader === 0 ? undefined : memberOf(leader);
  yield* overdueInRaft(after.raft, nowMs, graceOf(step, after.delays, config.electionMs, awaited));
  for (const { call, sinceMs } of itemsOf(after.leadership?.held ?? queueOf<never>())) {
    if (nowMs > sinceMs + after.config.holdMs) yield `a ${call.method} held since ${sinceMs}`;
  }
  for (const { index } of after.leadership?.waiters ?? []) {
    if (index <= after.applied.index) yield `a waiter for applied entry ${index}`;
  }
}

export function* overdueOnStore(step: StoreStep, graceOf: Grace = graceBound): Overdue {
  const { after, nowMs } = step;
  const { config, pd, flow, readPool, replicas } = after;
  // The first region is not ticked until PD has confirmed it.
  if (pd.registration.type !== "joined") return;
  if (nowMs > pd.heartbeatAt + config.storeHeartbeatMs)
    yield `no store heartbeat since ${pd.heartbeatAt}`;
  for (const replica of idMap.values(replicas.byId)) {
    const { id } = replica.region;
    if (isDetached(replica)) continue;
    // The timers of a replica that is queued for an election wait for its turn. The liveness checks
    // require that the turn comes.
    if (idMap.get(replicas.activity.queued, id)?.reason === "election") continue;
    const isAwake = !idMap.has(replicas.activity.hibernating, id);
    for (const item of overdueInReplica(step, replica, isAwake, graceOf))
      yield `${item} in region ${replica.region.id}`;
  }
  for (const { since } of itemsOf(flow.queue)) {
    if (nowMs > since + config.throttle.lineMs) yield `a write throttled since ${since}`;
  }
  for (const { deadlineAt, ticket, region } of readPool.tasks) {
    if (nowMs > deadlineAt) yield `a read with deadline ${deadlineAt}`;
    const replica = after.load.health.read?.isHung ? replicaIn(after, region.id) : undefined;
    if (replica?.raft.role === "follower" && replica.region.peers.length > 1) {
      if (findWaiter(after.waiters, "read", ticket)?.awaited.length)
        yield `read ${ticket} on a follower whose disk hangs`;
    }
  }
  yield* overdueInScheduler(step);
}

function* overdueInRaft(raft: RaftState, nowMs: number, grace: number): Overdue {
  const { transfer, peers, config } = raft;
  for (const { expiresMs } of raft.reads.forwarded) {
    if (nowMs > expiresMs) yield `a forwarded read with deadline ${expiresMs}`;
  }
  for (const { ticket, message } of raft.held) {
    if (ticket <= raft.durableTicket) yield `a ${message.type} held for durable write ${ticket}`;
  }
  if (raft.role !== "leader") {
    const waitMs = Math.max(grace, raft.extraPromiseMs);
    // The wait counts from the last contact, which support between stores can move.
    const timeoutAt = Math.max(raft.electionAtMs, waitMs > 0 ? raft.heardMs + raft.timeoutMs : 0);
    if (nowMs > timeoutAt + waitMs) yield `an election timeout at ${timeoutAt + waitMs}`;
    if (raft.reads.waiting.length + raft.reads.rounds.length > 0) yield "read rounds as a follower";
    return;
  }
  if (nowMs > raft.heartbeatAtMs) yield `a heartbeat due at ${raft.heartbeatAtMs}`;
  if (transfer !== undefined && nowMs > transfer.fencedMs + config.electionMs) {
    yield `a leader transfer begun at ${transfer.fencedMs}`;
  }
  for (const { peer, state, commitSent, next } of peers) {
    if (state === "replicate" && next > raft.log.base && commitSent < raft.commit)
      yield `peer ${peer} uninformed of commits after ${commitSent}`;
  }
  const silent = peers.filter(({ heardMs }) => nowMs > heardMs + config.electionMs + grace);
  const isActive = (voter: number): boolean => silent.every(({ peer }) => peer !== voter);
  if (!isQuorum(raft.history.at(-1)!.configuration, isActive)) {
    // The first read round postpones the next check of the quorum once.
    const reading = raft.reads.rounds.length > 0 ? "reads and " : "";
    const dueMs = Math.max(...silent.map(({ heardMs }) => heardMs)) + config.electionMs + grace;
    yield `${reading}a leadership that lost its quorum at ${dueMs}`;
  }
}

function* overdueInReplica(
  step: StoreStep,
  replica: Replica,
  isAwake: boolean,
  graceOf: Grace,
): Overdue {
  const { after, nowMs } = step;
  const { raft, applied, reads, outgoing, incoming, generation } = replica;
  const { readTimeoutMs, snapshotGiveUpMs, chunkRetryMs } = after.config.region;
  const givesSupport =
    raft.role === "follower" &&
    contactOf(after.replicas.activity, replica, raft.leader)?.given !== undefined;
  const leaderStore = storeOf(replica, raft.leader);
  const grace = graceOf(step, after.delays, raft.config.electionMs, leaderStore);
  const writes = idMap.get(after.replicas.activity.replicating, replica.region.id);
  const checkMs = (writes?.since ?? -Infinity) + raft.config.heartbeatMs + grace;
  const awaitsWrites = nowMs <= checkMs;
  if (writes !== undefined && !awaitsWrites) yield `writes unchecked after ${checkMs}`;
  if (isAwake) yield* overdueInRaft(raft, nowMs, grace);
  else if (
    // A follower that supports its leader appends and applies entries without ticks.
    (givesSupport || awaitsWrites ? isApplyDue(raft) : applied < raft.log.last) ||
    raft.leader === 0 ||
    raft.dataLost ||
    raft.transfer !== undefined
  ) {
    yield `a hibernating peer with Raft work after entry ${applied}`;
  }

  for (const { index, callers, deposedAt = -Infinity } of replica.pending) {
    const dueMs = deposedAt + raft.config.electionMs + grace;
    if (raft.role === "leader" || nowMs <= dueMs) continue;
    if (callers.some(({ method }) => method !== "RawCompareAndSwap"))
      yield `a write of a deposed leader waiting for entry ${index} after ${dueMs}`;
  }
  for (const { since, index = Infinity } of reads) {
    if (index <= applied) yield `a read waiting since ${since}`;
    const dueMs = since + readTimeoutMs + grace;
    if (nowMs > dueMs) yield `a read waiting after ${dueMs}`;
  }
  for (const { peer, state, pendingSnapshot } of raft.peers) {
    if (state === "snapshot" && !outgoing.some(({ to }) => to === peer))
      yield `peer ${peer} waiting for snapshot ${pendingSnapshot}, which nobody sends`;
  }
  for (const { to, sending } of outgoing) {
    if (sending === undefined) {
      if (raft.role !== "leader") yield `a snapshot request as a follower of term ${raft.term}`;
      continue;
    }
    if (nowMs > sending.cutAt + snapshotGiveUpMs)
      yield `a snapshot for peer ${to} stalled since ${sending.cutAt}`;
    if (nowMs > sending.sentAt + chunkRetryMs)
      yield `a snapshot chunk not resent since ${sending.sentAt}`;
  }
  if (incoming !== undefined && incoming.index < applied)
    yield `an obsolete snapshot at ${incoming.index}`;
  if (generation?.made !== undefined && nowMs > generation.usedAt + UNUSED_SNAPSHOT_MS) {
    yield `snapshot tables unused since ${generation.usedAt}`;
  }
}

function* overdueInScheduler({ after, nowMs }: StoreStep): Overdue {
  const { waitQueues, running } = after.scheduler;
  const { held } = after.locks;
  const { detector } = after.deadlock;
  for (const [, queue] of tree.entries(waitQueues)) {
    for (const { ticket, until, retryAt } of queue) {
      const dueMs = Math.min(until, retryAt);
      if (nowMs > dueMs) yield `a lock waiter due at ${dueMs}`;
      const raft = replicaIn(after, idMap.get(running, ticket)?.region ?? 0)?.raft;
      if (raft !== undefined && raft.role !== "leader") yield `lock waiter ${ticket} on a follower`;
    }
  }
  for (const [id, { term }] of idMap.entries(held.tables)) {
    const current = idMap.get(after.replicas.byId, id)?.raft.term ?? Infinity;
    if (term < current) yield `in-memory locks of past term ${term}, in term ${current}`;
  }
  for (const { expiresAt } of detector.suspicions) {
    if (nowMs > expiresAt) yield `an unconfirmed deadlock with deadline ${expiresAt}`;
  }
}
