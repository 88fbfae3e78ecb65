/**
 * The order that a heartbeat response carries for a step, and whether a region has carried it out.
 */
import { unreachable } from "../../../base/assert.ts";
import type { Key } from "../../../base/bytes.ts";
import { ConfChangeType } from "../../../protocol/gen/eraftpb.ts";
import type { Peer, Region } from "../../../protocol/gen/metapb.ts";
import {
  type ChangePeer,
  ChangePeerV2,
  CheckPolicy,
  type RegionHeartbeatResponse,
} from "../../../protocol/gen/pdpb.ts";
import { isJoint, isLearner, isVoter } from "../../catalog/peer.ts";
import { versionOf, type RegionInfo } from "../../catalog/registry.ts";

/** What a region is to do. */
export type Order =
  /** One elementary change, of this very peer. */
  | {
      readonly type: "add_learner" | "promote" | "remove" | "transfer_leader";
      readonly peer: Peer;
    }
  /** Several changes at once, through a joint configuration. */
  | { readonly type: "rearrange"; readonly changes: readonly ChangePeer[] }
  /** `version` is that of the region before the split. */
  | { readonly type: "split"; readonly keys: readonly Key[]; readonly version: number }
  | { readonly type: "merge"; readonly target: Region };

export const peerOn = ({ region }: RegionInfo, store: number): Peer | undefined =>
  region.peers.find(({ storeId }) => storeId === store);

/** The fields of a heartbeat's answer that carry `order`, for a region that has reported `info`. */
export function orderFields(order: Order, info: RegionInfo): Partial<RegionHeartbeatResponse> {
  switch (order.type) {
    case "add_learner":
      return { changePeer: changeOf(order.peer, ConfChangeType.AddLearnerNode) };
    case "promote":
      return { changePeer: changeOf(order.peer, ConfChangeType.AddNode) };
    case "remove":
      return { changePeer: changeOf(order.peer, ConfChangeType.RemoveNode) };
    case "rearrange": {
      // The region's leader leaves a joint configuration by itself, and needs no further order.
      if (info.region.peers.some(isJoint)) return {};
      return { changePeerV2: ChangePeerV2.make({ changes: order.changes }) };
    }
    case "transfer_leader":
      return { transferLeader: { peer: order.peer, peers: [] } };
    case "split": {
      const policy = order.keys.length > 0 ? CheckPolicy.USEKEY : CheckPolicy.APPROXIMATE;
      return { splitRegion: { policy, keys: order.keys } };
    }
    case "merge":
      return { merge: { target: order.target } };
    default:
      return unreachable(order);
  }
}

export const changeOf = (peer: Peer, changeType: ConfChangeType): ChangePeer => ({
  peer,
  changeType,
});

export function isDone(order: Order, info: RegionInfo): boolean {
  switch (order.type) {
    case "add_learner":
      return isChanged(info, changeOf(order.peer, ConfChangeType.AddLearnerNode));
    case "promote":
      return isChanged(info, changeOf(order.peer, ConfChangeType.AddNode));
    case "remove":
      return isChanged(info, changeOf(order.peer, ConfChangeType.RemoveNode));
    case "rearrange":
      return order.changes.every((change) => isChanged(info, change));
    case "transfer_leader":
      return info.leader?.id === order.peer.id;
    case "split":
      return versionOf(info.region) > order.version;
    case "merge":
      // A merged source sends no more heartbeats.
      return false;
    default:
      return unreachable(order);
  }
}

function isChanged({ region }: RegionInfo, { peer, changeType }: ChangePeer): boolean {
  const found = region.peers.find(({ id }) => id === peer?.id);
  switch (changeType) {
    case ConfChangeType.AddLearnerNode:
      return found !== undefined && isLearner(found);
    case ConfChangeType.AddNode:
      return found !== undefined && isVoter(found);
    case ConfChangeType.RemoveNode:
      return found === undefined;
    default:
      return false;
  }
}
