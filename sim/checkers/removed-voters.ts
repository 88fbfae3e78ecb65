/** PD accepts no rearrangement whose voters would have no quorum without removed stores. */
import { runningOperators } from "../../engine/placement/admin/queries.ts";
import { runningOperator } from "../../engine/placement/schedule/operators/controller.ts";
import { StoreState } from "../../engine/protocol/gen/metapb.ts";
import { PLACEMENT_STEPPED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { passed, violated } from "./verdict.ts";

export function watchRemovedVoters(world: World): void {
  on(world, PLACEMENT_STEPPED, (_, { machine, before, after: { leadership }, inputs }) => {
    if (leadership === undefined || !inputs.some(({ type }) => type === "admin")) return;
    const removed = before.catalog.stores.filter(({ state }) => state === StoreState.Tombstone);
    if (removed.length === 0) return;
    for (const { region, plan } of runningOperators(leadership)) {
      const old = before.leadership && runningOperator(before.leadership, region);
      const goal = plan.steps.findLast((step) => step.type === "change_roles");
      if (old?.plan === plan || plan.unchecked !== true || goal === undefined) continue;
      const lost = removed.filter(({ id }) => goal.voters.includes(id)).length;
      const text = `${machine.name} gives ${lost} of the ${goal.voters.length} votes of region ${region} to removed stores`;
      if (2 * lost < goal.voters.length) passed(world, "administration");
      else violated(world, "administration", text, { nodes: [machine.name], group: region });
    }
  });
}
