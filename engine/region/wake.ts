/** Wakes hibernating and queued replicas (docs/design/raft.md#hibernation). */
import type { PeerId } from "../base/ids.ts";
import * as idMap from "../base/id-map.ts";
import { isUpToDate } from "../raft/election.ts";
import { NEVER_MS } from "../raft/progress.ts";
import { configuration, isLeader, leaseReadIndex } from "../raft/query.ts";
import { withElectionAt, withHeartbeatAt } from "../raft/quiescence.ts";
import type { RaftState } from "../raft/state.ts";
import type { RaftInput } from "../raft/types.ts";
import { type AwakeReplica, withAwake, withReplicating } from "./activity.ts";
import { isInitialized } from "./descriptor.ts";
import { isStranger } from "./members.ts";
import { regionId, type Replica, withRaft } from "./replica.ts";
import {
  contactOf,
  creditedRaft,
  givesSupport,
  leaderRestart,
  leasedRaft,
  withdrawSupport,
} from "./support.ts";
import type { Turn } from "./turn.ts";

/** A request gives its region priority for this many election timeouts. */
const REQUEST_TIMEOUTS = 3;

export function isHibernating({ replicas }: Turn, replica: Replica): boolean {
  const { hibernating } = replicas.activity;
  return hibernating.size > 0 && idMap.has(hibernating, regionId(replica));
}

export function isQueued({ replicas }: Turn, replica: Replica): boolean {
  const { queued } = replicas.activity;
  return queued.size > 0 && idMap.has(queued, regionId(replica));
}

const awakeEntry = ({ replicas }: Turn, replica: Replica): AwakeReplica | undefined =>
  replicas.awakeEntry(regionId(replica));

/** True if the replica is awake and has had a request lately. */
export const isRequested = (turn: Turn, replica: Replica): boolean =>
  turn.now.monotonicMs - (awakeEntry(turn, replica)?.requestedAt ?? NEVER_MS) <
  REQUEST_TIMEOUTS * turn.regionConfig.raft.electionMs;

/** True if the replica has left the queue within the last election timeout. */
export const isJustDequeued = (turn: Turn, replica: Replica): boolean =>
  turn.now.monotonicMs - (awakeEntry(turn, replica)?.dequeuedAt ?? NEVER_MS) <
  turn.regionConfig.raft.electionMs;

/** True if this hibernating leader has writes that its followers may not have applied. */
export const isReplicating = ({ replicas }: Turn, replica: Replica): boolean =>
  idMap.has(replicas.activity.replicating, regionId(replica));

/** True if ticks drive a snapshot, a repair, a merge or the removal of the replica. */
export const hasBackgroundWork = (replica: Replica): boolean =>
  replica.outgoing.length > 0 ||
  (replica.generation ?? replica.incoming ?? replica.damaged ?? replica.merge) !== undefined ||
  !isInitialized(replica.region) ||
  isStranger(replica);

/** Returns the replica, awake if it must be to handle `input`. */
export const wakeForInput = (turn: Turn, replica: Replica, input: RaftInput): Replica =>
  wakesReplica(turn, replica, input) ? wake(turn, replica) : replica;

/**
 * Returns the replica that proposes clients' writes. A hibernating leader with a lease needs no
 * timer for them: `store/leases/replication.ts` wakes it if they make no progress.
 */
export function prepareForWrites(turn: Turn, replica: Replica, entries: number): Replica {
  if (isReplicating(turn, replica)) return replica;
  const since = turn.now.monotonicMs;
  const { raft } = replica;
  const hasLease = isSupported(raft) && leaseReadIndex(raft, since) !== undefined;
  if (!hasLease || !isHibernating(turn, replica) || isQueued(turn, replica))
    return wake(turn, replica);
  const { activity } = turn.replicas;
  const region = regionId(replica);
  const entry = { region, index: raft.log.last + entries, since };
  turn.replicas.activity = withReplicating(
    activity,
    idMap.set(activity.replicating, region, entry),
  );
  return replica;
}

/** An append wakes a follower that gives no support, and that one needs heartbeats. */
const isSupported = ({ peers }: RaftState): boolean =>
  peers.length === 0 || peers.some(({ supportEpoch }) => supportEpoch !== 0);

/** Heartbeats still in flight when a region hibernates must not wake it again. */
function wakesReplica(turn: Turn, replica: Replica, input: RaftInput): boolean {
  if (input.type === "compact" || input.type === "leader_idle") return false;
  if (input.type === "persisted" || input.type === "applied")
    return !replicatesAsleep(turn, replica);
  if (input.type !== "received") return true;
  const { message } = input;
  const { type, term } = message;
  // Only this replica may be able to win. It would lose its place in the queue at each request.
  if (message.type === "vote_request" && message.pre && !isUpToDate(replica.raft, message))
    return !isQueued(turn, replica) || isHibernating(turn, replica);
  if (term !== replica.raft.term) return true;
  if (type === "append_request") return !replicatesAsleep(turn, replica);
  if (message.type === "append_response") return message.rejected || !isReplicating(turn, replica);
  if (type !== "heartbeat_request" && type !== "heartbeat_response") return true;
  return isQueued(turn, replica) && !isHibernating(turn, replica);
}

/** A follower that supports its leader needs no timer to append and apply entries. */
const replicatesAsleep = (turn: Turn, replica: Replica): boolean =>
  isLeader(replica.raft)
    ? isReplicating(turn, replica)
    : givesSupport(turn, replica) && (!isQueued(turn, replica) || isHibernating(turn, replica));

/**
 * Wakes a hibernating replica whose new entries need ticks. A change of members does: a leader
 * that it removes leaves without a message.
 */
export const wakeForEntries = (turn: Turn, before: Replica, after: Replica): Replica =>
  (after.raft.history.at(-1)!.index > before.raft.log.last || hasBackgroundWork(after)) &&
  replicatesAsleep(turn, after)
    ? wake(turn, after)
    : after;

/** Returns the replica, awake. One that waited for an election gets a new election timeout. */
export function wake(turn: Turn, replica: Replica): Replica {
  const { raft } = replica;
  if (isHibernating(turn, replica)) {
    withdrawSupport(turn, replica);
    // A sole voter can hibernate again before it is ticked. Its timer must not stay in the past.
    const heartbeatAt = Math.max(raft.heartbeatAtMs, turn.now.monotonicMs);
    const credited = raftWithContact(turn, replica);
    return resume(
      turn,
      replica,
      isLeader(raft) ? withHeartbeatAt(credited, heartbeatAt) : credited,
    );
  }
  if (!isQueued(turn, replica)) return replica;
  return resume(turn, replica, withElectionAt(raft, turn.now.monotonicMs + raft.timeoutMs));
}

function resume(turn: Turn, replica: Replica, raft: RaftState): Replica {
  const awake = withRaft(replica, raft);
  turn.replicas.put(awake);
  markBusy(turn, awake);
  return awake;
}

/** Restarts the idle time of a replica that is awake. */
export function markBusy(turn: Turn, replica: Replica): void {
  const { replicas, now } = turn;
  const old = awakeEntry(turn, replica);
  replicas.activity = withAwake(replicas.activity, {
    region: regionId(replica),
    busyAt: now.monotonicMs,
    requestedAt: old?.requestedAt ?? NEVER_MS,
    dequeuedAt: old?.dequeuedAt ?? (isQueued(turn, replica) ? now.monotonicMs : NEVER_MS),
  });
}

/** Returns the replica that serves a client's request. A leader with a lease is left as it is. */
export function prepareForRequest(turn: Turn, replica: Replica): Replica {
  const raft = leasedRaft(turn, replica);
  if (raft === undefined) return wakeForRequest(turn, replica);
  if (raft === replica.raft) return replica;
  const renewed = withRaft(replica, raft);
  turn.replicas.put(renewed);
  return renewed;
}

/** A request keeps a leader awake, and lets a follower campaign before the others on its store. */
export function wakeForRequest(turn: Turn, replica: Replica): Replica {
  const now = turn.now.monotonicMs;
  const { heartbeatMs, electionMs } = turn.regionConfig.raft;
  const { raft } = replica;
  const entry = awakeEntry(turn, replica);
  let current = replica;
  if (entry !== undefined) {
    if (now - entry.busyAt >= heartbeatMs) markBusy(turn, replica);
    if (now - entry.requestedAt < heartbeatMs) return replica;
  } else if (isHibernating(turn, replica)) {
    if (!isLeader(raft) && !isLeaderSilent(turn, replica)) return replica;
    current = wake(turn, replica);
    if (!isLeader(raft))
      current = resume(turn, current, withElectionAt(current.raft, campaignAt(current, now)));
  } else {
    // The queued replica has waited long enough to campaign. But a client asks all peers, so the
    // random part of the timeout stays and keeps them from campaigning at once.
    current = resume(turn, replica, withElectionAt(raft, now + raft.timeoutMs - electionMs));
  }
  const { region, busyAt, dequeuedAt } = awakeEntry(turn, current) as AwakeReplica;
  const requested = { region, busyAt, requestedAt: now, dequeuedAt };
  turn.replicas.activity = withAwake(turn.replicas.activity, requested);
  return current;
}

/**
 * A client asks all followers of a silent leader, whose election timeouts may have passed in the
 * queue. One of them then campaigns at once, and the others give it a heartbeat interval or more.
 */
function campaignAt({ raft, region }: Replica, nowMs: number): number {
  const timeoutAt = raft.heardMs + raft.timeoutMs;
  if (timeoutAt > nowMs) return raft.electionAtMs;
  const voters = configuration(raft).voters.filter((peer) => peer !== raft.leader);
  // Region ids often have a common stride.
  const first = voters[(Math.imul(region.id, 0x9e3779b1) >>> 16) % voters.length];
  if (first === raft.config.id) return nowMs;
  return Math.max(raft.electionAtMs, nowMs + raft.config.heartbeatMs);
}

/** The replica's Raft state, counting contact with a store as contact with its peer. */
export const raftWithContact = ({ replicas, now }: Turn, replica: Replica): RaftState =>
  creditedRaft(replicas.activity, replica, now.monotonicMs);

export const isLeaderSilent = (turn: Turn, replica: Replica, graceMs: number = 0): boolean =>
  leaderRestart(turn.replicas.activity, replica) !== undefined ||
  turn.now.monotonicMs - graceMs - seenAt(turn, replica, replica.raft.leader) >=
    turn.regionConfig.raft.electionMs;

/** When the store of `peer` was last heard. */
export const seenAt = ({ replicas }: Turn, replica: Replica, peer: PeerId): number =>
  contactOf(replicas.activity, replica, peer)?.seenAt ?? NEVER_MS;
