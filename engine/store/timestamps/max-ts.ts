/**
 * A new leader does not know at which timestamps its predecessor has read. It asks the oracle for
 * one, which is above them all, before it calculates any commit timestamp. So does the target
 * of a merge, for the reads that the source has served.
 */
import type { RegionId } from "../../base/ids.ts";
import { composeTimestamp, Timestamp } from "../../base/timestamp.ts";
import * as idMap from "../../base/id-map.ts";
import type { TsoResponse } from "../../protocol/gen/pdpb.ts";
import { isLeader, term } from "../../raft/query.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { raise, show, forget } from "../../concurrency/concurrency.ts";
import { requestTimestamp } from "./oracle.ts";
import type { SyncPoint } from "./state.ts";
import type { TimestampsTurn } from "./turn.ts";
import type { MemoryLock } from "../../mvcc/evaluation.ts";
import { passEarlierLeaders } from "./raw-clock.ts";

const isCurrent = (point: SyncPoint | undefined, replica: Replica): boolean =>
  point?.term === term(replica.raft) && point.mergedAt === replica.mergedAt;

export const isSynced = (turn: Pick<TimestampsTurn, "timestamps">, replica: Replica): boolean =>
  isCurrent(idMap.get(turn.timestamps.synced, regionId(replica)), replica);

/** The region has left this store. */
export function forgetSync(turn: TimestampsTurn, region: RegionId): void {
  turn.timestamps.synced = idMap.remove(turn.timestamps.synced, region);
}

/** Requests a timestamp if `replica` leads and is not synced. */
export function syncMaxTs(turn: TimestampsTurn, replica: Replica): void {
  if (!isLeader(replica.raft) || turn.pd.registration.type !== "joined") return;
  const region = regionId(replica);
  const current = term(replica.raft);
  if (isSynced(turn, replica)) return;
  passEarlierLeaders(turn);
  requestTimestamp(turn, {
    type: "max_timestamp",
    region,
    term: current,
    mergedAt: replica.mergedAt,
  });
}

/** `response` is undefined if the call failed. The next tick repeats it. */
export function onMaxTs(
  turn: TimestampsTurn,
  region: RegionId,
  requested: SyncPoint,
  response: TsoResponse | undefined,
): void {
  const timestamp = response?.timestamp;
  const replica = turn.replicas.get(region);
  if (timestamp === undefined || replica === undefined || !isLeader(replica.raft)) return;
  if (!isCurrent(requested, replica)) return;
  const { physical, logical } = timestamp;
  raiseMaxTs(turn, composeTimestamp(physical, logical));
  turn.timestamps.synced = idMap.set(turn.timestamps.synced, region, requested);
}

/** `ts` must come from a TSO response. */
export function raiseMaxTs({ timestamps }: TimestampsTurn, ts: Timestamp): void {
  timestamps.concurrency = raise(timestamps.concurrency, ts);
}

/** Shows the locks of an async commit to reads, until its entry is applied or has failed. */
export function showLocks({ timestamps }: TimestampsTurn, locks: readonly MemoryLock[]): void {
  timestamps.concurrency = show(timestamps.concurrency, locks);
}

export function forgetLocks({ timestamps }: TimestampsTurn, locks: readonly MemoryLock[]): void {
  timestamps.concurrency = forget(timestamps.concurrency, locks);
}
