/** Gives every region one permanent learner, by a placement rule. */
import { later } from "../cluster/later.ts";
import type { World } from "../kernel/world.ts";
import { leaderOf, order } from "../cluster/admin.ts";
import { LEARNER_RULE, hasLearnerRule } from "../checkers/placement.ts";

const RETRY_US = 300_000;

/** Repeats the order until the placement driver has the rule. */
export function setLearnerRule(world: World): void {
  const leader = leaderOf(world);
  if (leader?.state !== undefined) {
    if (hasLearnerRule(leader.state.catalog)) return;
    const edits = [{ type: "set_rule", rule: LEARNER_RULE }] as const;
    order(world, leader, { type: "change_policy", changes: [{ type: "edit_rules", edits }] });
  }
  later(world, RETRY_US, "learner rule", () => setLearnerRule(world));
}
