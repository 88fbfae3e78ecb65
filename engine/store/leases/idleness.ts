/** Whether a replica can do without ticks. */
import type { PeerId } from "../../base/ids.ts";
import { isJoint } from "../../raft/configuration.ts";
import { NEVER_MS, type Progress } from "../../raft/progress.ts";
import { configuration, isLeader } from "../../raft/query.ts";
import { isQuiescent } from "../../raft/quiescence.ts";
import { quorumValue } from "../../raft/quorum.ts";
import type { Replica } from "../../region/replica.ts";
import { hasBackgroundWork, isLeaderSilent, isReplicating, seenAt } from "../../region/wake.ts";
import { isSynced } from "../timestamps/max-ts.ts";
import { graceOf } from "./grace.ts";
import type { LeasesTurn } from "./turn.ts";
import { lacksGapTimestamp } from "../../region/feed-gaps.ts";

/** True if ticks would do nothing for the replica but send heartbeats or wait for them. */
export const isIdle = (replica: Replica): boolean =>
  isQuiescent(replica.raft) &&
  replica.pending.length + replica.reads.length === 0 &&
  !hasBackgroundWork(replica) &&
  !lacksGapTimestamp(replica.region) &&
  !isJoint(configuration(replica.raft));

/**
 * The followers that must agree before this leader hibernates: all that are alive. Undefined if it
 * must be awake.
 */
export function requiredFollowers(
  turn: LeasesTurn,
  replica: Replica,
): readonly PeerId[] | undefined {
  if (!isLeader(replica.raft) || !isIdle(replica) || !isSynced(turn, replica)) return undefined;
  return liveFollowers(turn, replica, replica.raft.log.last);
}

/**
 * Undefined if one of them lacks the entry at `index` or is being probed, or if they form no quorum
 * with the leader.
 */
export function liveFollowers(
  turn: LeasesTurn,
  replica: Replica,
  index: number,
): readonly PeerId[] | undefined {
  const { raft } = replica;
  const alive: PeerId[] = [];
  for (const follower of raft.peers) {
    if (!isAlive(turn, replica, follower)) continue;
    if (follower.matched < index) return undefined;
    // Only the response to a heartbeat resumes the appends to a follower that was unreachable.
    if (follower.state === "probe") return undefined;
    alive.push(follower.peer);
  }
  if (alive.length === raft.peers.length) return alive;
  const counts = (voter: PeerId): number =>
    Number(voter === raft.config.id || alive.includes(voter));
  return quorumValue(configuration(raft), counts) > 0 ? alive : undefined;
}

/** True if the follower or its store was heard within an election timeout. */
export function isAlive(
  turn: LeasesTurn,
  leader: Replica,
  { peer, heardMs, echoedMs }: Progress,
): boolean {
  const now = turn.now.monotonicMs;
  const { electionMs } = leader.raft.config;
  const storeSeenAt = seenAt(turn, leader, peer);
  if (now - storeSeenAt < electionMs) return true;
  // A new leader begins as if it had heard all. Queued replicas need its slot, so it does not wait
  // for a store that has fallen silent. It wakes when that store returns.
  const isUnheard = echoedMs === NEVER_MS && storeSeenAt !== NEVER_MS;
  if (isUnheard && turn.replicas.activity.queued.size > 0) return false;
  return now - heardMs < electionMs;
}

/** True if a hibernating replica has lost its leader or its quorum, or a live follower lags. */
export const mustWake = (turn: LeasesTurn, replica: Replica): boolean =>
  isLeader(replica.raft)
    ? !isReplicating(turn, replica) && requiredFollowers(turn, replica) === undefined
    : isLeaderSilent(turn, replica, graceOf(turn, replica));
