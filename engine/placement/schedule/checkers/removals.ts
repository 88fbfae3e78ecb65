/** Chooses the peer that a region with too many of them loses next. */
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { isBlocked } from "./full-stores.ts";
import type { CheckerContext } from "./state.ts";
import { minBy } from "../choice.ts";
import type { RegionFit } from "../cluster/fit.ts";
import { isDown, isPending, isLive, stays } from "../cluster/health.ts";
import { surplusOf } from "../cluster/nodes.ts";
import { isolationOf } from "../cluster/store-pool.ts";
import { viewOf } from "../cluster/view.ts";
import { checkerScore } from "../filters/scores.ts";
import type { OperatorStep } from "../operators/operator.ts";

/** Whether the voters have a live majority without `removed`. */
export function keepsQuorum(info: RegionInfo, removed: Peer): boolean {
  const remaining = info.region.peers.filter((peer) => isVoter(peer) && peer.id !== removed.id);
  return remaining.filter((peer) => isLive(info, peer)).length * 2 > remaining.length;
}

/** Whether the store of `peer` suits the region's only rule, even if that has enough peers. */
export const mayStay = (
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
  peer: Peer,
): boolean =>
  fit.rules[0]!.pool.locations.has(peer.storeId) &&
  stays(viewOf(context).stores.get(peer.storeId)?.health) &&
  !(fit.orphans.includes(peer) && isBlocked(context, info, peer));

/**
 * The next step for a region whose only rule has too many voters. Those that cannot stay leave
 * first, the leader last among them and after a transfer. Otherwise the choice falls on a follower
 * that is down, then pending, then least isolated, then on the fullest store.
 */
export function surplusVoterStep(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
): OperatorStep | undefined {
  const { stores, nodes } = viewOf(context);
  const { pool } = fit.rules[0]!;
  const leader = info.region.peers.filter(({ id }) => id === info.leader?.id);
  const followers = info.region.peers.filter((peer) => !leader.includes(peer));
  const usable = [...leader, ...followers].filter((peer) => mayStay(context, info, fit, peer));
  const secondOnNode = surplusOf(nodes, usable);
  const staying = usable.filter((peer) => !secondOnNode.includes(peer));
  const mustLeave = (peer: Peer): boolean => !staying.includes(peer);
  const score = ({ storeId }: Peer): number =>
    stores.has(storeId) ? checkerScore(context, stores.get(storeId)!) : 0;
  if (leader.some(mustLeave) && !followers.some(mustLeave)) {
    // Any store that is up will do, so that evictions cannot block the removal of a store.
    const able = followers.filter(
      (peer) => isLive(info, peer) && stores.get(peer.storeId)?.health === "up",
    );
    const successor = minBy(able, score);
    return successor && { type: "transfer_leader", store: successor.storeId };
  }
  const urgency = (peer: Peer): number =>
    mustLeave(peer) ? 3 : isDown(info, peer) ? 2 : isPending(info, peer) ? 1 : 0;
  const ranked = followers.toSorted(
    (a, b) =>
      urgency(b) - urgency(a) ||
      isolationOf(pool, a.storeId, staying) - isolationOf(pool, b.storeId, staying) ||
      score(b) - score(a) ||
      a.id - b.id,
  );
  // If several voters must leave, a live one may be needed until a silent one has left.
  const removed = ranked.find((peer, i) => (i === 0 || mustLeave(peer)) && keepsQuorum(info, peer));
  return removed && { type: "remove", store: removed.storeId };
}
