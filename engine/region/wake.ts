/** Wakes hibernating replicas (docs/design/020-hibernation.md). */
import { idKey } from "../base/big-endian.ts";
import type { PeerId } from "../base/ids.ts";
import * as tree from "../base/tree.ts";
import { NEVER_MS } from "../raft/progress.ts";
import { isLeader } from "../raft/query.ts";
import { withContact } from "../raft/quiescence.ts";
import type { RaftState } from "../raft/state.ts";
import type { RaftInput } from "../raft/types.ts";
import { withAwake } from "./activity.ts";
import { regionId, type Replica, storeOf, withRaft } from "./replica.ts";
import type { Turn } from "./turn.ts";

export function isHibernating({ replicas }: Turn, replica: Replica): boolean {
  const { hibernating } = replicas.activity;
  return hibernating.size > 0 && tree.has(hibernating, idKey(regionId(replica)));
}

/** Heartbeats still in flight when a region hibernates must not wake it again. */
export function wakesReplica({ raft }: Replica, input: RaftInput): boolean {
  if (input.type !== "received") return input.type !== "compact";
  const { type, term } = input.message;
  return term !== raft.term || (type !== "heartbeat_request" && type !== "heartbeat_response");
}

/** Returns the replica, awake. */
export function wake(turn: Turn, replica: Replica): Replica {
  if (!isHibernating(turn, replica)) return replica;
  const awake = withRaft(replica, raftWithContact(turn, replica));
  turn.replicas.put(awake);
  markBusy(turn, awake);
  return awake;
}

/** Restarts the idle time of a replica that is awake. */
export function markBusy({ replicas, now }: Turn, replica: Replica): void {
  const entry = {
    region: regionId(replica),
    busyAt: now.monotonicMs,
    lastIndex: replica.raft.log.last,
  };
  replicas.activity = withAwake(replicas.activity, entry);
}

/** A request keeps a leader awake, and lets a follower fail over before the others on its store. */
export function wakeForRequest(turn: Turn, replica: Replica): Replica {
  const awake = tree.get(turn.replicas.activity.awake, idKey(regionId(replica)));
  if (awake === undefined) {
    return isLeader(replica.raft) || isLeaderSilent(turn, replica) ? wake(turn, replica) : replica;
  }
  if (turn.now.monotonicMs - awake.busyAt >= turn.config.raft.heartbeatMs) markBusy(turn, replica);
  return replica;
}

/** The replica's Raft state, counting contact with a store as contact with its peer. */
export const raftWithContact = (turn: Turn, replica: Replica): RaftState =>
  withContact(replica.raft, turn.now.monotonicMs, (peer) => seenAt(turn, replica, peer));

export const isLeaderSilent = (turn: Turn, replica: Replica): boolean =>
  turn.now.monotonicMs - seenAt(turn, replica, replica.raft.leader) >= turn.config.raft.electionMs;

function seenAt({ replicas }: Turn, replica: Replica, peer: PeerId): number {
  const store = storeOf(replica, peer);
  return (
    (store === undefined ? undefined : replicas.activity.contacts.get(store))?.seenAt ?? NEVER_MS
  );
}
