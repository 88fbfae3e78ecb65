/** An administrator transfers the leadership of a random region, or of PD. */
import type { World } from "../kernel/world.ts";
import { type Random, chance, pick } from "../base/random.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { type Transfer, transfer } from "../workloads/operators.ts";
import type { TimedFault } from "./definition.ts";
import { unreachable } from "../../engine/base/assert.ts";

export const TRANSFER_LEADER: TimedFault<{ readonly type: "transfer_leader" }, Transfer> = {
  types: ["transfer_leader"],
  events: {
    transfer_placement: { member: "text" },
    transfer_region: { region: "number", store: "text" },
  },
  draw: drawTransfer,
  inject: (world, event) => (transfer(world, event) ? { end: undefined } : undefined),
  describe(event) {
    switch (event.type) {
      case "transfer_placement":
        return `the operator wants ${event.member} to lead the placement driver`;
      case "transfer_region":
        return `the operator wants ${event.store} to lead region ${event.region}`;
      default:
        return unreachable(event);
    }
  },
  isMild: () => true,
};

function drawTransfer(world: World, random: Random): Transfer | undefined {
  if (world.members.length > 1 && chance(random, 300_000)) {
    return { type: "transfer_placement", member: pick(random, world.members).name };
  }
  const store = pick(random, world.stores);
  const replicas = replicasOf(store);
  if (replicas.length === 0) return undefined;
  const region = pick(random, replicas).region.id;
  return { type: "transfer_region", region, store: store.name };
}
