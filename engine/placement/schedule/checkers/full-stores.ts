/** Finds the pending peers that cannot catch up, because a full store takes no snapshot. */
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { isLearner, isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import type { CheckerContext } from "./state.ts";
import { fitRegion, type RegionFit, rivalsOf, ruleFitOn } from "../cluster/fit.ts";
import { isDown, isPending } from "../cluster/health.ts";
import { rulesAt, viewOf } from "../cluster/view.ts";
import { isFull, selectStore } from "../filters/filters.ts";
import { checkerScore } from "../filters/scores.ts";

export function isBlocked(context: CheckerContext, info: RegionInfo, peer: Peer): boolean {
  if (!isPending(info, peer) || peer.id === info.leader?.id) return false;
  const store = viewOf(context).stores.get(peer.storeId);
  return store !== undefined && isFull(context, store);
}

/** Among equal peers a fit keeps the first. The surplus is then down, or on the fullest store. */
function inOrderToKeep(context: CheckerContext, info: RegionInfo): readonly Peer[] {
  const view = viewOf(context);
  const { peers, startKey } = info.region;
  const voting = rulesAt(view, startKey).filter(({ role }) => role !== "learner");
  if (peers.filter(isVoter).length <= voting.reduce((sum, { count }) => sum + count, 0))
    return peers;
  const score = ({ storeId }: Peer): number =>
    view.stores.has(storeId) ? checkerScore(context, view.stores.get(storeId)!) : 0;
  return peers.toSorted(
    (a, b) =>
      Number(isDown(info, a)) - Number(isDown(info, b)) || score(a) - score(b) || b.id - a.id,
  );
}

/**
 * Makes orphans of blocked voters if stores with space have their places, or can take them. Like
 * the voters of a store that is being removed, they then leave after their replacements have
 * joined.
 */
export function fitWithoutBlockedVoters(context: CheckerContext, info: RegionInfo): RegionFit {
  const view = viewOf(context);
  const region = { ...info.region, peers: inOrderToKeep(context, info) };
  const blocked = region.peers.filter((peer) => isVoter(peer) && isBlocked(context, info, peer));
  const whole = fitRegion(view, { ...info, region });
  if (blocked.length === 0) return whole;
  const others = region.peers.filter((peer) => !blocked.includes(peer));
  const { rules, orphans } = fitRegion(view, { ...info, region: { ...region, peers: others } });
  const canReplace = rules.every(({ rule, peers }, index) => {
    if (rule.role === "learner" || peers.length >= whole.rules[index]!.peers.length) return true;
    // A replacement that has begun is finished, even if there is no store for the next one.
    if (peers.some((peer) => isLearner(peer) && !isBlocked(context, info, peer))) return true;
    const target = selectStore(context, info, rule, peers, rivalsOf(rules, rule));
    return target !== undefined && !isFull(context, target);
  });
  return canReplace ? { rules, orphans: [...orphans, ...blocked] } : whole;
}

/**
 * A blocked learner stays only while a rule needs it and no store with space can take its place.
 */
export function blockedLearnerToRemove(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
): Peer | undefined {
  return info.region.peers.find((peer) => {
    if (!isLearner(peer) || !isBlocked(context, info, peer)) return false;
    const place = ruleFitOn(fit, peer.storeId);
    if (place === undefined) return true;
    const isOther = (other: Peer): boolean => other !== peer;
    const rivals = rivalsOf(fit.rules, place.rule).filter(isOther);
    const target = selectStore(context, info, place.rule, place.peers.filter(isOther), rivals);
    return target !== undefined && !isFull(context, target);
  });
}
