/**
 * Bounds the shared Raft log in bytes. A segment stays while any region has an entry in it, so
 * entries in old segments are truncated, or rewritten at the log's end. Every entry in memory is
 * also in a segment, so this bounds memory too.
 */
import { LogIndex } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import { slice } from "../../raft/log.ts";
import { firstIndex, logBytes, progress } from "../../raft/query.ts";
import { peerById, storeIdOf } from "../../region/descriptor.ts";
import { stageRecord } from "../../region/records.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import type { GroupLog } from "../../storage/log/group.ts";
import { acceptsData, isDiskFull, isStoreFull } from "../flow/disk-full.ts";
import { keepsWholeLog, truncateLog } from "./log-retention.ts";
import type { SpaceTurn } from "./turn.ts";
import { isUntruncated } from "../../region/worklists.ts";

/**
 * The log may be this many times longer, within a quarter of the memory limit, while a follower
 * catches up. Otherwise it could need another snapshot as soon as it has received one.
 */
const CATCH_UP_FACTOR = 8;
/** A follower counts as reachable for this many election timeouts after its last message. */
const CONTACT_TIMEOUTS = 3;
/** Memory of an entry besides its bytes: an object, a typed array and its buffer (measured). */
export const ENTRY_OBJECT_BYTES = 450;

/** Called after each flush and at each space check. */
export function limitLog(turn: SpaceTurn): void {
  const { space } = turn.storeConfig;
  if (space.checkMs === 0) return;
  const { segments, groups } = turn.storage.log;
  const isFull = isDiskFull(turn);
  const affordable = affordableBytes(turn);
  const usual = Math.min(space.logBytes / (turn.disk.idle.notified ? 2 : 1), affordable);
  const limit = isFull ? 0 : usual;
  const oldest = oldestWithin(turn, limit);
  if (oldest === segments[0]?.number && turn.flow.fullStores.size === 0) return;
  const catchUpLimit = Math.min(CATCH_UP_FACTOR * space.logBytes, affordable);
  const oldestForCatchUp = Math.min(
    oldest,
    oldestWithin(turn, isFull ? space.logBytes : catchUpLimit),
  );
  const replicas = turn.replicas.all();
  for (const replica of replicas) {
    if (replica.raft.log.last === replica.raft.log.base && !isUntruncated(replica)) continue;
    const group = idMap.get(groups, regionId(replica));
    if (group === undefined) continue;
    const lag = followerLag(turn, replica);
    const stale = lastEntryBefore(group, lag === "catching_up" ? oldestForCatchUp : oldest);
    // A follower with a full disk may have room for a snapshot, which lacks the deleted data.
    const wanted =
      lag === "disk_full" && turn.disk.idle.notified ? Math.max(stale, replica.flushed) : stale;
    if (wanted < firstIndex(replica.raft)) continue;
    // A few entries are cheaper to keep than the snapshot that would replace them.
    const isShort = logBytes(replica.raft) <= limit / 4 / replicas.length;
    if (lag === "unreachable" && isShort && rewriteEntries(turn, replica, group)) continue;

    const index = LogIndex(Math.min(wanted, replica.flushed, replica.applied));
    if (index >= firstIndex(replica.raft) && !keepsWholeLog(replica))
      truncateLog(turn, replica, index);
    else if (replica.applied > replica.flushed) turn.wantsFreeze = true;
    else if (lastEntryBefore(group, oldestWithin(turn, limit + 4 * turn.replicas.logBytes)) > 0) {
      // Uncommitted entries of a region without a quorum; copying them frees much more.
      rewriteEntries(turn, replica, group);
    }
  }
}

/** The size of a log that takes a quarter of the memory limit. Small entries are mostly objects. */
function affordableBytes({
  storeConfig,
  replicas: { logBytes: bytes, logEntries },
}: SpaceTurn): number {
  const quarter = storeConfig.throttle.memoryBytes / 4;
  const memory = bytes + ENTRY_OBJECT_BYTES * logEntries;
  return memory <= quarter ? quarter : (quarter * bytes) / memory;
}

/** The number of the oldest segment in the last `bytes` of the log; at most the current one. */
function oldestWithin({ storage }: SpaceTurn, bytes: number): number {
  const { segments } = storage.log;
  let at = segments.length - 1;
  let total = segments[at]?.size ?? 0;
  while (at > 0 && total + segments[at - 1]!.size <= bytes) total += segments[--at]!.size;
  return segments[at]?.number ?? 0;
}

const lastEntryBefore = ({ spans }: GroupLog, segment: number): number =>
  spans.findLast((span) => span.segment < segment)?.last ?? 0;

type Lag = "none" | "catching_up" | "unreachable" | "disk_full";

/** Why a follower lacks entries that this leader has flushed. */
function followerLag(turn: SpaceTurn, { raft, region, flushed }: Replica): Lag {
  const contactSince = turn.now.monotonicMs - CONTACT_TIMEOUTS * raft.config.electionMs;
  let lag: Lag = "none";
  for (const follower of progress(raft)) {
    if (follower.matched >= flushed) continue;
    const peer = peerById(region, follower.peer);
    const isFull = peer !== undefined && isStoreFull(turn, storeIdOf(peer));
    if (isFull && acceptsData(turn, turn.store, region)) lag = "disk_full";
    else if (follower.heardMs >= contactSince) return "catching_up";
    else if (lag === "none") lag = "unreachable";
  }
  return lag;
}

/** Appends the region's entries again. False if its log is being changed. */
function rewriteEntries(turn: SpaceTurn, { raft }: Replica, group: GroupLog): boolean {
  const { log } = raft;
  if (raft.restoring !== undefined || raft.durable !== log.last) return false;
  if (group.last !== log.last || group.base > log.base) return false;
  // An earlier rewrite may still be waiting for the disk.
  if (
    turn.storage.log.pending.some(
      ({ type, region }) => type === "append" && region === group.region,
    )
  )
    return true;
  const entries = slice(log, firstIndex(raft), log.last);
  stageRecord(turn, { type: "append", region: group.region, hardState: undefined, entries });
  return true;
}
