/**
 * The rule checker, which plans every repair from the fit of a region's peers to its rules. In this
 * order it corrects roles, adds missing peers, moves the leader, removes orphans and improves
 * isolation. `docs/design/022-scheduling.md` lists what it guarantees.
 */
import type { Peer } from "../../../protocol/gen/metapb.ts";
import { isLearner, isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { blockedLearnerToRemove } from "./full-stores.ts";
import { keepsQuorum, mayStay, surplusVoterStep } from "./removals.ts";
import type { CheckerContext } from "./state.ts";
import { minBy } from "../choice.ts";
import { hasWrongRole, isSatisfied, type RegionFit, rivalsOf, ruleFitOn } from "../cluster/fit.ts";
import { isDown, isLive, isPending } from "../cluster/health.ts";
import { shareNode, sharesNodeWith } from "../cluster/nodes.ts";
import { isolationOf } from "../cluster/store-pool.ts";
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
type RepairCause = keyof typeof SWITCHES | "fix-peer-role" | "fix-leader-role";

/** Undefined if there are no steps, or the settings forbid this repair. */
function repairPlan(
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
function replacementCause(view: ClusterView, old: Peer | undefined): RepairCause {
  const health = view.stores.get(old?.storeId ?? 0)?.health;
  if (health === "down") return "replace-rule-down-peer";
  return health === "offline" ? "replace-rule-offline-peer" : "add-rule-peer";
}

/**
 * Under one rule a peer moves stepwise: adding the learner, promoting it, transferring the leader
 * and removing the old voter are an operator each, with its own name and setting. Under several
 * rules, one operator makes the whole move by joint consensus.
 */
export const isStepwise = (fit: RegionFit): boolean => fit.rules.length === 1;

/** A stepwise move is finished before the next one begins. */
const hasUnfinishedMove = ({ region: { peers } }: RegionInfo, fit: RegionFit): boolean =>
  isStepwise(fit) && (peers.length > fit.rules[0]!.rule.count || peers.some(isLearner));

export function checkRules(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
): OperatorPlan | undefined {
  const first =
    removal(context, blockedLearnerToRemove(context, info, fit)) ??
    promotion(context, lastCopy(info));
  if (first !== undefined) return first;
  if (hasUnfinishedMove(info, fit)) return finishMove(context, info, fit);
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

const learnerSteps = (store: number): readonly OperatorStep[] => [
  { type: "add_learner", store },
  { type: "catch_up", store },
];

const promotion = (context: CheckerContext, peer: Peer | undefined): OperatorPlan | undefined =>
  peer && repairPlan(viewOf(context), "fix-peer-role", [{ type: "promote", store: peer.storeId }]);

const removal = (context: CheckerContext, peer: Peer | undefined): OperatorPlan | undefined =>
  peer &&
  repairPlan(viewOf(context), "remove-orphan-peer", [{ type: "remove", store: peer.storeId }]);

/** If all voters have lost their data, a learner that has it must vote, whatever the rules say. */
function lastCopy(info: RegionInfo): Peer | undefined {
  const intact = info.region.peers.filter((peer) => !isPending(info, peer));
  return intact.some(isVoter) ? undefined : intact.find((peer) => !isDown(info, peer));
}

const finishMove: Check = (context, info, fit) => {
  const view = viewOf(context);
  const learner = info.region.peers.find(isLearner);
  if (learner === undefined) {
    const step = surplusVoterStep(context, info, fit);
    const cause = step?.type === "remove" ? "remove-orphan-peer" : "fix-leader-role";
    return repairPlan(view, cause, step && [step]);
  }
  if (!isWanted(context, info, fit, learner)) return removal(context, learner);
  return isPending(info, learner) ? undefined : promotion(context, learner);
};

/**
 * Whether the only rule lacks a voter that the learner can become, or the learner is better
 * isolated than a follower. Each such replacement raises the total isolation, so they end.
 */
function isWanted(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
  learner: Peer,
): boolean {
  const view = viewOf(context);
  const { rule, pool, peers } = fit.rules[0]!;
  const [placed, voters] = [peers.filter(isVoter), info.region.peers.filter(isVoter)];
  const store = learner.storeId;
  if (view.stores.get(store)?.health !== "up" || isDown(info, learner)) return false;
  if (!pool.locations.has(store)) return false;
  const rivals = voters.filter((voter) => mayStay(context, info, fit, voter));
  if (learner.id !== info.leader?.id && sharesNodeWith(view.nodes, store, rivals)) return false;
  const isLessIsolated = (voter: Peer): boolean => {
    const others = voters.filter((other) => other !== voter);
    return isolationOf(pool, voter.storeId, others) < isolationOf(pool, store, others);
  };
  return (
    placed.length < rule.count ||
    voters.some((voter) => voter.id !== info.leader?.id && isLessIsolated(voter))
  );
}

const fixRoles: Check = (context, info, fit) => {
  const view = viewOf(context);
  const wrong = fit.rules.flatMap((one) =>
    one.peers.filter((peer) => hasWrongRole(one.rule, peer)),
  );
  if (wrong.some(isLearner)) return promotion(context, wrong.find(isLearner));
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
    const plan = isStepwise(fit)
      ? repairPlan(view, replacementCause(view, fit.orphans[0]), learnerSteps(store.id))
      : repairPlan(view, replacementCause(view, old), planMove(context, info, goal));
    if (plan !== undefined) return plan;
  }
  return undefined;
};

const fixLeader: Check = (context, info, fit) => {
  // A stepwise move transfers the leader only when its peer is the next to be removed.
  if (isStepwise(fit)) return undefined;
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
  if (!isHealthy(info) || (isStepwise(fit) && !isSatisfied(fit))) return undefined;
  for (const { rule, peers } of fit.rules) {
    const move = betterLocation(context, info, rule, peers);
    if (move === undefined) continue;
    const steps = isStepwise(fit)
      ? learnerSteps(move.to.id)
      : planMove(context, info, withPeerMoved(info, move.from.storeId, move.to.id));
    return repairPlan(viewOf(context), "move-to-better-location", steps);
  }
  return undefined;
};

/** Whether the voting rules have all their voters, each with its data. */
const hasAllVoters = (info: RegionInfo, { rules }: RegionFit): boolean =>
  rules.every(
    ({ rule, peers }) =>
      rule.role === "learner" ||
      peers.filter((peer) => isVoter(peer) && isLive(info, peer)).length === rule.count,
  );
