/** Executes the operator steps in PD's responses to region heartbeats. */
import type { PeerId, RegionId } from "../../base/ids.ts";
import { ConfChangeType } from "../../protocol/gen/eraftpb.ts";
import type { Peer } from "../../protocol/gen/metapb.ts";
import type { ChangePeer, RegionHeartbeatResponse } from "../../protocol/gen/pdpb.ts";
import { isLeader } from "../../raft/query.ts";
import { epochOf } from "../../region/descriptor.ts";
import { drive } from "../../region/drive.ts";
import { canOrder, configurationChange, type MemberOrder } from "../../region/members.ts";
import { rememberPeers, type Replica } from "../../region/replica.ts";
import { onSplitOrder } from "../split/requests.ts";
import { mayVoidMemoryLocks, proposeMemoryLocks } from "../locks/memory.ts";
import { onMergeOrder } from "../replicas/merges.ts";
import { isInMerge } from "../../region/merge-propose.ts";
import { wakeForRequest } from "../../region/wake.ts";
import type { HeartbeatsTurn } from "./turn.ts";

/** Executes an operator step if the region's epoch still matches. */
export function onRegionOrders(
  turn: HeartbeatsTurn,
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
    if (!isReplicating(turn, replica, target)) return;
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
  const withPeers = rememberPeers(
    replica,
    members.map(({ peer }) => peer),
  );
  const change = configurationChange(turn, withPeers, members);
  drive(turn, withPeers, { type: "propose_change", change });
}

/** A transfer to a peer that is down or needs a snapshot would only block writes. */
const isReplicating = ({ now }: HeartbeatsTurn, { raft }: Replica, target: Peer): boolean =>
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
