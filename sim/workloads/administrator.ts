/**
 * An administrator who changes weights, evicts leaders, and adds and cancels operators at random.
 */
import { type AdminOrder, regions } from "../../engine/placement/index.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { later } from "../cluster/later.ts";
import type { World } from "../kernel/world.ts";
import { between, chance, pick, type Random } from "../base/random.ts";
import { leaderOf, order } from "../cluster/admin.ts";

export function startAdministrator(world: World): void {
  const random = seededDraws(world.decisions, "administrator");
  const act = (): void => {
    const leader = leaderOf(world);
    const known = leader?.state === undefined ? [] : regions(leader.state);
    if (leader !== undefined && known.length > 0)
      order(world, leader, drawOrder(world, random, pick(random, known).region.id));
    later(world, between(random, 100_000, 1_500_000), "administrator", act);
  };
  act();
}

function drawOrder(world: World, random: Random, region: number): AdminOrder {
  const store = pick(random, world.stores).id;
  const weight = (): number => pick(random, [1, 1, 1, 0, 0.5, 3]);
  return pick<AdminOrder>(random, [
    {
      type: "change_policy",
      changes: [{ type: "set_store_weight", store, leader: weight(), region: weight() }],
    },
    {
      type: "change_policy",
      changes: [{ type: "evict_leader", store, evict: chance(random, 300_000) }],
    },
    { type: "add_operator", region, request: { type: "scatter-region", group: "" } },
    { type: "add_operator", region, request: { type: "split-region", keys: [] } },
    {
      type: "add_operator",
      region,
      request: { type: "transfer-peer", from: store, to: pick(random, world.stores).id },
    },
    { type: "add_operator", region, request: { type: "add-peer", store } },
    { type: "cancel_operator", region: 0 },
  ]);
}
