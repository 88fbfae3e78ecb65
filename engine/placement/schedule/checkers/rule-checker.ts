/**
 * The rule checker, for regions under several rules. In this order it corrects roles, adds missing
 * peers, moves the leader, removes orphans and improves isolation. Each operator raises the fit.
 */
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { isLearner, isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { keepsQuorum } from "./replica-checker.ts";
import type { CheckerContext } from "./state.ts";
import { minBy } from "../choice.ts";
import { hasWrongRole, type RegionFit, rivalsOf, ruleFitOn } from "../cluster/fit.ts";
import { isDown, isPending } from "../cluster/health.ts";
import { shareNode } from "../cluster/nodes.ts";
import { type ClusterView, viewOf } from "../cluster/view.ts";
import { betterLocation, isHealthy, selectStore } from "../filters/filters.ts";
import { leaderCandidates, planMove } from "../filters/moves.ts";
import { leaderScore } from "../filters/scores.ts";
import {
  type Arrangement,
  arrangementOf,
  type OperatorPlan,
  type OperatorStep,
  withPeerMoved,
} from "../operators/operator.ts";

/** The causes that a setting can switch off. */
const SWITCHES = {
  "add-rule-peer": "enable-make-up-replica",
  "replace-rule-down-peer": "enable-remove-down-replica",
  "replace-rule-offline-peer": "enable-replace-offline-replica",
  "remove-orphan-peer": "enable-remove-extra-replica",
  "move-to-better-location": "enable-location-replacement",
} as const;
export type RepairCause = keyof typeof SWITCHES | "fix-peer-role" | "fix-leader-role";

/** Undefined if there are no steps, or the settings forbid this repair. */
export function repairPlan(
  { settings }: ClusterView,
  cause: RepairCause,
  steps: readonly OperatorStep[] | undefined,
): OperatorPlan | undefined {
  if (steps === undefined || steps.length === 0) return undefined;
  if (cause !== "fix-peer-role" && cause !== "fix-leader-role" && !settings[SWITCHES[cause]])
    return undefined;
  return {
    description: cause,
    kind: "replica",
    priority: cause === "move-to-better-location" ? "medium" : "high",
    steps,
  };
}

/** Why a peer is added, given the one that it replaces. */
export function replacementCause(view: ClusterView, old: Peer | undefined): RepairCause {
  const health = view.stores.get(old?.storeId ?? 0)?.health;
  if (health === "down") return "replace-rule-down-peer";
  return health === "offline" ? "replace-rule-offline-peer" : "add-rule-peer";
}

export function checkRules(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
): OperatorPlan | undefined {
  return (
    fixRoles(context, info, fit) ??
    addPeer(context, info, fit) ??
    fixLeader(context, info, fit) ??
    removeOrphan(context, info, fit) ??
    improveIsolation(context, info, fit)
  );
}

type Check = typeof checkRules;

const withRole = (
  { voters, learners }: Arrangement,
  store: number,
  role: "voter" | "learner" | "none",
): Arrangement => ({
  voters: [...voters.filter((id) => id !== store), ...(role === "voter" ? [store] : [])],
  learners: [...learners.filter((id) => id !== store), ...(role === "learner" ? [store] : [])],
});

const fixRoles: Check = (context, info, fit) => {
  const view = viewOf(context);
  const { peers } = info.region;
  // If all voters have lost their data, a learner that has it must vote, whatever the rules say.
  const intact = peers.filter((peer) => !isPending(info, peer));
  const last = intact.some(isVoter) ? undefined : intact.find((peer) => !isDown(info, peer));
  const wrong = fit.rules.flatMap((one) =>
    one.peers.filter((peer) => hasWrongRole(one.rule, peer)),
  );
  const learner = last ?? wrong.find(isLearner);
  if (learner !== undefined)
    return repairPlan(view, "fix-peer-role", [{ type: "promote", store: learner.storeId }]);
  const [voter] = wrong;
  if (voter === undefined || !hasAllVoters(info, fit)) return undefined;
  return repairPlan(
    view,
    "fix-peer-role",
    planMove(context, info, withRole(arrangementOf(info), voter.storeId, "learner")),
  );
};

const addPeer: Check = (context, info, fit) => {
  const view = viewOf(context);
  const incomplete = fit.rules
    .filter(({ rule, peers }) => peers.length < rule.count)
    .sort((a, b) => Number(a.rule.role === "learner") - Number(b.rule.role === "learner"));
  for (const { rule, pool, peers } of incomplete) {
    const store = selectStore(context, info, rule, peers, rivalsOf(fit.rules, rule));
    if (store === undefined) continue;
    const replaceable = fit.orphans.filter((peer) => !hasWrongRole(rule, peer));
    const old =
      replaceable.find(({ storeId }) => shareNode(view.nodes, storeId, store.id)) ??
      replaceable.find(({ storeId }) => pool.locations.has(storeId));
    const goal =
      old === undefined
        ? withRole(arrangementOf(info), store.id, rule.role === "learner" ? "learner" : "voter")
        : withPeerMoved(info, old.storeId, store.id);
    const plan = repairPlan(view, replacementCause(view, old), planMove(context, info, goal));
    if (plan !== undefined) return plan;
  }
  return undefined;
};

const fixLeader: Check = (context, info, fit) => {
  const present = info.leader?.storeId ?? 0;
  const wanted = fit.rules.some(({ rule }) => rule.role === "leader") ? "leader" : "voter";
  if (ruleFitOn(fit, present)?.rule.role === wanted) return undefined;
  const candidates = leaderCandidates(context, info);
  const best = minBy(candidates, (store) => leaderScore(context, store, 1));
  if (best === undefined || candidates.some(({ id }) => id === present)) return undefined;
  return repairPlan(viewOf(context), "fix-leader-role", [
    { type: "transfer_leader", store: best.id },
  ]);
};

const removeOrphan: Check = (context, info, fit) => {
  const isComplete = hasAllVoters(info, fit);
  const isUseless = (peer: Peer): boolean => isLearner(peer) && isPending(info, peer);
  const orphans = fit.orphans.filter((peer) => isComplete || isUseless(peer));
  const orphan = orphans.find((peer) => keepsQuorum(info, peer)) ?? orphans[0];
  if (orphan === undefined) return undefined;
  const goal = withRole(arrangementOf(info), orphan.storeId, "none");
  return repairPlan(viewOf(context), "remove-orphan-peer", planMove(context, info, goal));
};

const improveIsolation: Check = (context, info, fit) => {
  if (!isHealthy(info)) return undefined;
  for (const { rule, peers } of fit.rules) {
    const move = betterLocation(context, info, rule, peers);
    if (move === undefined) continue;
    const goal = withPeerMoved(info, move.from.storeId, move.to.id);
    return repairPlan(viewOf(context), "move-to-better-location", planMove(context, info, goal));
  }
  return undefined;
};

/** Whether the voting rules have all their voters, each with its data. */
const hasAllVoters = (info: RegionInfo, { rules }: RegionFit): boolean =>
  rules.every(
    ({ rule, peers }) =>
      rule.role === "learner" ||
      peers.filter((peer) => isVoter(peer) && !isPending(info, peer) && !isDown(info, peer))
        .length === rule.count,
  );
