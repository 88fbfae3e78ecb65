/**
 * Drives merges from PD's order to their end (docs/design/regions.md#merges). Source and target
 * are on the same stores, so each leader reads the other region's phase from its local replica.
 * Every step is repeated until it is applied, and any leader can continue.
 */
import type { PeerId, RegionId } from "../../base/ids.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { firstIndex, isLeader, lastIndex, leader, progress } from "../../raft/query.ts";
import { epochOf, idOf, isInitialized, isStale, peerIdOf } from "../../region/descriptor.ts";
import { resumeApply } from "../../region/drive.ts";
import { localSource } from "../../region/merge-apply.ts";
import { isInMerge, proposeMergeStep } from "../../region/merge-propose.ts";
import {
  areMergeable,
  isMergeFlushed,
  isReservedFor,
  type Merging,
} from "../../region/merge-state.ts";
import { regionId, type Replica, storeOf, withReplica } from "../../region/replica.ts";
import { proposeMemoryLocks } from "../locks/memory.ts";
import { checkStaleReplica } from "./stale.ts";
import type { StoreStats } from "../../protocol/gen/pdpb.ts";
import type { ReplicasTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";

/** A source that is not sealed within this many election timeouts rolls back. */
const PREPARE_TIMEOUTS = 3;
/** A merge begins only if no peer lacks more entries than this (TiKV's `merge-max-log-gap`). */
const MAX_LOG_GAP = 10;

/** For the store's heartbeat: PD must not merge what this store would split again. */
export function splitThresholds({ storeConfig }: ReplicasTurn): Partial<StoreStats> {
  const { bytes, keys } = storeConfig.split;
  return { regionMaxSize: Math.floor(bytes.max), regionMaxKeys: Math.floor(keys.max) };
}

/** PD orders the leader `source` to merge into `wanted`. PD repeats an order that is ignored. */
export function onMergeOrder(turn: ReplicasTurn, source: Replica, wanted: Region): void {
  if (wanted.regionEpoch === undefined) return;
  const target = turn.replicas.get(idOf(wanted));
  if (target === undefined || !hasEpochOf(target, wanted)) return;
  if (!areMergeable(source.region, target.region)) return;
  if ([source, target].some((one) => one.damaged !== undefined || isInMerge(turn, one))) return;
  if (!arePeersCurrent(turn, source)) return;
  const current = proposeMemoryLocks(turn, source);
  if (current !== undefined) proposeMergeStep(turn, current, "prepare", target.region);
}

const hasEpochOf = ({ region }: Replica, other: Region): boolean =>
  !isStale(epochOf(region), other) && !isStale(epochOf(other), region);

/** True if every peer, learners included, has its data and nearly all of the log. */
function arePeersCurrent({ now, regionConfig }: ReplicasTurn, { raft }: Replica): boolean {
  const needed = Math.max(lastIndex(raft) - MAX_LOG_GAP, firstIndex(raft) - 1);
  return progress(raft).every(
    ({ matched, heardMs, dataLostMs }) =>
      matched >= needed &&
      now.monotonicMs - heardMs < regionConfig.raft.electionMs &&
      now.monotonicMs - dataLostMs >= regionConfig.raft.electionMs,
  );
}

/** Takes the next step of the region's merge, if it has one. May remove another replica. */
export function tickMerge(turn: ReplicasTurn, region: RegionId): void {
  const replica = turn.replicas.get(region);
  if (replica?.merge === undefined) return;
  if (replica.merge.phase === "reserved") tickTarget(turn, replica, replica.merge);
  else tickSource(turn, replica, replica.merge);
}

function tickTarget(turn: ReplicasTurn, target: Replica, { other }: Merging): void {
  if (resumeApply(turn, target)) return;
  const source = turn.replicas.get(idOf(other))?.region;
  // Every store had the source when it was prepared. A sealed one keeps its version and its peers.
  const isRolledBack =
    source === undefined ||
    !isInitialized(source) ||
    epochOf(source).version > epochOf(other).version;
  if (isRolledBack) proposeMergeStep(turn, target, "release", other);
  else if (localSource(turn, target)?.merge?.phase === "sealed") {
    proposeMergeStep(turn, target, "commit", other);
  }
}

function tickSource(turn: ReplicasTurn, source: Replica, merge: Merging): void {
  const now = turn.now.monotonicMs;
  const timeoutMs = PREPARE_TIMEOUTS * turn.regionConfig.raft.electionMs;
  if (now - merge.checkedMs >= timeoutMs) {
    // Replicas that missed the commit can still elect a leader, so silence is no criterion here.
    turn.replicas.put(withReplica(source, { merge: { ...merge, checkedMs: now } }));
    checkStaleReplica(turn, source);
    return;
  }
  const target = turn.replicas.get(idOf(merge.other));
  const isReserved = target !== undefined && isReservedFor(target, source.region);
  const isFlushed = isReserved && isMergeFlushed(source) && isMergeFlushed(target);
  if (isReserved && !isFlushed) turn.wantsFreeze = true;
  if (merge.phase === "sealed") return;
  const hasChanged = target === undefined || isStale(epochOf(merge.other), target.region);
  if (isLeader(source.raft) && (hasChanged || now - merge.startedMs >= timeoutMs)) {
    proposeMergeStep(turn, source, "rollback", merge.other);
  } else if (isFlushed) {
    if (source.damaged === undefined && target.damaged === undefined) sendReady(turn, source);
  } else if (target !== undefined && target.merge === undefined) {
    if (hasEpochOf(target, merge.other)) proposeMergeStep(turn, target, "reserve", source.region);
  }
}

function sendReady(turn: ReplicasTurn, source: Replica): void {
  assert(source.merge?.phase === "prepared", "only a prepared source reports that it is ready");
  const { version } = epochOf(source.region);
  const from = peerIdOf(source.peer);
  if (isLeader(source.raft)) return onMergeReady(turn, source, from, version);
  const to = leader(source.raft);
  const store = to === undefined ? undefined : storeOf(source, to);
  if (to === undefined || store === undefined) return;
  const message = { type: "merge_ready", region: regionId(source), from, to, version } as const;
  turn.effects.push({ type: "send", to: store, message });
}

/**
 * The store of peer `from` has flushed the source, prepared at `version`, and its reserved target.
 */
export function onMergeReady(
  turn: ReplicasTurn,
  source: Replica,
  from: PeerId,
  version: number,
): void {
  const { merge, region } = source;
  if (merge?.phase !== "prepared" || version !== epochOf(region).version) return;
  const peers = region.peers.map(peerIdOf);
  const ready = peers.filter((peer) => peer === from || merge.ready.includes(peer));
  const current = withReplica(source, { merge: { ...merge, ready } });
  turn.replicas.put(current);
  if (ready.length === peers.length) proposeMergeStep(turn, current, "seal", merge.other);
}
