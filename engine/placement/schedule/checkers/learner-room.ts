/** Finds a voter to move when voters occupy all the stores that a rule's learner may use. */
import type { RegionInfo } from "../../catalog/registry.ts";
import { type RegionFit, rivalsOf } from "../cluster/fit.ts";
import { keepsIsolation } from "../cluster/store-pool.ts";
import { viewOf } from "../cluster/view.ts";
import { isFull, isHealthy, ruleRejection, selectStore } from "../filters/filters.ts";
import type { CheckerContext } from "./state.ts";
import { surplusVoters, votingRules } from "./voters.ts";

/** The voter on `from` can become the learner once `to` votes. Its rule loses no isolation. */
export function moveForLearner(
  context: CheckerContext,
  info: RegionInfo,
  fit: RegionFit,
): { readonly from: number; readonly to: number } | undefined {
  if (!isHealthy(info) || fit.orphans.length > 0 || surplusVoters(info, fit) !== 0)
    return undefined;
  const lacking = fit.rules.filter(
    ({ rule, peers }) => rule.role === "learner" && peers.length < rule.count,
  );
  const mayHoldLearner = (id: number): boolean =>
    lacking.some(({ rule, pool, peers }) => {
      const store = viewOf(context).stores.get(id)!;
      return (
        ruleRejection(pool, rule, store, peers, peers) === undefined && !isFull(context, store)
      );
    });
  for (const { rule, pool, peers } of votingRules(fit))
    for (const { storeId: from } of peers.filter(({ storeId }) => mayHoldLearner(storeId))) {
      const others = peers.filter(({ storeId }) => storeId !== from);
      const to = selectStore(context, info, rule, others, rivalsOf(fit.rules, rule));
      if (
        to !== undefined &&
        !isFull(context, to) &&
        keepsIsolation(pool, rule, from, to.id, others)
      )
        return { from, to: to.id };
    }
  return undefined;
}
