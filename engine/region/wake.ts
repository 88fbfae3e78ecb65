/** Wakes hibernating and queued replicas (docs/design/020-hibernation.md). */
import { idKey } from "../base/big-endian.ts";
import type { PeerId } from "../base/ids.ts";
import * as tree from "../base/tree.ts";
import { NEVER_MS } from "../raft/progress.ts";
import { isLeader } from "../raft/query.ts";
import { withContact, withElectionAt } from "../raft/quiescence.ts";
import type { RaftState } from "../raft/state.ts";
import type { RaftInput } from "../raft/types.ts";
import { type Awake, withAwake } from "./activity.ts";
import { regionId, type Replica, storeOf, withRaft } from "./replica.ts";
import type { Turn } from "./turn.ts";

/** A request gives its region priority for this many election timeouts. */
const REQUEST_TIMEOUTS = 3;

export function isHibernating({ replicas }: Turn, replica: Replica): boolean {
  const { hibernating } = replicas.activity;
  return hibernating.size > 0 && tree.has(hibernating, idKey(regionId(replica)));
}

function isQueued({ replicas }: Turn, replica: Replica): boolean {
  const { queued } = replicas.activity;
  return queued.size > 0 && tree.has(queued, idKey(regionId(replica)));
}

const awakeEntry = ({ replicas }: Turn, replica: Replica): Awake | undefined =>
  replicas.awakeEntry(regionId(replica));

/** True if the replica is awake and has had a request lately. */
export const isRequested = (turn: Turn, replica: Replica): boolean =>
  turn.now.monotonicMs - (awakeEntry(turn, replica)?.requestedAt ?? NEVER_MS) <
  REQUEST_TIMEOUTS * turn.config.raft.electionMs;

/** True if the replica has left the queue within the last election timeout. */
export const isJustDequeued = (turn: Turn, replica: Replica): boolean =>
  turn.now.monotonicMs - (awakeEntry(turn, replica)?.dequeuedAt ?? NEVER_MS) <
  turn.config.raft.electionMs;

/** Heartbeats still in flight when a region hibernates must not wake it again. */
export function wakesReplica(turn: Turn, replica: Replica, input: RaftInput): boolean {
  if (input.type !== "received") return input.type !== "compact";
  const { type, term } = input.message;
  if (term !== replica.raft.term) return true;
  if (type !== "heartbeat_request" && type !== "heartbeat_response") return true;
  return isQueued(turn, replica) && !isHibernating(turn, replica);
}

/** Returns the replica, awake. One that waited for an election gets a new election timeout. */
export function wake(turn: Turn, replica: Replica): Replica {
  const { raft } = replica;
  if (isHibernating(turn, replica)) return resume(turn, replica, raftWithContact(turn, replica));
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
    lastIndex: replica.raft.log.last,
    requestedAt: old?.requestedAt ?? NEVER_MS,
    dequeuedAt: old?.dequeuedAt ?? (isQueued(turn, replica) ? now.monotonicMs : NEVER_MS),
  });
}

/** A request keeps a leader awake, and lets a follower campaign before the others on its store. */
export function wakeForRequest(turn: Turn, replica: Replica): Replica {
  const now = turn.now.monotonicMs;
  const { heartbeatMs, electionMs } = turn.config.raft;
  const { raft } = replica;
  const entry = awakeEntry(turn, replica);
  let current = replica;
  if (entry !== undefined) {
    if (now - entry.busyAt >= heartbeatMs) markBusy(turn, replica);
    if (now - entry.requestedAt < heartbeatMs) return replica;
  } else if (isHibernating(turn, replica)) {
    if (!isLeader(raft) && !isLeaderSilent(turn, replica)) return replica;
    current = wake(turn, replica);
  } else {
    // It has waited long enough, but a client asks all peers: keep the random part of the timeout.
    current = resume(turn, replica, withElectionAt(raft, now + raft.timeoutMs - electionMs));
  }
  const { region, busyAt, lastIndex, dequeuedAt } = awakeEntry(turn, current) as Awake;
  const requested = { region, busyAt, lastIndex, requestedAt: now, dequeuedAt };
  turn.replicas.activity = withAwake(turn.replicas.activity, requested);
  return current;
}

/** The replica's Raft state, counting contact with a store as contact with its peer. */
export const raftWithContact = (turn: Turn, replica: Replica): RaftState =>
  withContact(replica.raft, turn.now.monotonicMs, (peer) => seenAt(turn, replica, peer));

export const isLeaderSilent = (turn: Turn, replica: Replica): boolean =>
  turn.now.monotonicMs - seenAt(turn, replica, replica.raft.leader) >= turn.config.raft.electionMs;

/** When the store of `peer` was last heard. */
export function seenAt({ replicas }: Turn, replica: Replica, peer: PeerId): number {
  const store = storeOf(replica, peer);
  return (
    (store === undefined ? undefined : replicas.activity.contacts.get(store))?.seenAt ?? NEVER_MS
  );
}
