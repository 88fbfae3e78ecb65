/**
 * The rule checker, which plans every repair from the fit of a region's peers to its rules. In this
 * order it removes useless learners, corrects roles, adds missing peers, moves the leader, removes
 * orphans, improves isolation and makes room for learners. `docs/design/placement.md#scheduling`
 * lists what it guarantees.
 */
import { Peer, PeerRole } from "../../../protocol/gen/metapb.ts";
import { isLearner, isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { blockedLearnerToRemove, isBlocked } from "./full-stores.ts";
import { moveForLearner } from "./learner-room.ts";
import type { CheckerContext } from "./state.ts";
import {
  replacedForIsolation,
  replacedVoter,
  spareVoters,
  surplusVoters,
  votingRules,
} from "./voters.ts";
import { minBy } from "../choice.ts";
import {
  hasLearnerPlace,
  type RegionFit,
  rivalsOf,
  type RuleFit,
  ruleFitOn,
} from "../cluster/fit.ts";
import { isDown, isLive, isPending } from "../cluster/health.ts";
import { shareNode } from "../cluster/nodes.ts";
import { isolationOf, meetsIsolationLevel } from "../cluster/store-pool.ts";
import { type ClusterView, rulesAt, viewOf } from "../cluster/view.ts";
import { betterLocation, isFull, isHealthy, selectStore } from "../filters/filters.ts";
import { ableVoters, leaderCandidates, planMove } from "../filters/moves.ts";
import { checkerScore, leaderScore } from "../filters/scores.ts";
import {
  type Arrangement,
  arrangementOf,
  type OperatorPlan,
  type OperatorStep,
  stepsTo,
} from "../operators/operator.ts";
import { peerOn } from "../operators/order.ts";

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
function replacementCause(view: ClusterView, old: Peer | undefined): keyof typeof SWITCHES {
  const health = view.stores.get(old?.storeId ?? 0)?.health;
  if (health === "down") return "replace-rule-down-peer";
  return health === "offline" ? "replace-rule-offline-peer" : "add-rule-peer";
}

export function checkRules(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
): OperatorPlan | undefined {
  const first =
    removeBlockedLearner(context, info, fit) ??
    promotion(context, lastCopy(info)) ??
    removal(
      context,
      uselessLearners(context, info, fit).find((peer) => !isLive(info, peer)),
    );
  if (first !== undefined) return first;
  // A move whose operator has ended is finished before the next one begins.
  if (futureVoters(fit).length > 0) return promoteLearner(context, info, fit);
  return (
    demoteVoters(context, info, fit) ??
    addPeer(context, info, fit) ??
    fixLeader(context, info, fit) ??
    removal(context, uselessLearners(context, info, fit)[0]) ??
    improveVoters(context, info, fit) ??
    makeRoomForLearner(context, info, fit)
  );
}

type Check = typeof checkRules;

export const removeBlockedLearner: Check = (context, info, fit) =>
  removal(context, blockedLearnerToRemove(context, info, fit));

const withRole = (
  { voters, learners }: Arrangement,
  store: number,
  role: "voter" | "learner" | "none",
): Arrangement => ({
  voters: [...voters.filter((id) => id !== store), ...(role === "voter" ? [store] : [])],
  learners: [...learners.filter((id) => id !== store), ...(role === "learner" ? [store] : [])],
});

/** A voter stays as a learner if a rule has such a place for it. */
const withoutVotes = (goal: Arrangement, fit: RegionFit, voters: readonly Peer[]): Arrangement =>
  voters.reduce(
    (rest, peer) => withRole(rest, peer.storeId, fit.orphans.includes(peer) ? "none" : "learner"),
    goal,
  );

/** Under one rule a replaced voter counts as an extra replica, and so may stay as a learner. */
function repairSteps(
  context: CheckerContext,
  info: RegionInfo,
  goal: Arrangement,
): readonly OperatorStep[] | undefined {
  const view = viewOf(context);
  const steps = stepsWithAnyLeader(context, info, goal);
  const removes =
    view.settings["enable-remove-extra-replica"] || rulesAt(view, info.region.startKey).length > 1;
  return removes ? steps : steps?.filter(({ type }) => type !== "remove");
}

/** Any store that is up may lead, so that evictions cannot block the removal of a store. */
function stepsWithAnyLeader(
  context: CheckerContext,
  info: RegionInfo,
  goal: Arrangement,
): readonly OperatorStep[] | undefined {
  const steps = planMove(context, info, goal);
  if (steps !== undefined) return steps;
  const up = ableVoters(context, info, goal).filter(({ health }) => health === "up");
  const leader = minBy(up, (store) => checkerScore(context, store));
  return leader && stepsTo(info, goal, leader.id);
}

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

const uselessLearners = (
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
): readonly Peer[] =>
  fit.orphans.filter(
    (peer) => isLearner(peer) && !replacedForIsolation(viewOf(context), info, fit, peer),
  );

/** The learners that hold places of voting rules. */
const futureVoters = (fit: RegionFit): readonly Peer[] =>
  votingRules(fit).flatMap(({ peers }) => peers.filter(isLearner));

const readyLearners = (info: RegionInfo, fit: RegionFit): readonly Peer[] =>
  futureVoters(fit).filter((peer) => isLive(info, peer));

const promoteLearner: Check = (context, info, fit) => {
  const learners = futureVoters(fit);
  const misplaced = learners.find((peer) => isMisplaced(context, info, fit, peer));
  if (misplaced !== undefined) return removal(context, misplaced);
  const candidates =
    arrangementOf(info).voters.length === 1
      ? readyLearners(info, fit)
      : learners.filter((peer) => !isBlocked(context, info, peer));
  const best = minBy(candidates, ({ storeId }) => {
    const { pool, peers } = ruleFitOn(fit, storeId)!;
    return -isolationOf(pool, storeId, peers.filter(isVoter));
  });
  if (best === undefined || isPending(info, best)) return undefined;
  const store = best.storeId;
  const { goal } = withVoter(context, info, fit, ruleFitOn(fit, store)!, store);
  return repairPlan(viewOf(context), "fix-peer-role", repairSteps(context, info, goal));
};

/** The learner may be left from the move of another voter, whose location it shares. */
function isMisplaced(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
  learner: Peer,
): boolean {
  const { rule, pool, peers } = ruleFitOn(fit, learner.storeId)!;
  const others = peers.filter((peer) => peer !== learner);
  if (!meetsIsolationLevel(pool, rule, learner.storeId, others)) return true;
  if (freesVoter(fit, learner)) return false;
  // Without this setting the learner could not be removed to make way for a better one.
  if (!viewOf(context).settings["enable-remove-extra-replica"]) return false;
  const best = selectStore(context, info, rule, others, rivalsOf(fit.rules, rule));
  return (
    best !== undefined &&
    !isFull(context, best) &&
    isolationOf(pool, best.id, others) > isolationOf(pool, learner.storeId, others)
  );
}

/**
 * Whether one rule's learner is to vote, so that a voter can become the learner of another rule. If
 * it were removed, the first rule would add it again.
 */
const freesVoter = ({ rules }: RegionFit, { storeId }: Peer): boolean =>
  hasLearnerPlace(rules, storeId) &&
  rules.some(({ rule, peers }) => rule.role === "learner" && peers.some(isVoter));

interface Addition {
  readonly goal: Arrangement;
  /** The peer that is replaced. */
  readonly old: Peer | undefined;
}

function withVoter(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
  place: RuleFit,
  store: number,
): Addition {
  const view = viewOf(context);
  // A node can have several voters if its stores were grouped later. All of them must make way.
  const withVote = (before: Arrangement, to: number): Arrangement =>
    withoutVotes(
      withRole(before, to, "voter"),
      fit,
      info.region.peers.filter((peer) => isVoter(peer) && shareNode(view.nodes, peer.storeId, to)),
    );
  const goal = withVote(arrangementOf(info), store);
  // One voter whose replacement is switched off must not hold back that of another.
  const mayReplace = (peer: Peer): boolean =>
    view.settings[SWITCHES[replacementCause(view, peer)]] || !goal.voters.includes(peer.storeId);
  const old = replacedVoter(view, info, fit, place, store, mayReplace);
  // A region that lacks voters must not go back from two copies to one.
  if (arrangementOf(info).voters.length === 1 && surplusVoters(info, fit) < 0) {
    // Two voters survive no loss, so a third joins in the same change if it is ready.
    const third = readyLearners(info, fit).find(({ storeId }) => storeId !== store);
    const isWanted = third !== undefined && surplusVoters(info, fit) <= -2;
    return { goal: isWanted ? withVote(goal, third.storeId) : goal, old };
  }
  if (old !== undefined) return { goal: withoutVotes(goal, fit, [old]), old };
  // A sole voter survives no loss, so the second one does not wait for the third.
  const isEven = goal.voters.length > 2 && goal.voters.length % 2 === 0;
  const second = isEven ? secondVoter(context, info, fit, place, store) : undefined;
  return { goal: second === undefined ? goal : withVote(goal, second), old };
}

/** The store of a voter that can join together with the one on `store`. */
function secondVoter(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
  place: RuleFit,
  store: number,
): number | undefined {
  const learner = futureVoters(fit).find(
    (peer) => peer.storeId !== store && !isBlocked(context, info, peer),
  );
  if (learner !== undefined) return learner.storeId;
  if (!viewOf(context).settings["enable-make-up-replica"]) return undefined;
  const added = peerOn(info, store) ? [] : [Peer.make({ storeId: store, role: PeerRole.Learner })];
  const grown = { ...info, region: { ...info.region, peers: [...info.region.peers, ...added] } };
  const rules = votingRules(fit).map((one) =>
    one === place ? { ...one, peers: [...one.peers, ...added] } : one,
  );
  for (const { rule, peers } of rules.filter((one) => one.peers.length < one.rule.count)) {
    const target = selectStore(context, grown, rule, peers, rivalsOf(rules, rule));
    if (target !== undefined && !isFull(context, target)) return target.id;
  }
  return undefined;
}

function withLearner(info: RegionInfo, fit: RegionFit, { pool }: RuleFit, store: number): Addition {
  const old = fit.orphans.find((peer) => isLearner(peer) && pool.locations.has(peer.storeId));
  const goal = withRole(arrangementOf(info), store, "learner");
  return { goal: old === undefined ? goal : withRole(goal, old.storeId, "none"), old };
}

/** Demotes the voters that hold places of learners, together with any orphans. */
const demoteVoters: Check = (context, info, fit) => {
  const view = viewOf(context);
  const spare = spareVoters(info, fit);
  const placed = spare.filter((peer) => !fit.orphans.includes(peer));
  if (placed.length === 0) return undefined;
  const leaving = view.settings["enable-remove-extra-replica"] ? spare : placed;
  const goal = withoutVotes(arrangementOf(info), fit, leaving);
  return repairPlan(view, "fix-peer-role", repairSteps(context, info, goal));
};

const addPeer: Check = (context, info, fit) => {
  const view = viewOf(context);
  const incomplete = fit.rules
    .filter(({ rule, peers }) => peers.length < rule.count)
    .sort((a, b) => Number(a.rule.role === "learner") - Number(b.rule.role === "learner"));
  for (const place of incomplete) {
    const { rule, peers } = place;
    const store = selectStore(context, info, rule, peers, rivalsOf(fit.rules, rule));
    if (store === undefined) continue;
    const { goal, old } =
      rule.role === "learner"
        ? withLearner(info, fit, place, store.id)
        : withVoter(context, info, fit, place, store.id);
    const plan = repairPlan(view, replacementCause(view, old), repairSteps(context, info, goal));
    if (plan !== undefined) return plan;
  }
  return undefined;
};

const makeRoomForLearner: Check = (context, info, fit) => {
  const move = moveForLearner(context, info, fit);
  if (move === undefined) return undefined;
  const goal = withRole(withRole(arrangementOf(info), move.to, "voter"), move.from, "learner");
  return repairPlan(viewOf(context), "add-rule-peer", repairSteps(context, info, goal));
};

const fixLeader: Check = (context, info, fit) => {
  // All voters of a single rule may lead.
  if (fit.rules.length === 1) return undefined;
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

/**
 * Improves the isolation and removes the spare voters, in one change: those may be the only ones in
 * their location.
 */
const improveVoters: Check = (context, info, fit) => {
  const view = viewOf(context);
  const spare = view.settings["enable-remove-extra-replica"] ? spareVoters(info, fit) : [];
  const rest = withoutVotes(arrangementOf(info), fit, spare);
  const move = (cause: RepairCause, from: Peer, to: number): OperatorPlan | undefined => {
    const added = withRole(rest, to, isVoter(from) ? "voter" : "learner");
    return repairPlan(
      view,
      cause,
      repairSteps(context, info, withRole(added, from.storeId, "none")),
    );
  };
  // The operator of such a move has ended, as it does at each split.
  for (const learner of fit.orphans) {
    const old = replacedForIsolation(view, info, fit, learner);
    if (old !== undefined)
      return isPending(info, learner) ? undefined : move("fix-peer-role", old, learner.storeId);
  }
  for (const { rule, peers } of isHealthy(info) ? fit.rules : []) {
    const better = betterLocation(context, info, rule, peers);
    const plan = better && move("move-to-better-location", better.from, better.to.id);
    if (plan !== undefined) return plan;
  }
  return repairPlan(view, "remove-orphan-peer", repairSteps(context, info, rest));
};
