/** A stand-in for PD: ids, timestamps, the reported regions, and the operators that a step adds. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { FeatureLevel } from "../../../engine/base/features.ts";
import { composeTimestamp, type Timestamp } from "../../../engine/base/timestamp.ts";
import { ConfChangeType } from "../../../engine/protocol/gen/eraftpb.ts";
import { Peer, PeerRole, type Region } from "../../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { containsKey, epochOf, isStale, overlaps } from "../../../engine/region/descriptor.ts";
import { EPOCH_MS } from "../../clock/clock.ts";

type Order = Partial<pdpb.RegionHeartbeatResponse>;

/** The next order for a region; undefined when the operator has finished. */
export type Operator = (pd: Placement, region: Region, leader: Peer) => Order | undefined;

/** Mutable. */
export interface Placement {
  level: FeatureLevel;
  lastId: number;
  lastTs: Timestamp;
  gcState?: pdpb.GCState;
  regions: readonly Region[];
  /** Each concerns the region that holds its key. */
  operators: readonly { readonly key: Key; readonly untilUs: number; readonly next: Operator }[];
}

export const header: pdpb.ResponseHeader = pdpb.ResponseHeader.make({ clusterId: 1n });

export function issueTimestamp(pd: Placement, timeUs: number): Timestamp {
  const now = composeTimestamp(EPOCH_MS + Math.floor(timeUs / 1000), 0);
  pd.lastTs = now > pd.lastTs ? now : ((pd.lastTs + 1n) as Timestamp);
  return pd.lastTs;
}

export const regionAt = (pd: Placement, key: Key): Region | undefined =>
  pd.regions.find((region) => containsKey(region, key));

export const answer = (pd: Placement, timeUs: number, call: PdCall): PdReply =>
  ({ method: call.method, response: responseTo(pd, timeUs, call) }) as PdReply;

function responseTo(pd: Placement, timeUs: number, { method, request }: PdCall): object {
  const { level: featureLevel, regions } = pd;
  switch (method) {
    case "AllocID":
      return { header, id: (pd.lastId += request.count) };
    case "IsBootstrapped":
      return { header, featureLevel, bootstrapped: regions.length > 0 };
    case "Bootstrap":
      pd.regions = [request.region!];
      return { header };
    case "Tso": {
      const ts = issueTimestamp(pd, timeUs);
      const timestamp = { physical: Number(ts >> 18n), logical: Number(ts & 0x3ffffn) };
      return { header, count: 1, timestamp };
    }
    case "GetGCState":
      return { header, gcState: pd.gcState ?? pdpb.GCState.make() };
    case "GetRegion":
      return { header, region: regionAt(pd, request.regionKey) };
    case "GetRegionByID":
      return { header, region: regions.find(({ id }) => id === request.regionId) };
    case "ScanRegions":
      return {
        header,
        leaders: [],
        regionMetas: regions.filter((region) => overlaps(region, request)),
      };
    case "AskBatchSplit": {
      const newPeerIds = request.region!.peers.map(() => ++pd.lastId);
      return { header, ids: [{ newRegionId: ++pd.lastId, newPeerIds }] };
    }
    case "StoreHeartbeat": {
      pd.operators = pd.operators.filter(({ untilUs }) => untilUs > timeUs);
      const reportRegions = pd.operators.flatMap(({ key }) => regionAt(pd, key)?.id ?? []);
      return pdpb.StoreHeartbeatResponse.make({ header, featureLevel, reportRegions });
    }
    case "RegionHeartbeat": {
      const order = onHeartbeat(pd, request.region!, request.leader!);
      const { id: regionId, regionEpoch } = request.region!;
      return pdpb.RegionHeartbeatResponse.make({ header, regionId, regionEpoch, ...order });
    }
    default:
      return { header, featureLevel };
  }
}

function onHeartbeat(pd: Placement, region: Region, leader: Peer): Order | undefined {
  const epoch = epochOf(region);
  const others = pd.regions.filter((known) => known.id !== region.id && !overlaps(known, region));
  const isNewer = (known: Region): boolean =>
    known.id === region.id ? isStale(epoch, known) : epochOf(known).version > epoch.version;
  if (pd.regions.some((known) => !others.includes(known) && isNewer(known))) return undefined;
  pd.regions = [...others, region].sort((a, b) => (a.startKey < b.startKey ? -1 : 1));
  for (const operator of pd.operators.filter(({ key }) => containsKey(region, key))) {
    const order = operator.next(pd, region, leader);
    if (order !== undefined) return order;
    pd.operators = pd.operators.filter((other) => other !== operator);
  }
  return undefined;
}

export const transferTo =
  (store: number): Operator =>
  (_, { peers }, leader) => {
    const peer = peers.find(({ storeId }) => storeId === store);
    if (peer === undefined || peer.id === leader.id) return undefined;
    return { transferLeader: pdpb.TransferLeader.make({ peer }) };
  };

export const splitAt =
  (key: Key): Operator =>
  (_, { startKey }) =>
    startKey === key ? undefined : { splitRegion: pdpb.SplitRegion.make({ keys: [key] }) };

/** Adds learners, changes roles and removes peers, in this order, until the stores are these. */
export const moveTo =
  (stores: readonly number[], learners: readonly number[], isJoint: boolean): Operator =>
  (pd, { peers }) => {
    const { AddLearnerNode, AddNode, RemoveNode } = ConfChangeType;
    const storeId = stores.find((store) => peers.every((peer) => peer.storeId !== store));
    const added = storeId && Peer.make({ id: ++pd.lastId, storeId });
    if (added) return { changePeer: { changeType: AddLearnerNode, peer: added } };
    const stays = (peer: Peer): boolean => stores.includes(peer.storeId);
    const willVote = (peer: Peer): boolean => stays(peer) && !learners.includes(peer.storeId);
    const changes = peers
      .filter((peer) => willVote(peer) === isLearner(peer) && (isJoint || stays(peer)))
      .map((peer) => ({ changeType: isLearner(peer) ? AddNode : AddLearnerNode, peer }))
      .sort((a, b) => a.changeType - b.changeType);
    if (isJoint && changes.length > 1) return { changePeerV2: { changes } };
    const peer = peers.find((one) => !stays(one));
    const changePeer = changes[0] ?? (peer && { changeType: RemoveNode, peer });
    return changePeer && { changePeer };
  };

const isLearner = ({ role }: Peer): boolean => role === PeerRole.Learner;

/** Moves the region to the stores of its neighbour at `border`, and merges it into that. */
export const mergeAt =
  (border: Key): Operator =>
  (pd, region, leader) => {
    const side = region.startKey === border ? "endKey" : region.endKey === border && "startKey";
    const target = side && pd.regions.find((other) => other[side] === border);
    if (!target) return undefined;
    const storesOf = (peers: readonly Peer[]): number[] => peers.map(({ storeId }) => storeId);
    const align = moveTo(storesOf(target.peers), storesOf(target.peers.filter(isLearner)), true);
    return align(pd, region, leader) ?? { merge: { target } };
  };
