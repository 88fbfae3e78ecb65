/** Store and region heartbeats, and the operator steps in PD's responses. */
import type { PeerId, RegionId } from "../base/ids.ts";
import { ConfChangeType } from "../protocol/gen/eraftpb.ts";
import { type Peer, PeerRole } from "../protocol/gen/metapb.ts";
import {
  type ChangePeer,
  GetRegionByIDRequest,
  type GetRegionResponse,
  PeerStats,
  RegionHeartbeatRequest,
  type RegionHeartbeatResponse,
  StoreHeartbeatRequest,
  StoreStats,
  TimeInterval,
} from "../protocol/gen/pdpb.ts";
import { firstIndex, isLeader, progress, quorumActive, term } from "../raft/query.ts";
import { epochOf, isInitialized, peerById } from "../region/descriptor.ts";
import { canLeave, destroy } from "../region/destroy.ts";
import { drive } from "../region/drive.ts";
import { canOrder, configurationChange, type MemberOrder } from "../region/members.ts";
import { acquaint, type Replica, regionId, withReplica } from "../region/replica.ts";
import { header } from "./header.ts";
import { onSplitOrder, sizeOf } from "./sizes.ts";
import { mayVoidMemoryLocks, proposeMemoryLocks } from "./scheduler/memory.ts";
import { callPd, isPdCallPending } from "./pd-calls.ts";
import type { StoreTurn } from "./turn.ts";
import { onMergeOrder, splitThresholds } from "./merges.ts";
import { isInMerge } from "../region/merge/propose.ts";
import { checkStaleReplica } from "./stale-replicas.ts";
import { allows } from "../base/features.ts";
import { withoutIncoming } from "../region/snapshot/receive.ts";
import { isHibernating, isJustDequeued, raftWithContact, wakeForRequest } from "../region/wake.ts";
import { takeLoadStats } from "./load/flow.ts";
import { evidenceOf } from "./directory-marks.ts";
import { checkStalls } from "./stalls.ts";

/** Sends the heartbeats that are due. */
export function report(turn: StoreTurn): void {
  const { config } = turn.before;
  const now = turn.now.monotonicMs;
  if (now - turn.pd.heartbeatAt >= config.storeHeartbeatMs) {
    turn.pd.heartbeatAt = now;
    reportStore(turn, turn.replicas.all());
  }
  for (const replica of turn.replicas.active()) {
    if (isLeader(replica.raft)) {
      const due = now - replica.reportedAt >= patience(replica, config.regionHeartbeatMs);
      if (due || turn.changedRegions?.has(regionId(replica)) === true) reportRegion(turn, replica);
    } else {
      checkMembership(turn, replica);
    }
  }
}

/** Sends heartbeats for the regions that have changed in this step. */
export function reportChangedRegions(turn: StoreTurn): void {
  if (turn.changedRegions === undefined) return;
  for (const region of turn.changedRegions) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined && isInitialized(replica.region) && isLeader(replica.raft)) {
      reportRegion(turn, replica);
    }
  }
}

/** While the placement driver has operators for it, the store asks for more after this time. */
const POLL_MS = 200;

/** Sends the region heartbeats that the placement driver has asked for, to fetch their orders. */
export function reportRequested(turn: StoreTurn, regions: readonly number[]): void {
  if (regions.length === 0) return;
  for (const region of regions) {
    const replica = turn.replicas.get(region as RegionId);
    if (replica !== undefined && isInitialized(replica.region) && isLeader(replica.raft))
      reportRegion(turn, replica);
  }
  const soon = turn.now.monotonicMs + POLL_MS - turn.before.config.storeHeartbeatMs;
  turn.pd.heartbeatAt = Math.min(turn.pd.heartbeatAt, soon);
}

/** A region with a learner waits for the order to promote it, so it reports more often. */
function patience({ region }: Replica, usualMs: number): number {
  const isGrowing = region.peers.some(({ role }) => role === PeerRole.Learner);
  return isGrowing ? usualMs / 10 : usualMs;
}

function reportStore(turn: StoreTurn, replicas: readonly Replica[]): void {
  const capacity = turn.before.config.capacityBytes;
  const seconds = Math.floor(turn.now.wallMs / 1000);
  callPd(
    turn,
    { type: "store_heartbeat" },
    {
      method: "StoreHeartbeat",
      request: StoreHeartbeatRequest.make({
        header: header(turn),
        evidence: evidenceOf(turn, replicas),
        problems: checkStalls(turn, replicas),
        stats: StoreStats.make({
          storeId: turn.store,
          ...splitThresholds(turn),
          isStopping: turn.pd.drain !== undefined,
          capacity,
          available: Math.min(capacity, turn.disk.freeBytes),
          regionCount: replicas.length,
          sendingSnapCount: replicas.reduce((sum, { outgoing }) => sum + outgoing.length, 0),
          damagedRegionsId: replicas.filter(({ damaged }) => damaged !== undefined).map(regionId),
          receivingSnapCount: replicas.filter(({ incoming }) => incoming !== undefined).length,
          startTime: turn.before.startedSeconds,
          interval: TimeInterval.make({ startTimestamp: seconds, endTimestamp: seconds }),
          ...takeLoadStats(turn),
        }),
      }),
    },
  );
}

export function reportRegion(turn: StoreTurn, replica: Replica): void {
  const region = regionId(replica);
  if (isPdCallPending(turn, { type: "region_heartbeat", region })) return;
  const now = turn.now.monotonicMs;
  const raft = isHibernating(turn, replica) ? raftWithContact(turn, replica) : replica.raft;
  const others = progress(raft);
  const size = sizeOf(turn, replica);
  const known = (peer: PeerId): readonly Peer[] => {
    const found = peerById(replica.region, peer);
    return found === undefined ? [] : [found];
  };
  callPd(
    turn,
    { type: "region_heartbeat", region },
    {
      method: "RegionHeartbeat",
      request: RegionHeartbeatRequest.make({
        header: header(turn),
        region: replica.region,
        leader: replica.peer,
        term: term(replica.raft),
        // PD takes 0 for a size that is not known, and does not merge such a region.
        approximateSize: size === undefined ? 0 : Math.max(size.bytes, 1),
        approximateKeys: size?.keys ?? 0,
        downPeers: others
          .filter(({ heardMs }) => now - heardMs > turn.config.downAfterMs)
          .flatMap(({ peer, heardMs }) =>
            known(peer).map((found) =>
              PeerStats.make({ peer: found, downSeconds: Math.floor((now - heardMs) / 1000) }),
            ),
          ),
        // A peer whose next entry is no longer in the log needs a snapshot first, as does one that
        // has lost its data, the leader included.
        pendingPeers: [
          ...(replica.damaged === undefined ? [] : [replica.peer]),
          ...others
            .filter(
              ({ matched, lackingMs }) =>
                matched + 1 < firstIndex(replica.raft) ||
                now - lackingMs < turn.config.raft.electionMs,
            )
            .flatMap(({ peer }) => known(peer)),
        ],
      }),
    },
  );
  // Without check-quorum a removed leader would never step down.
  if (!quorumActive(raft, now)) askMembership(turn, region);
  turn.replicas.put(withReplica(replica, { reportedAt: now }));
}

/** Executes an operator step if the region's epoch still matches. */
export function onRegionOrders(
  turn: StoreTurn,
  region: RegionId,
  orders: RegionHeartbeatResponse,
): void {
  const found = turn.replicas.get(region);
  if (found === undefined || !isLeader(found.raft)) return;
  const order =
    orders.transferLeader ??
    orders.changePeer ??
    orders.changePeerV2 ??
    orders.merge ??
    orders.splitRegion;
  const replica = order === undefined ? found : wakeForRequest(turn, found);
  const { confVer, version } = epochOf(replica.region);
  const meant = orders.regionEpoch;
  if (meant === undefined || meant.confVer !== confVer || meant.version !== version) return;
  const target = orders.transferLeader?.peer;
  if (target !== undefined) {
    // PD repeats the order.
    if (mayVoidMemoryLocks(turn, replica)) return;
    if (allows(turn.level, "scheduling") && !isReplicating(turn, replica, target)) return;
    const ready = proposeMemoryLocks(turn, replica);
    if (ready !== undefined) {
      drive(turn, ready, { type: "transfer_leader", to: target.id as PeerId });
    }
    return;
  }
  if (orders.merge?.target !== undefined) return onMergeOrder(turn, replica, orders.merge.target);
  if (isInMerge(turn, replica)) return;
  if (orders.splitRegion !== undefined) return onSplitOrder(turn, replica, orders.splitRegion.keys);
  const changes = orders.changePeerV2?.changes ?? toList(orders.changePeer);
  const members = changes.flatMap(memberOrder);
  if (members.length === 0 || !canOrder(replica.region, members)) return;
  const acquainted = acquaint(
    replica,
    members.map(({ peer }) => peer),
  );
  const change = configurationChange(turn, acquainted, members);
  drive(turn, acquainted, { type: "propose_change", change });
}

/** A transfer to a peer that is down or needs a snapshot would only block writes. */
const isReplicating = ({ now }: StoreTurn, { raft }: Replica, target: Peer): boolean =>
  raft.peers.some(
    ({ peer, state, heardMs }) =>
      peer === target.id &&
      state === "replicate" &&
      now.monotonicMs - heardMs < raft.config.electionMs,
  );

const toList = <T>(item: T | undefined): readonly T[] => (item === undefined ? [] : [item]);

function memberOrder({ peer, changeType }: ChangePeer): readonly MemberOrder[] {
  if (peer === undefined) return [];
  switch (changeType) {
    case ConfChangeType.AddNode:
      return [{ change: "add_voter", peer }];
    case ConfChangeType.AddLearnerNode:
      return [{ change: "add_learner", peer }];
    case ConfChangeType.RemoveNode:
      return [{ change: "remove", peer }];
    default:
      return [];
  }
}

/** Asks PD whether a replica without a leader is still a member. It may have missed its removal. */
function checkMembership(turn: StoreTurn, replica: Replica): void {
  const region = regionId(replica);
  const now = turn.now.monotonicMs;
  const enough = 5 * turn.config.raft.electionMs;
  const silent = now - Math.max(replica.raft.heardMs, replica.reportedAt) >= enough;
  // Without an epoch there is nothing that the answer could be compared with.
  if (!silent || epochOf(replica.region).confVer === 0) return;
  // The silence of a queued replica says nothing until it has tried to find a leader.
  if (isJustDequeued(turn, replica)) return;
  turn.replicas.put(withReplica(replica, { reportedAt: now }));
  askMembership(turn, region);
}

function askMembership(turn: StoreTurn, region: RegionId): void {
  callPd(
    turn,
    { type: "check_membership", region },
    {
      method: "GetRegionByID",
      request: GetRegionByIDRequest.make({ header: header(turn), regionId: region }),
    },
  );
}

export function onMembership(
  turn: StoreTurn,
  region: RegionId,
  { region: current }: GetRegionResponse,
): void {
  const replica = turn.replicas.get(region);
  if (replica === undefined) return;
  if (current === undefined) {
    if (!allows(turn.level, "region_merge")) return;
    if (isInitialized(replica.region)) checkStaleReplica(turn, replica);
    else if (isEmptyPlaceholder(replica)) turn.replicas.doze(withoutIncoming(turn, replica));
    return;
  }
  const removed = peerById(current, replica.peer.id as PeerId) === undefined;
  const newer = epochOf(current).confVer > epochOf(replica.region).confVer;
  if (!removed) return;
  if (newer) {
    if (canLeave(turn, replica)) destroy(turn, replica, epochOf(current));
  } else if (isEmptyPlaceholder(replica)) {
    // The entry that added it may have been lost. If not, the next message creates the replica
    // again, with its vote.
    turn.replicas.doze(withoutIncoming(turn, replica));
  }
}

/** True for an uninitialized replica without a log or pending writes. */
const isEmptyPlaceholder = ({ region, raft }: Replica): boolean =>
  !isInitialized(region) && raft.log.last === 0 && raft.writes.length === 0;
