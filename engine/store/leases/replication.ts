/**
 * Checks the writes of hibernating leaders, once in each heartbeat interval. While writes continue,
 * their appends carry the commit index. After the last one, a request to hibernate does.
 */
import * as idMap from "../../base/id-map.ts";
import { ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { withReplicating } from "../../region/activity.ts";
import { lacksGapTimestamp } from "../../region/feed-gaps.ts";
import type { Replica } from "../../region/replica.ts";
import { wake } from "../../region/wake.ts";
import { isSynced } from "../timestamps/max-ts.ts";
import { graceForStore } from "./grace.ts";
import { liveFollowers } from "./idleness.ts";
import { canPoll, pollFollowers } from "./polls.ts";
import type { LeasesTurn } from "./turn.ts";
import { isBatchDue } from "./wake-queue.ts";

/**
 * Call before the replicas are ticked, so that a leader that wakes sends its heartbeats at once.
 */
export function checkReplication(turn: LeasesTurn): void {
  const { replicas } = turn;
  const { replicating } = replicas.activity;
  if (replicating.size === 0) return;
  const now = turn.now.monotonicMs;
  const dueSince = now - turn.regionConfig.raft.heartbeatMs;
  const stalledSince = dueSince - graceForStore(turn, undefined);
  const next = idMap.edit(replicating);
  const idle: Replica[] = [];
  const stalled: Replica[] = [];
  for (const { region, index, since } of idMap.values(replicating)) {
    if (since > dueSince) continue;
    const replica = replicas.get(region)!;
    const { last } = replica.raft.log;
    if (hasReplicated(turn, replica, index) && (last > index || canPoll(turn, replica))) {
      if (last === index && !isBatchDue(turn)) continue;
      next.set(region, { region, index: last, since: now });
      if (last === index) idle.push(replica);
    } else if (since <= stalledSince) stalled.push(replica);
  }
  replicas.activity = withReplicating(replicas.activity, next.done());
  for (const replica of stalled) wake(turn, replica);
  pollFollowers(turn, idle, ZERO_TIMESTAMP);
}

const hasReplicated = (turn: LeasesTurn, replica: Replica, index: number): boolean =>
  replica.applied >= index &&
  !lacksGapTimestamp(replica.region) &&
  isSynced(turn, replica) &&
  liveFollowers(turn, replica, index) !== undefined;
