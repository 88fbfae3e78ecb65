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
  regions: readonly Region[];
  /** Each concerns the region that holds its key. */
  operators: readonly { readonly key: Key; readonly untilUs: number; readonly next: Operator }[];
}

const header = pdpb.ResponseHeader.make({ clusterId: 1n });

export function issueTimestamp(pd: Placement, timeUs: number): Timestamp {
  const now = composeTimestamp(EPOCH_MS + Math.floor(timeUs / 1000), 0);
  pd.lastTs = now > pd.lastTs ? now : ((pd.lastTs + 1n) as Timestamp);
  return pd.lastTs;
}

export const regionAt = (pd: Placement, key: Key): Region | undefined =>
  pd.regions.find((region) => containsKey(region, key));

export function answer(pd: Placement, timeUs: number, call: PdCall): PdReply {
  return { method: call.method, response: responseTo(pd, timeUs, call) } as PdReply;
}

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
      return { header, gcState: pdpb.GCState.make() };
    case "GetRegion":
      return { header, region: regionAt(pd, request.regionKey) };
    case "GetRegionByID":
      return { header, region: regions.find(({ id }) => id === request.regionId) };
    case "ScanRegions":
      return { header, regionMetas: regions.filter((region) => overlaps(region, request)) };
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
  (voters: readonly number[], learners: readonly number[], isJoint: boolean): Operator =>
  (pd, { peers }) => {
    const { AddLearnerNode, AddNode, RemoveNode } = ConfChangeType;
    const change = (changeType: ConfChangeType) => (peer: Peer) =>
      pdpb.ChangePeer.make({ changeType, peer });
    const stores = [...voters, ...learners];
    const storeId = stores.find((store) => peers.every((peer) => peer.storeId !== store));
    if (storeId !== undefined)
      return { changePeer: change(AddLearnerNode)(Peer.make({ id: ++pd.lastId, storeId })) };
    const votes = (peer: Peer): boolean => peer.role !== PeerRole.Learner;
    const demoted = peers.filter((peer) => votes(peer) && !voters.includes(peer.storeId));
    const changes = [
      ...peers.filter((peer) => !votes(peer) && voters.includes(peer.storeId)).map(change(AddNode)),
      ...demoted
        .filter((peer) => isJoint || stores.includes(peer.storeId))
        .map(change(AddLearnerNode)),
    ];
    if (isJoint && changes.length > 1) return { changePeerV2: pdpb.ChangePeerV2.make({ changes }) };
    const removed = peers.filter((peer) => !stores.includes(peer.storeId)).map(change(RemoveNode));
    const changePeer = changes[0] ?? removed[0];
    return changePeer && { changePeer };
  };

/** Moves the region to the stores of its neighbour at `border`, and merges it into that. */
export const mergeAt =
  (border: Key): Operator =>
  (pd, region, leader) => {
    if (region.startKey !== border && region.endKey !== border) return undefined;
    const side = region.startKey === border ? "endKey" : "startKey";
    const target = pd.regions.find((other) => other[side] === border);
    if (target === undefined) return undefined;
    const stores = target.peers.map(({ storeId }) => storeId);
    const isAligned =
      region.peers.length === stores.length &&
      region.peers.every((p) => stores.includes(p.storeId));
    return isAligned
      ? { merge: pdpb.Merge.make({ target }) }
      : moveTo(stores, [], true)(pd, region, leader);
  };
