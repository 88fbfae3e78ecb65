/** Runs the checkers on one region, for its heartbeat or for the patrol. */
import { type Peer, PeerRole } from "../../../protocol/gen/metapb.ts";
import { isJoint, isLearner, isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { nextStep, type StoreView } from "./replica-checker.ts";
import { checkRules, repairPlan, replacementCause } from "./rule-checker.ts";
import { checkBoundaries } from "./split-checker.ts";
import type { CheckerContext } from "./state.ts";
import { noteUnrepaired } from "./unrepaired.ts";
import { fitRegion, isSatisfied, type RegionFit, rivalsOf, ruleFitOn } from "../cluster/fit.ts";
import { isPending, stays } from "../cluster/health.ts";
import { surplusOf } from "../cluster/nodes.ts";
import { poolOf } from "../cluster/store-pool.ts";
import { type ClusterView, rulesAt, viewOf } from "../cluster/view.ts";
import { betterLocation, isFull, selectStore } from "../filters/filters.ts";
import { checkerScore } from "../filters/scores.ts";
import { addOperator, hasRoom, runningOperator, startOperator } from "../operators/controller.ts";
import type { OperatorPlan } from "../operators/operator.ts";
import { takeTokens } from "../operators/store-limit.ts";

/**
 * Starts the operator that the region needs, if the limits allow it, and returns whether it did.
 * `isFresh` says that `info` is the heartbeat which is being answered.
 */
export function checkRegion(context: CheckerContext, info: RegionInfo, isFresh: boolean): boolean {
  const view = viewOf(context);
  if (
    view.settings["halt-scheduling"] ||
    info.leader === undefined ||
    isWellPlaced(view, info) ||
    info.region.peers.some(isJoint)
  )
    return false;
  const isIdle = runningOperator(context, info.region.id) === undefined;
  const split = isIdle ? checkBoundaries(view, info) : undefined;
  if (split !== undefined) return addOperator(context, info, split) === undefined;
  const [fit, blocked] = fitWithoutBlockedVoters(context, info);
  if (fit.rules.length > 1) {
    if (!isIdle || !hasRoom(context, "replica")) return false;
    const plan = removeBlockedLearner(context, info, fit) ?? checkRules(context, info, fit);
    if (plan === undefined) noteUnrepaired(context, info, fit);
    return plan !== undefined && addOperator(context, info, plan) === undefined;
  }
  // An operator that waits for its learner gives its place to the next step.
  if (isIdle && !hasRoom(context, "replica")) return false;
  const plan =
    removeBlockedLearner(context, info, fit) ?? checkReplicas(context, info, fit, blocked);
  if (plan === undefined && isIdle) noteUnrepaired(context, info, fit);
  if (plan === undefined || !takeTokens(context, info, plan.steps)) return false;
  startOperator(context, info, { ...plan, unchecked: isFresh });
  return true;
}

/**
 * A quick test that most regions pass: one rule, no boundary inside, no pending peer, and all
 * voters in different outermost locations. The checkers would find nothing to do.
 */
export function isWellPlaced(view: ClusterView, info: RegionInfo): boolean {
  const { peers, startKey } = info.region;
  const rules = rulesAt(view, startKey);
  if (rules.length !== 1 || peers.length !== rules[0]!.count) return false;
  if (info.pendingPeers.length > 0) return false;
  const { zones } = poolOf(view, rules[0]!);
  // Zones that share a bit only send the region to the checkers.
  let taken = 0;
  for (const { storeId, role } of peers) {
    const zone = zones.get(storeId);
    if (zone === undefined || role !== PeerRole.Voter || (taken & (1 << zone)) !== 0) return false;
    taken |= 1 << zone;
  }
  return surplusOf(view.nodes, peers).length === 0 && checkBoundaries(view, info) === undefined;
}

/** A full store takes no snapshot, and the checkers would wait for its pending peer for ever. */
function isBlocked(context: CheckerContext, info: RegionInfo, peer: Peer): boolean {
  if (!isPending(info, peer) || peer.id === info.leader?.id) return false;
  const store = viewOf(context).stores.get(peer.storeId);
  return store !== undefined && isFull(context, store);
}

/**
 * Makes orphans of blocked voters if stores with space have their places, or can take them. Like
 * the voters of a store that is being removed, they then leave after their replacements have
 * joined.
 */
function fitWithoutBlockedVoters(
  context: CheckerContext,
  info: RegionInfo,
): readonly [fit: RegionFit, blocked: readonly Peer[]] {
  const [view, { region }] = [viewOf(context), info];
  const blocked = region.peers.filter((peer) => isVoter(peer) && isBlocked(context, info, peer));
  if (blocked.length === 0) return [fitRegion(view, info), []];
  const others = region.peers.filter((peer) => !blocked.includes(peer));
  const { rules, orphans } = fitRegion(view, { ...info, region: { ...region, peers: others } });
  const canReplace = rules.every(({ rule, peers }) => {
    if (rule.role === "learner" || peers.length === rule.count) return true;
    const target = selectStore(context, info, rule, peers, rivalsOf(rules, rule));
    return target !== undefined && !isFull(context, target);
  });
  return canReplace
    ? [{ rules, orphans: [...orphans, ...blocked] }, blocked]
    : [fitRegion(view, info), []];
}

/**
 * A blocked learner stays only while a rule needs it and no store with space can take its place.
 */
function removeBlockedLearner(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
): OperatorPlan | undefined {
  const view = viewOf(context);
  const blocked = info.region.peers.find((peer) => {
    if (!isLearner(peer) || !isBlocked(context, info, peer)) return false;
    const place = ruleFitOn(fit, peer.storeId);
    if (place === undefined) return true;
    const isOther = (other: Peer): boolean => other !== peer;
    const rivals = rivalsOf(fit.rules, place.rule).filter(isOther);
    const target = selectStore(context, info, place.rule, place.peers.filter(isOther), rivals);
    return target !== undefined && !isFull(context, target);
  });
  return (
    blocked && repairPlan(view, "remove-orphan-peer", [{ type: "remove", store: blocked.storeId }])
  );
}

/**
 * Asks the replica checker about a region under one rule, with its own stores and one candidate.
 */
function checkReplicas(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
  blocked: readonly Peer[],
): OperatorPlan | undefined {
  const view = viewOf(context);
  const { rule, pool } = fit.rules[0]!;
  const { peers } = info.region;
  const isComplete = isSatisfied(fit);
  let target = isComplete ? betterLocation(context, info, rule, peers)?.to : undefined;
  if (isComplete && target === undefined) return undefined;
  const allowed = peers.filter(
    ({ storeId }) => pool.locations.has(storeId) && stays(view.stores.get(storeId)?.health),
  );
  // Of the peers on one node, the leader stays, or else a voter.
  const rank = (peer: Peer): number => (peer.id === info.leader?.id ? 0 : isVoter(peer) ? 1 : 2);
  const usable = allowed.filter((peer) => !blocked.includes(peer));
  usable.sort((a, b) => rank(a) - rank(b));
  const surplus = [...blocked, ...surplusOf(view.nodes, usable)];
  const staying = allowed.filter((peer) => !surplus.includes(peer));
  if (staying.length < rule.count && peers.every(isVoter))
    target = selectStore(context, info, rule, staying, staying);
  const stores = [...peers.map(({ storeId }) => view.stores.get(storeId)), target]
    .filter((store) => store !== undefined)
    .map((store): StoreView => {
      const location = pool.locations.get(store.id);
      // A store that the rule excludes is drained like an offline one.
      const isExcluded =
        location === undefined || surplus.some(({ storeId }) => storeId === store.id);
      const health = isExcluded ? "offline" : store.health;
      return {
        id: store.id,
        health,
        score: checkerScore(context, store),
        location: location ?? [],
      };
    });
  const step = nextStep(info, stores, rule.count);
  if (step === undefined) return undefined;
  if (step.type === "add_learner") {
    const cause = isComplete ? "move-to-better-location" : replacementCause(view, fit.orphans[0]);
    return repairPlan(view, cause, [step, { type: "catch_up", store: step.store }]);
  }
  return repairPlan(view, STEP_CAUSES[step.type], [{ type: step.type, store: step.peer.storeId }]);
}

const STEP_CAUSES = {
  promote: "fix-peer-role",
  remove: "remove-orphan-peer",
  transfer_leader: "fix-leader-role",
} as const;
