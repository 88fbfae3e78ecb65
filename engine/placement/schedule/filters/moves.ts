/** Which leader transfers and peer moves the placement rules allow, and the steps for them. */
import { isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { minBy } from "../choice.ts";
import {
  fitRegion,
  isSatisfiedOnAllNodes,
  type RegionFit,
  rivalsOf,
  ruleFitOn,
} from "../cluster/fit.ts";
import { isDown, isLive, isPending } from "../cluster/health.ts";
import { sharesNodeWith, storeWithIndexOf } from "../cluster/nodes.ts";
import { keepsIsolation, poolOf } from "../cluster/store-pool.ts";
import { rulesAt, type StoreInfo, viewOf } from "../cluster/view.ts";
import {
  acceptsLeaders,
  acceptsPeers,
  isBusy,
  isDenied,
  isHealthy,
  type FilterContext,
} from "./filters.ts";
import { leaderScore } from "./scores.ts";
import { runningOperator } from "../operators/controller.ts";
import {
  type Arrangement,
  arrangementOf,
  type OperatorStep,
  stepsTo,
  withPeerMoved,
} from "../operators/operator.ts";

/**
 * The stores that may lead the region, the present one included: those of a leader rule if one of
 * them can, and else those of voter rules.
 */
export function leaderCandidates(context: FilterContext, info: RegionInfo): readonly StoreInfo[] {
  const view = viewOf(context);
  const able: StoreInfo[] = [];
  for (const peer of info.region.peers) {
    const store = view.stores.get(peer.storeId);
    if (store === undefined || !isVoter(peer) || isPending(info, peer) || isDown(info, peer))
      continue;
    if (acceptsLeaders(context, store)) able.push(store);
  }
  const rules = rulesAt(view, info.region.startKey);
  if (rules.length === 1) return able.filter(({ id }) => poolOf(view, rules[0]!).locations.has(id));
  const roles = able.map(({ id }) => ruleFitOn(fitRegion(view, info, id), id)?.rule.role);
  const wanted = roles.includes("leader") ? "leader" : "voter";
  return able.filter((_, i) => roles[i] === wanted);
}

/** Whether a scheduler may start an operator for the region. */
export const isSchedulable = (context: FilterContext, info: RegionInfo): boolean =>
  info.leader !== undefined &&
  !info.region.isInFlashback &&
  runningOperator(context, info.region.id) === undefined &&
  !isDenied(context, info, "schedule");

/** The fit of a healthy region that satisfies its rules on stores that are up. */
export function movableFit(context: FilterContext, info: RegionInfo): RegionFit | undefined {
  const view = viewOf(context);
  if (
    !isHealthy(info) ||
    info.region.peers.some(({ storeId }) => view.stores.get(storeId)?.health !== "up")
  )
    return undefined;
  const fit = fitRegion(view, info);
  return isSatisfiedOnAllNodes(fit) ? fit : undefined;
}

/** Whether the peer on `from` can move to `to` and leave the rules as well satisfied. */
export function canMove(fit: RegionFit, from: number, to: number): boolean {
  const own = ruleFitOn(fit, from);
  if (own === undefined || ruleFitOn(fit, to) !== undefined) return false;
  if (own.pool.nodes.size > 0) {
    const rivals = rivalsOf(fit.rules, own.rule).filter(({ storeId }) => storeId !== from);
    if (sharesNodeWith(own.pool.nodes, to, rivals)) return false;
  }
  return keepsIsolation(
    own.pool,
    own.rule,
    from,
    to,
    own.peers.filter(({ storeId }) => storeId !== from),
  );
}

/**
 * The region's arrangement with the peer on `from` moved to `to`. Each other peer moves within its
 * node to the store with the index of `to`, if the rules and `isAllowed` let it.
 */
export function withIndexFollowed(
  context: FilterContext,
  info: RegionInfo,
  fit: RegionFit,
  [from, to]: readonly [from: number, to: number],
  isAllowed: (from: StoreInfo, to: StoreInfo) => boolean,
): Arrangement {
  const { nodes, stores } = viewOf(context);
  const move = (store: number): number => {
    if (store === from) return to;
    const target = stores.get(storeWithIndexOf(nodes, store, to) ?? 0);
    return target !== undefined &&
      target.id !== to &&
      target.policy.regionWeight > 0 &&
      acceptsPeers(context, target) &&
      !isBusy(context, target) &&
      canMove(fit, store, target.id) &&
      isAllowed(stores.get(store)!, target)
      ? target.id
      : store;
  };
  const { voters, learners } = arrangementOf(info);
  const goal = { voters: voters.map(move), learners: learners.map(move) };
  // A voter and a learner may share a node, and would then both choose one store.
  const isDistinct = new Set([...goal.voters, ...goal.learners]).size === info.region.peers.length;
  return isDistinct ? goal : withPeerMoved(info, from, to);
}

/** The stores of the voters of `goal`, except those of present voters that are down or pending. */
export const ableVoters = (
  context: FilterContext,
  info: RegionInfo,
  goal: Arrangement,
): readonly StoreInfo[] =>
  goal.voters
    .filter(
      (id) =>
        !info.region.peers.some(
          (peer) => peer.storeId === id && isVoter(peer) && !isLive(info, peer),
        ),
    )
    .flatMap((id) => viewOf(context).stores.get(id) ?? []);

/** The steps to `goal`. The leader stays if it can. Undefined if no store of `goal` can lead. */
export function planMove(
  context: FilterContext,
  info: RegionInfo,
  goal: Arrangement,
): readonly OperatorStep[] | undefined {
  const present = info.leader?.storeId ?? 0;
  if (goal.voters.includes(present)) return stepsTo(info, goal, present);
  const view = viewOf(context);
  const allowed = leaderCandidates(context, info).filter(({ id }) => goal.voters.includes(id));
  const rules = rulesAt(view, info.region.startKey);
  const rank = ({ id }: StoreInfo): number => {
    const roles = rules
      .filter((rule) => poolOf(view, rule).locations.has(id))
      .map(({ role }) => role);
    return roles.includes("leader") ? 0 : roles.includes("voter") ? 1 : 2;
  };
  const leader =
    minBy(allowed, (store) => leaderScore(context, store, 1)) ??
    minBy(
      ableVoters(context, info, goal).filter((store) => acceptsLeaders(context, store)),
      rank,
    );
  return leader === undefined ? undefined : stepsTo(info, goal, leader.id);
}
