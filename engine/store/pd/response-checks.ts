/** Rejects PD's answers if they have malformed regions, or ids that are in use. */
import type { RegionId } from "../../base/ids.ts";
import { inconsistency } from "../../base/problems.ts";
import type { Peer, Region } from "../../protocol/gen/metapb.ts";
import type { RegionHeartbeatResponse, SplitID } from "../../protocol/gen/pdpb.ts";
import type { PdReply } from "../../protocol/services.ts";
import { isWellFormed } from "../../region/descriptor.ts";
import { noteProblem } from "../../region/turn.ts";
import type { PlacementAnswer } from "../types.ts";
import type { PdTurn } from "./turn.ts";

/** `answer`, or a failure in its place. */
export function checkedAnswer(turn: PdTurn, answer: PlacementAnswer): PlacementAnswer {
  const message = answer.ok ? problemIn(turn, answer.reply) : undefined;
  if (message === undefined) return answer;
  noteProblem(turn, inconsistency("PD", message));
  return { ok: false, reason: "unavailable" };
}

function problemIn(turn: PdTurn, { method, response }: PdReply): string | undefined {
  if (method === "GetRegion" || method === "GetRegionByID") return malformed([response.region]);
  if (method === "ScanRegions") return malformed(response.regionMetas);
  if (method === "StoreHeartbeat") return malformed(response.recovery?.create ?? []);
  if (method === "AskBatchSplit") return reusedId(turn, response.ids);
  if (method !== "RegionHeartbeat") return undefined;
  return malformed([response.merge?.target]) ?? conflictingPeer(turn, response);
}

function malformed(regions: readonly (Region | undefined)[]): string | undefined {
  const found = regions.find((region) => region !== undefined && !isWellFormed(region));
  return found && `its descriptor of region ${found.id} is malformed`;
}

function reusedId({ replicas }: PdTurn, ids: readonly SplitID[]): string | undefined {
  const all = ids.flatMap(({ newRegionId, newPeerIds }) => [newRegionId, ...newPeerIds]);
  if (all.includes(0) || new Set(all).size < all.length)
    return "its ids for a split are not distinct";
  const used = ids
    .map(({ newRegionId }) => newRegionId as RegionId)
    .find(
      (id) => (replicas.get(id) ?? replicas.tombstone(id) ?? replicas.sleeping(id)) !== undefined,
    );
  return (
    used &&
    `it issued region id ${used} again, so it runs on an older copy of its data. The split is refused`
  );
}

/** An order may be outdated: it is compared only with the epoch that it is meant for. */
function conflictingPeer(
  { replicas }: PdTurn,
  { regionId, regionEpoch, changePeer, changePeerV2 }: RegionHeartbeatResponse,
): string | undefined {
  if (changePeer === undefined && changePeerV2 === undefined) return undefined;
  const region = replicas.get(regionId as RegionId)?.region;
  if (region === undefined || region.regionEpoch?.confVer !== regionEpoch?.confVer)
    return undefined;
  const known: Peer[] = [...region.peers];
  for (const { peer } of changePeerV2?.changes ?? [changePeer!]) {
    if (peer === undefined) continue;
    const conflicts = known.some(
      ({ id, storeId }) => (id === peer.id) !== (storeId === peer.storeId),
    );
    if (conflicts || peer.id === 0 || peer.storeId === 0)
      return `peer ${peer.id} on store ${peer.storeId} conflicts with the peers of region ${regionId}`;
    known.push(peer);
  }
  return undefined;
}
