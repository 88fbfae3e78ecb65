/** Sends store and region heartbeats. */
import type { Processor, StoreConfig } from "../types.ts";
import type { PeerId, RegionId } from "../../base/ids.ts";
import { type Peer, PeerRole } from "../../protocol/gen/metapb.ts";
import {
  LoadReport,
  PeerStats,
  RegionHeartbeatRequest,
  StoreHeartbeatRequest,
  StoreStats,
  TimeInterval,
} from "../../protocol/gen/pdpb.ts";
import { inForce, isVoter } from "../../raft/configuration.ts";
import { firstIndex, isLeader, progress, quorumActive, term } from "../../raft/query.ts";
import { isInitialized, peerById } from "../../region/descriptor.ts";
import {
  type OutgoingSnapshot,
  type Replica,
  regionId,
  withReplica,
} from "../../region/replica.ts";
import { diskUsage } from "../disk/usage.ts";
import { header } from "../pd/header.ts";
import { sizeOf, unsplittableRegions } from "../split/checker.ts";
import { callPd, isPdCallPending } from "../pd/calls.ts";
import { splitThresholds } from "../replicas/merges.ts";
import { isHibernating, raftWithContact } from "../../region/wake.ts";
import { takeLoadStats } from "../load/flow.ts";
import { hotspots } from "../load/hotspots.ts";
import { evidenceOf } from "../pd/directory-marks.ts";
import { checkStalls } from "./stalls.ts";
import { changedRegions } from "../../region/events.ts";
import type { HeartbeatsTurn } from "./turn.ts";
import { takeDueHeartbeat, heartbeatWithin } from "../pd/heartbeat-timer.ts";
import { askMembership } from "../pd/membership.ts";
import { checkMembership } from "../replicas/membership.ts";
import { assert } from "../../base/assert.ts";
import { withoutGaps } from "../../region/feed-gaps.ts";
import { replicasToRepair } from "../disk/latent-damage.ts";

export const heartbeatDueAt = ({ pd }: Pick<HeartbeatsTurn, "pd">, config: StoreConfig): number =>
  pd.heartbeatAt + config.storeHeartbeatMs;

/** Sends the heartbeats that are due. `isBusy` tells PD that the store is overloaded. */
export function report(turn: HeartbeatsTurn, isBusy: boolean, processor: Processor): void {
  const { storeConfig: config } = turn;
  const now = turn.now.monotonicMs;
  if (takeDueHeartbeat(turn)) reportStore(turn, isBusy, processor);
  const changed = changedRegions(turn.events);
  for (const replica of turn.replicas.active()) {
    if (isLeader(replica.raft)) {
      const due =
        now - replica.reportedAt >= heartbeatIntervalMs(replica, config.regionHeartbeatMs) ||
        hasCaughtUp(turn, replica);
      if (due || changed?.has(regionId(replica)) === true) reportRegion(turn, replica);
    } else {
      checkMembership(turn, replica);
    }
  }
}

/** Sends heartbeats for the regions that have changed in this step. */
export function reportChangedRegions(turn: HeartbeatsTurn, changed: Iterable<RegionId>): void {
  for (const region of changed) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined && isInitialized(replica.region) && isLeader(replica.raft)) {
      reportRegion(turn, replica);
    }
  }
}

/** While the placement driver has operators for it, the store asks for more after this time. */
const POLL_MS = 200;

/** Sends the region heartbeats that the placement driver has asked for, to fetch their orders. */
export function reportRequested(turn: HeartbeatsTurn, regions: readonly number[]): void {
  if (regions.length === 0) return;
  for (const region of regions) {
    const replica = turn.replicas.get(region as RegionId);
    if (replica !== undefined && isInitialized(replica.region) && isLeader(replica.raft))
      reportRegion(turn, replica);
  }
  heartbeatWithin(turn, POLL_MS);
}

/** A snapshot that has advanced for so long is not about to end. */
const LONG_SNAPSHOT_MS = 3000;

const isLong = ({ sending }: OutgoingSnapshot): boolean =>
  sending !== undefined && sending.cutAt - sending.begunAt > LONG_SNAPSHOT_MS;

/**
 * A region with a learner waits for the order to promote it, so it reports more often. That order
 * does not come during a snapshot, whose end is reported at once (`hasCaughtUp`).
 */
function heartbeatIntervalMs({ region, outgoing }: Replica, usualMs: number): number {
  const isGrowing = region.peers.some(({ role }) => role === PeerRole.Learner);
  return isGrowing && !outgoing.some(isLong) ? usualMs / 10 : usualMs;
}

function reportStore(turn: HeartbeatsTurn, isBusy: boolean, processor: Processor): void {
  const replicas = turn.replicas.unsettled();
  const seconds = Math.floor(turn.now.wallMs / 1000);
  callPd(
    turn,
    { type: "store_heartbeat" },
    {
      method: "StoreHeartbeat",
      request: StoreHeartbeatRequest.make({
        header: header(turn),
        evidence: evidenceOf(turn),
        problems: checkStalls(turn, replicas),
        stats: StoreStats.make({
          storeId: turn.store,
          ...splitThresholds(turn),
          isBusy,
          isStopping: turn.pd.stoppingSince !== undefined,
          ...diskUsage(turn.storeConfig, turn.storage, turn.tables.disk, turn.disk.freeBytes),
          regionCount: turn.replicas.count(),
          sendingSnapCount: replicas.reduce((sum, { outgoing }) => sum + outgoing.length, 0),
          damagedRegionsId: [
            ...replicas.filter(({ damaged }) => damaged !== undefined),
            ...replicasToRepair(turn),
          ].map(regionId),
          receivingSnapCount: replicas.filter(({ incoming }) => incoming !== undefined).length,
          startTime: turn.pd.startedSeconds,
          interval: TimeInterval.make({ startTimestamp: seconds, endTimestamp: seconds }),
          ...takeLoadStats(turn, processor),
        }),
        load: loadReportOf(turn),
      }),
    },
  );
}

/** The driver adds the figures of admission control, which runs before the state machine. */
const loadReportOf = (turn: HeartbeatsTurn): LoadReport =>
  LoadReport.make({
    hotspots: hotspots(turn).map((spot) => ({
      regionId: spot.regionId,
      key: spot.key,
      isSequence: spot.kind === "ascending",
      isRawPrefix: spot.kind === "raw_prefix",
    })),
    unsplittableRegions: unsplittableRegions(turn),
    needsCores: turn.load.window.needsCores,
  });

export function reportRegion(turn: HeartbeatsTurn, replica: Replica): void {
  assert(isLeader(replica.raft), "only a leader sends a region heartbeat");
  const region = regionId(replica);
  if (isPdCallPending(turn, { type: "region_heartbeat", region })) return;
  const now = turn.now.monotonicMs;
  const raft = isHibernating(turn, replica) ? raftWithContact(turn, replica) : replica.raft;
  const others = progress(raft);
  const size = sizeOf(turn, replica);
  const pendingPeers = pendingPeersOf(turn, replica);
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
        region: withoutGaps(replica.region),
        leader: replica.peer,
        term: term(replica.raft),
        // PD takes 0 for a size that is not known, and does not merge such a region.
        approximateSize: size === undefined ? 0 : Math.max(size.bytes, 1),
        approximateKeys: size?.keys ?? 0,
        downPeers: others
          .filter(({ heardMs }) => now - heardMs > turn.regionConfig.downAfterMs)
          .flatMap(({ peer, heardMs }) =>
            known(peer).map((found) =>
              PeerStats.make({ peer: found, downSeconds: Math.floor((now - heardMs) / 1000) }),
            ),
          ),
        pendingPeers,
        slowSnapshotMs: slowSnapshotMs(turn, replica),
      }),
    },
  );
  // Without check-quorum a removed leader would never step down.
  if (!quorumActive(raft, now)) askMembership(turn, region);
  turn.replicas.put(
    withReplica(replica, { reportedAt: now, reportedPending: pendingPeers.length }),
  );
}

/** A transfer that is older than `snapshotGiveUpMs` makes progress, or it would have ended. */
function slowSnapshotMs({ now, regionConfig }: HeartbeatsTurn, { outgoing }: Replica): number {
  const begunAt = Math.min(...outgoing.map(({ sending }) => sending?.begunAt ?? Infinity));
  const ms = Math.floor(now.monotonicMs - begunAt);
  return ms > regionConfig.snapshotGiveUpMs ? ms : 0;
}

/**
 * A peer whose next entry is no longer in the log needs a snapshot first, as does one that has lost
 * its data, the leader included. With fewer than three voters, a learner is also pending until it
 * has the present configuration. That shows that it runs, and its promotion could make the quorum
 * depend on it.
 */
function pendingPeersOf({ now, regionConfig }: HeartbeatsTurn, replica: Replica): readonly Peer[] {
  const { index, configuration } = inForce(replica.raft.history);
  const { voters } = configuration;
  const behind = progress(replica.raft).filter(
    ({ peer, matched, dataLostMs, pendingSnapshot }) =>
      (voters.length < 3 && matched < index && !isVoter(configuration, peer)) ||
      pendingSnapshot !== undefined ||
      matched + 1 < firstIndex(replica.raft) ||
      now.monotonicMs - dataLostMs < regionConfig.raft.electionMs,
  );
  return [
    ...(replica.damaged === undefined ? [] : [replica.peer]),
    ...behind.flatMap(({ peer }) => peerById(replica.region, peer) ?? []),
  ];
}

/**
 * The first report of a new leader names all followers as pending, because none has answered yet.
 * PD and BR wait for a report without them.
 */
const hasCaughtUp = (turn: HeartbeatsTurn, replica: Replica): boolean =>
  replica.reportedPending > 0 && pendingPeersOf(turn, replica).length < replica.reportedPending;
