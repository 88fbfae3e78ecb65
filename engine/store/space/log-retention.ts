/** How many flushed entries a region keeps for its followers. `log-limit.ts` bounds their bytes. */
import * as idMap from "../../base/id-map.ts";
import { type LogIndex, previousIndex } from "../../base/ids.ts";
import { firstIndex, progress, termAt } from "../../raft/query.ts";
import { isDetached } from "../../region/detached.ts";
import { drive } from "../../region/drive.ts";
import { stageRecord } from "../../region/records.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { isMemoryLow } from "../flow/control.ts";
import type { SpaceTurn } from "./turn.ts";

/**
 * Truncates logs without waiting for a flush, when memory is low or the store is idle. Retained
 * entries may be all that blocks writes, and then no other flush would come.
 */
export function truncateFlushedLogs(turn: SpaceTurn, except?: ReadonlySet<number>): void {
  for (const replica of untruncatedReplicas(turn)) {
    if (except?.has(regionId(replica)) === true) continue;
    const { flushed } = replica;
    if (flushed === 0 || flushed === replica.raft.log.base) continue;
    truncateLog(turn, replica, truncationIndex(turn, replica, flushed));
  }
}

export const untruncatedReplicas = ({ replicas }: SpaceTurn): readonly Replica[] =>
  idMap.values(replicas.worklists.untruncated).map((region) => replicas.get(region)!);

/** A quarantined replica can send no snapshot, so a peer that lags can catch up only by its log. */
export const keepsWholeLog = (replica: Replica): boolean =>
  replica.damaged !== undefined && !isDetached(replica);

export function truncateLog(turn: SpaceTurn, replica: Replica, index: LogIndex | undefined): void {
  const term = index === undefined ? undefined : termAt(replica.raft, index);
  if (index === undefined || term === undefined) return;
  if (keepsWholeLog(replica) && index > replica.raft.log.base) return;
  // Only its log shows whether a detached target has committed its merge.
  if (isDetached(replica) && replica.merge?.phase === "reserved") return;
  stageRecord(turn, { type: "compact", region: regionId(replica), index, term });
  if (index >= firstIndex(replica.raft)) drive(turn, replica, { type: "compact", index });
}

/**
 * The index up to which the log may be truncated now that `applied` is flushed; undefined if there
 * is nothing to truncate. An active region retains entries for slow followers; an idle one only
 * those that a follower lacks. Entries after a snapshot stay while it is offered, or its receiver
 * would need another one.
 */
export function truncationIndex(
  turn: SpaceTurn,
  replica: Replica,
  applied: LogIndex,
): LogIndex | undefined {
  const { raft, flushed, generation } = replica;
  const isIdle = flushed === applied && replica.applied === applied;
  const isShort = isMemoryLow(turn);
  const kept =
    isIdle || isShort ? followerBacklog(turn, replica) : turn.regionConfig.retainedEntries;
  const tail = Math.min(applied, replica.applied) - kept;
  const offered = isShort ? undefined : generation?.index;
  const index = (offered === undefined ? tail : Math.min(tail, offered)) as LogIndex;
  if (index >= firstIndex(raft)) return index;
  // Truncating at the base releases the record of the snapshot that began the log.
  const base = previousIndex(firstIndex(raft));
  return flushed < base && base <= applied ? base : undefined;
}

/** The most applied entries that a follower lacks, among those not declared down. */
function followerBacklog(turn: SpaceTurn, { raft, applied }: Replica): number {
  let least: number = applied;
  for (const { matched, heardMs } of progress(raft)) {
    if (turn.now.monotonicMs - heardMs < turn.regionConfig.downAfterMs)
      least = Math.min(least, matched);
  }
  return applied - least;
}
