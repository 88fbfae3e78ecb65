/** Runs the checkers on one region, for its heartbeat or for the patrol. */
import { assert } from "../../../base/assert.ts";
import { PeerRole } from "../../../protocol/gen/metapb.ts";
import { isJoint } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import { fitWithoutBlockedVoters } from "./full-stores.ts";
import { isPaused } from "./pauses.ts";
import { checkRules, removeBlockedLearner } from "./rule-checker.ts";
import { checkBoundaries } from "./split-checker.ts";
import type { CheckerContext } from "./state.ts";
import { noteUnrepaired } from "./unrepaired.ts";
import { surplusOf } from "../cluster/nodes.ts";
import { poolOf } from "../cluster/store-pool.ts";
import { type ClusterView, rulesAt, viewOf } from "../cluster/view.ts";
import { addOperator, hasRoom, runningOperator, startOperator } from "../operators/controller.ts";
import { arrangementOf, type OperatorPlan } from "../operators/operator.ts";
import { takeTokens } from "../operators/store-limit.ts";

/**
 * Starts the operator that the region needs, if the limits allow it, and returns whether it did.
 * A running operator gives way only to the removal of a learner that cannot catch up.
 */
export function checkRegion(context: CheckerContext, info: RegionInfo): boolean {
  const view = viewOf(context);
  if (
    view.settings["halt-scheduling"] ||
    info.leader === undefined ||
    isWellPlaced(view, info) ||
    info.region.peers.some(isJoint)
  )
    return false;
  const isIdle = runningOperator(context, info.region.id) === undefined;
  const split = isIdle && !isPaused(context, "split") ? checkBoundaries(view, info) : undefined;
  if (split !== undefined) return addOperator(context, info, split) === undefined;
  if (isPaused(context, "rule") || (isIdle && !hasRoom(context, "replica"))) return false;
  const fit = fitWithoutBlockedVoters(context, info);
  const plan = (isIdle ? checkRules : removeBlockedLearner)(context, info, fit);
  if (plan === undefined && isIdle) noteUnrepaired(context, info, fit);
  if (plan !== undefined) assertRepair(info, plan);
  if (plan === undefined || !takeTokens(context, info, plan.steps)) return false;
  startOperator(context, info, plan);
  return true;
}

/**
 * Asserts only what holds for any peers that a leader may report. The simulator also judges the
 * plan's goal.
 */
function assertRepair(info: RegionInfo, { steps }: OperatorPlan): void {
  const stores = new Set(info.region.peers.map(({ storeId }) => storeId));
  let voters = new Set(arrangementOf(info).voters);
  const hadVoter = voters.size > 0;
  for (const step of steps) {
    if (step.type === "change_roles") {
      assert(
        step.voters.every((store) => stores.has(store)),
        "only a peer becomes a voter",
      );
      voters = new Set(step.voters);
    } else {
      assert("store" in step, "a repair neither splits nor merges");
      if (step.type === "add_learner") stores.add(step.store);
      assert(stores.has(step.store), "each step of a repair concerns a peer");
      if (step.type === "promote") voters.add(step.store);
      assert(step.type !== "transfer_leader" || voters.has(step.store), "only a voter leads");
    }
    assert(voters.size > 0 || !hadVoter, "a repair leaves a voter");
  }
}

/**
 * A quick test that most regions pass: one rule, no boundary inside, no pending peer, and all
 * voters in different outermost locations, or on the only stores there are. The checkers would find
 * nothing to do.
 */
export function isWellPlaced(view: ClusterView, info: RegionInfo): boolean {
  const { peers, startKey } = info.region;
  const rules = rulesAt(view, startKey);
  if (rules.length !== 1 || peers.length !== rules[0]!.count) return false;
  if (info.pendingPeers.length > 0) return false;
  const { zones, locations } = poolOf(view, rules[0]!);
  const mayShareZones = locations.size === peers.length && rules[0]!.isolationLevel === "";
  // Zones that share a bit only send the region to the checkers.
  let taken = 0;
  for (const { storeId, role } of peers) {
    const zone = zones.get(storeId);
    if (zone === undefined || role !== PeerRole.Voter || (taken & (1 << zone)) !== 0) return false;
    if (!mayShareZones) taken |= 1 << zone;
  }
  return surplusOf(view.nodes, peers).length === 0 && checkBoundaries(view, info) === undefined;
}
