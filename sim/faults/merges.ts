/** An administrator merges a region into a neighbour, whatever their sizes. */
import { all, byId } from "../../engine/placement/catalog/registry.ts";
import { arrangementOf } from "../../engine/placement/schedule/operators/operator.ts";
import { withheld } from "../cluster/fault-limits.ts";
import type { World } from "../kernel/world.ts";
import { below, chance, type Random } from "../base/random.ts";
import { isMostlyWell } from "../liveness/damage-budget.ts";
import type { InjectedFault, TimedFault } from "./definition.ts";
import { leaderOf, order } from "../cluster/admin.ts";

export interface MergeOrder {
  readonly type: "merge_region";
  readonly source: number;
  readonly target: number;
}

/** In a scenario with this fault, PD merges sooner too. */
export const MERGE_REGION: TimedFault<{ readonly type: "merge_region" }, MergeOrder> = {
  types: ["merge_region"],
  events: { merge_region: { source: "number", target: "number" } },
  draw: drawMerge,
  inject: orderMerge,
  describe: (event) => `the operator merges region ${event.source} into region ${event.target}`,
  isMild: () => true,
};

export function drawMerge(world: World, random: Random): MergeOrder | undefined {
  const registry = leaderOf(world)?.state?.leadership?.registry;
  const ids = registry === undefined ? [] : [...all(registry)].map(({ region }) => region.id);
  if (ids.length < 2) return undefined;
  const left = below(random, ids.length - 1);
  const [source, target] = chance(random, 500_000) ? [left, left + 1] : [left + 1, left];
  return { type: "merge_region", source: ids[source]!, target: ids[target]! };
}

export function orderMerge(
  world: World,
  { source, target }: MergeOrder,
): InjectedFault | undefined {
  const leader = leaderOf(world);
  const registry = leader?.state?.leadership?.registry;
  const info = registry === undefined ? undefined : byId(registry, target);
  // The source moves to the target's stores, which must keep a majority of undamaged copies.
  if (leader === undefined || info === undefined) return undefined;
  if (!isMostlyWell(world, arrangementOf(info)))
    return withheld(world, "merge_region", "faults have struck half of the target's stores");
  order(world, leader, {
    type: "add_operator",
    region: source,
    request: { type: "merge-region", target },
  });
  return { end: undefined };
}
