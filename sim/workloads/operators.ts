/** An administrator's commands that move leaders and peers. Each returns whether it was sent. */
import { withheld } from "../cluster/fault-limits.ts";
import type { World } from "../kernel/world.ts";
import { isMostlyWell } from "../liveness/damage-budget.ts";
import { mayRearrange } from "../liveness/loss-budget.ts";
import { storeCalled } from "../cluster/targets.ts";
import { leaderOf, order } from "../cluster/admin.ts";

export type Transfer =
  | { readonly type: "transfer_placement"; readonly member: string }
  | { readonly type: "transfer_region"; readonly region: number; readonly store: string };

/** Moves the voters and learners of a region to these stores, all at once. */
export interface Rearrangement {
  readonly type: "rearrange_region";
  readonly region: number;
  readonly voters: readonly string[];
  readonly learners: readonly string[];
}

export function transfer(world: World, command: Transfer): boolean {
  const leader = leaderOf(world);
  if (leader === undefined) return false;
  if (command.type === "transfer_placement") {
    const to = world.members.find(({ name }) => name === command.member);
    if (to === undefined) return false;
    order(world, leader, { type: "transfer_leadership", to: to.id });
    return true;
  }
  const { region } = command;
  const store = storeCalled(world, command.store);
  if (store === undefined) return false;
  order(world, leader, { type: "transfer_region_leader", region, store: store.id });
  return true;
}

export function rearrange(world: World, { region, voters, learners }: Rearrangement): boolean {
  const leader = leaderOf(world);
  const ids = (names: readonly string[]): number[] =>
    names.flatMap((name) => storeCalled(world, name)?.id ?? []).filter((id) => id !== 0);
  const wanted = { voters: ids(voters), learners: ids(learners) };
  if (leader === undefined || wanted.voters.length === 0) return false;
  // Otherwise only copies with undetected damage might remain.
  if (!isMostlyWell(world, wanted)) {
    withheld(world, "rearrange_region", "faults have struck half of the target's stores");
    return false;
  }
  if (!mayRearrange(world, wanted)) {
    withheld(world, "rearrange_region", "the order needs the vote of a lost store");
    return false;
  }
  order(world, leader, { type: "rearrange_region", region, ...wanted });
  return true;
}
