/** Gives every region one permanent learner, by a placement rule. */
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { DEFAULT_RULE, type Rule } from "../../engine/placement/policy/rules.ts";
import { later } from "../cluster/later.ts";
import type { World } from "../kernel/world.ts";
import { leaderOf, order } from "../cluster/admin.ts";

const RULE: Rule = { ...DEFAULT_RULE, id: "permanent-learner", role: "learner", count: 1 };
const RETRY_US = 300_000;

export const hasLearnerRule = ({ policy }: Catalog): boolean =>
  policy.rules.rules.some(({ id }) => id === RULE.id);

/** Repeats the order until the placement driver has the rule. */
export function setLearnerRule(world: World): void {
  const leader = leaderOf(world);
  if (leader?.state !== undefined) {
    if (hasLearnerRule(leader.state.catalog)) return;
    const edits = [{ type: "set_rule", rule: RULE }] as const;
    order(world, leader, { type: "change_policy", changes: [{ type: "edit_rules", edits }] });
  }
  later(world, RETRY_US, "learner rule", () => setLearnerRule(world));
}
