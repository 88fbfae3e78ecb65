/**
 * The leader that a lookup names. Every route has one: the Python and Rust clients drop the keys of
 * a commit whose lookup fails, and report success. A peer that does not lead redirects the client.
 */
import * as idMap from "../../base/id-map.ts";
import type { Peer } from "../../protocol/gen/metapb.ts";
import { isLearner } from "../catalog/peer.ts";
import { byKey, loadOf, type RegionInfo } from "../catalog/registry.ts";
import type { Reports } from "../schedule/cluster/health.ts";
import type { PlacementCall } from "../types.ts";

const NEVER = Number.NEGATIVE_INFINITY;

/** The reported leader, or else the voter whose store was last known to run. */
export function likelyLeader(reports: Reports, { region, leader }: RegionInfo): Peer | undefined {
  if (leader !== undefined) return leader;
  let best: Peer | undefined;
  for (const peer of region.peers) {
    if (isLearner(peer)) continue;
    if (best === undefined || heardAtMs(reports, peer) > heardAtMs(reports, best)) best = peer;
  }
  return best ?? region.peers[0];
}

/**
 * What a `GetRegion` should wait for: the report of a region that is missing after a split, or that
 * of any voter's store, because the one to be named may be stopped although others run. The Python
 * and Rust clients repeat a failed lookup without a pause, and keep a route whose store they cannot
 * connect to.
 */
export function missingReport(
  reports: Reports,
  call: PlacementCall,
): "region" | "store" | undefined {
  if (call.method !== "GetRegion") return undefined;
  const info = byKey(reports.registry, call.request.regionKey);
  if (info === undefined) return "region";
  if (info.leader !== undefined) return undefined;
  const voters = info.region.peers.filter((peer) => !isLearner(peer));
  const isSilent = voters.length > 1 && voters.every((peer) => heardAtMs(reports, peer) === NEVER);
  return isSilent ? "store" : undefined;
}

/** A store may report its regions before its first heartbeat to this leader. */
const heardAtMs = ({ lastContact, registry, sinceMs }: Reports, { storeId }: Peer): number =>
  idMap.get(lastContact, storeId)?.atMs ??
  (loadOf(registry, storeId).leaders > 0 ? sinceMs : NEVER);
