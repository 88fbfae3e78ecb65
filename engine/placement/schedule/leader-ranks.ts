/** Tells a store that stops which stores should get its leaders, because it knows no rules. */
import { EMPTY_KEY } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import type { LeaderRanks, RankedRange } from "../../protocol/gen/pdpb.ts";
import type { Rule } from "../policy/rules.ts";
import { poolOf } from "./cluster/store-pool.ts";
import { rulesAt, type StoreInfo, viewOf } from "./cluster/view.ts";
import { acceptsLeaders, type FilterContext } from "./filters/filters.ts";
import { statsOf } from "./filters/scores.ts";

/** Bounds the work and the reply: the ranks of all ranges, and the bytes of their keys. */
const BUDGET: number = 1 << 18;
const LAST_RANK = 6;

/** By role: leader, voter, any other. Within a role, the stores that accept leaders come first. */
export function leaderRanks(context: FilterContext): LeaderRanks {
  const view = viewOf(context);
  const stores = [...view.stores.values()].filter(({ health }) => health !== "gone");
  const penalties = stores.map((store) => {
    if (statsOf(context, store)?.isStopping === true) return LAST_RANK;
    return acceptsLeaders(context, store) ? 0 : 1;
  });
  const ranksUnder = (rules: readonly Rule[]): number[] => {
    const [leaders, voters] = ["leader", "voter"].map((wanted) => {
      const pools = rules.filter(({ role }) => role === wanted).map((rule) => poolOf(view, rule));
      return ({ id }: StoreInfo): boolean => pools.some(({ locations }) => locations.has(id));
    });
    return stores.map((store, i) => {
      const role = leaders!(store) ? 0 : voters!(store) ? 1 : 2;
      return Math.min(LAST_RANK, 2 * role + penalties[i]!);
    });
  };
  const ranges: RankedRange[] = [];
  let budget = BUDGET;
  for (const [startKey] of tree.entries(view.source.policy.rules.index, EMPTY_KEY)) {
    budget -= stores.length + startKey.length;
    // Without ranks, all stores are equal in the remaining ranges.
    const ranks = budget < 0 ? [] : ranksUnder(rulesAt(view, startKey));
    const previous = ranges.at(-1)?.ranks;
    if (previous?.length !== ranks.length || ranks.some((rank, i) => rank !== previous[i]))
      ranges.push({ startKey, ranks });
    if (budget < 0) break;
  }
  return { stores: stores.map(({ id }) => id), ranges };
}
