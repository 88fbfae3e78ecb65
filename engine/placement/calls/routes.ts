/**
 * The leader that a lookup names. Every route has one: the Python client keeps a route without a
 * leader, and drops that region's keys from its commits. A peer that does not lead redirects it.
 */
import type { Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { Peer } from "../../protocol/gen/metapb.ts";
import { isLearner } from "../catalog/peer.ts";
import { byKey, loadOf, type RegionInfo } from "../catalog/registry.ts";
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

/**
 * The report that the leader lacks for a safe route to `key`: that of a region which is missing
 * after a split, or that of any voter's store. Without the latter, the voter to be named may be
 * stopped although others run. `waiting-lookups.ts` decides who waits for it.
 */
export function missingReport(reports: Reports, key: Key): "region" | "store" | undefined {
  const info = byKey(reports.registry, key);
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
