/** Describes a store's replicas for the planner of unsafe recovery. */
import type { PeerId } from "../../base/ids.ts";
import { keyRangeOf } from "../../base/range-set.ts";
import { hullOf } from "../../base/range.ts";
import { type ReplicaReport, ReplicaStatus } from "../../protocol/gen/recoverypb.ts";
import { inForce } from "../../raft/configuration.ts";
import { quorumValue } from "../../raft/quorum.ts";
import { epochOf, isInitialized } from "../../region/descriptor.ts";
import { isDetached } from "../../region/detached.ts";
import { type Replica, storeOf } from "../../region/replica.ts";
import { isHibernating, raftWithContact } from "../../region/wake.ts";
import { absorbedSource } from "./detach.ts";
import type { RecoveryTurn } from "./turn.ts";
import { dividedReport } from "./damaged-sources.ts";

export const reportReplicas = (
  turn: RecoveryTurn,
  survivors: readonly number[],
): readonly ReplicaReport[] =>
  turn.replicas
    .all()
    .filter(({ region }) => isInitialized(region))
    .flatMap((replica) => dividedReport(reportOf(turn, replica, survivors), replica));

function reportOf(
  turn: RecoveryTurn,
  replica: Replica,
  survivors: readonly number[],
): ReplicaReport {
  const { region, merge, raft } = replica;
  // The target of a merge stands for both ranges while it may take the source's, or has taken it.
  const reserved = merge?.phase === "reserved" ? merge.other : undefined;
  const source = isDetached(replica) ? absorbedSource(turn, replica)?.region : reserved;
  const { version } = epochOf(region);
  return {
    region: region.id,
    ...hullOf([region, source ?? region].map(keyRangeOf)),
    version: source === undefined ? version : Math.max(version, epochOf(source).version) + 1,
    lastTerm: raft.log.lastTerm,
    lastIndex: raft.log.last,
    status: statusOf(turn, replica, survivors),
    damaged: replica.damaged !== undefined,
  };
}

function statusOf(
  turn: RecoveryTurn,
  replica: Replica,
  survivors: readonly number[],
): ReplicaStatus {
  if (isDetached(replica)) return ReplicaStatus.DETACHED;
  const raft = isHibernating(turn, replica) ? raftWithContact(turn, replica) : replica.raft;
  const { index, configuration } = inForce(raft.history);
  const survives = (peer: PeerId): boolean => survivors.includes(storeOf(replica, peer) ?? 0);
  const isQuorum = (counts: (peer: PeerId) => boolean): boolean =>
    quorumValue(configuration, (peer) => Number(survives(peer) && counts(peer))) >= 1;
  if (!isQuorum(() => true)) return ReplicaStatus.NO_QUORUM;
  const responds = (id: PeerId): boolean =>
    id === raft.config.id ||
    raft.peers.some(
      ({ peer, heardMs }) => peer === id && turn.now.monotonicMs - heardMs < raft.config.electionMs,
    );
  // A quarantined leader that finds no successor is recovered.
  if (replica.damaged !== undefined) return ReplicaStatus.VIABLE;

  const leads = raft.role === "leader" && replica.applied >= Math.max(raft.termStart, index);
  return leads && replica.merge === undefined && isQuorum(responds)
    ? ReplicaStatus.SERVING
    : ReplicaStatus.VIABLE;
}
