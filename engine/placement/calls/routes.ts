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
 * Whether `call` is a `GetRegion` that should wait for a report. That is so if the key's region is
 * missing after a split, or if the voter to be named may be on a stopped store although others run.
 * The Python and Rust clients repeat a failed lookup without a pause, and keep a route whose store
 * they cannot connect to.
 */
export function lacksRoute(reports: Reports, call: PlacementCall): boolean {
  if (call.method !== "GetRegion") return false;
  const info = byKey(reports.registry, call.request.regionKey);
  if (info === undefined) return true;
  if (info.leader !== undefined) return false;
  const voters = info.region.peers.filter((peer) => !isLearner(peer));
  return voters.length > 1 && voters.every((peer) => heardAtMs(reports, peer) === NEVER);
}

/** A store may report its regions before its first heartbeat to this leader. */
const heardAtMs = ({ lastContact, registry, sinceMs }: Reports, { storeId }: Peer): number =>
  idMap.get(lastContact, storeId)?.atMs ??
  (loadOf(registry, storeId).leaders > 0 ? sinceMs : NEVER);
