/**
 * Chooses the voters that join or leave a region together. Each choice is one joint change, so the
 * region never has an extra voter beside the one that it replaces, nor an even number of voters on
 * its way between two odd ones. Either could give one location half of the votes.
 */
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { minBy } from "../choice.ts";
import type { RegionFit, RuleFit } from "../cluster/fit.ts";
import { isDown, isLive } from "../cluster/health.ts";
import { shareNode, sharesNodeWith } from "../cluster/nodes.ts";
import { isolationOf, keepsIsolation, storeDistance } from "../cluster/store-pool.ts";
import type { ClusterView } from "../cluster/view.ts";

export const votingRules = ({ rules }: RegionFit): readonly RuleFit[] =>
  rules.filter(({ rule }) => rule.role !== "learner");

/** Negative if the region has fewer voters than its rules ask for. */
export const surplusVoters = ({ region }: RegionInfo, fit: RegionFit): number =>
  votingRules(fit).reduce(
    (left, { rule }) => left - rule.count,
    region.peers.filter(isVoter).length,
  );

/** The voters that no voting rule has a place for. Those that are down or pending come first. */
function unplacedVoters(info: RegionInfo, fit: RegionFit): readonly Peer[] {
  const placed = votingRules(fit).flatMap(({ peers }) => peers);
  const health = (peer: Peer): number => Number(isLive(info, peer)) - Number(isDown(info, peer));
  return info.region.peers
    .filter((peer) => isVoter(peer) && !placed.includes(peer))
    .sort((a, b) => health(a) - health(b));
}

/** The voter that gives its vote to the peer of a rule on `store`: the nearest without a place. */
export function replacedVoter(
  view: ClusterView,
  info: RegionInfo,
  fit: RegionFit,
  { rule, pool }: RuleFit,
  store: number,
  isPreferred: (voter: Peer) => boolean,
): Peer | undefined {
  const hasEnough = surplusVoters(info, fit) >= 0;
  const unplaced = unplacedVoters(info, fit).filter(
    ({ storeId }) =>
      hasEnough || pool.locations.has(storeId) || shareNode(view.nodes, storeId, store),
  );
  const candidates = unplaced.some(isPreferred) ? unplaced.filter(isPreferred) : unplaced;
  const isFollower = (peer: Peer): boolean => isVoter(peer) && peer.id !== info.leader?.id;
  const canHandOver = info.region.peers.filter(isFollower).some(({ storeId }) => {
    const health = view.stores.get(storeId)?.health;
    return health === "up" || health === "offline";
  });
  const followers = candidates.filter(isFollower);
  return minBy(
    canHandOver || followers.length === 0 ? candidates : followers,
    ({ storeId }) =>
      2 * storeDistance(view, [rule], storeId, store) + Number(!pool.locations.has(storeId)),
  );
}

/**
 * A follower that is less isolated than this orphaned learner would be in its place. One that is
 * down or pending comes first.
 */
export function replacedForIsolation(
  view: ClusterView,
  info: RegionInfo,
  fit: RegionFit,
  learner: Peer,
): Peer | undefined {
  const to = learner.storeId;
  if (isVoter(learner) || isDown(info, learner) || view.stores.get(to)?.health !== "up")
    return undefined;
  if (sharesNodeWith(view.nodes, to, info.region.peers)) return undefined;
  const followers = votingRules(fit).flatMap(({ rule, pool, peers }) =>
    peers.filter(({ id, storeId: from }) => {
      const others = peers.filter((peer) => peer.id !== id);
      return (
        id !== info.leader?.id &&
        keepsIsolation(pool, rule, from, to, others) &&
        isolationOf(pool, to, others) > isolationOf(pool, from, others)
      );
    }),
  );
  return followers.find((peer) => !isLive(info, peer)) ?? followers[0];
}

/** The voters that can give up their votes now. A live one waits until all that stay are live. */
export function spareVoters(info: RegionInfo, fit: RegionFit): readonly Peer[] {
  const isComplete = votingRules(fit).every(
    ({ rule, peers }) =>
      peers.filter((peer) => isVoter(peer) && isLive(info, peer)).length === rule.count,
  );
  const spare = unplacedVoters(info, fit)
    .filter((peer) => isComplete || !isLive(info, peer))
    .slice(0, Math.max(0, surplusVoters(info, fit)));
  // A joint change needs a quorum of the present voters, and a single change only of the others.
  if (hasQuorumWithout(info, undefined)) return spare;
  return spare.slice(0, 1).filter((peer) => hasQuorumWithout(info, peer));
}

function hasQuorumWithout(info: RegionInfo, removed: Peer | undefined): boolean {
  const voters = info.region.peers.filter((peer) => isVoter(peer) && peer !== removed);
  return voters.filter((peer) => isLive(info, peer)).length * 2 > voters.length;
}
