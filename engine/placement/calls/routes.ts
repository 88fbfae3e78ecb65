/**
 * The leader that a lookup names. Every route has one: the Python client keeps a route without a
 * leader, and drops that region's keys from its commits. A peer that does not lead redirects it.
 */
import * as idMap from "../../base/id-map.ts";
import type { Peer } from "../../protocol/gen/metapb.ts";
import { isLearner } from "../catalog/peer.ts";
import { loadOf, type RegionInfo } from "../catalog/registry.ts";
import type { Reports } from "../schedule/cluster/health.ts";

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

/** A store may report its regions before its first heartbeat to this leader. */
const heardAtMs = ({ lastContact, registry, sinceMs }: Reports, { storeId }: Peer): number =>
  idMap.get(lastContact, storeId)?.atMs ??
  (loadOf(registry, storeId).leaders > 0 ? sinceMs : NEVER);
