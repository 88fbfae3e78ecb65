/** An administrator transfers the leadership of a random region, or of PD. */
import { chance, pick } from "../base/random.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { type Transfer, transfer } from "../workloads/operators.ts";
import type { TimedFault } from "./definition.ts";

export const TRANSFER_LEADER: TimedFault<{ readonly type: "transfer_leader" }, Transfer> = {
  types: ["transfer_leader"],
  events: {
    transfer_placement: { member: "text" },
    transfer_region: { region: "number", store: "text" },
  },
  draw(world, random) {
    if (world.members.length > 1 && chance(random, 300_000)) {
      return { type: "transfer_placement", member: pick(random, world.members).name };
    }
    const store = pick(random, world.stores);
    const replicas = replicasOf(store);
    if (replicas.length === 0) return undefined;
    const region = pick(random, replicas).region.id;
    return { type: "transfer_region", region, store: store.name };
  },
  inject: (world, event) => (transfer(world, event) ? { end: undefined } : undefined),
  describe: (event) =>
    event.type === "transfer_placement"
      ? `the operator wants ${event.member} to lead the placement driver`
      : `the operator wants ${event.store} to lead region ${event.region}`,
  isMild: () => true,
};
