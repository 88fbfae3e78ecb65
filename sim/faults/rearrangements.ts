/** An administrator moves several peers of a region at once, through a joint configuration. */
import { runningOperators } from "../../engine/placement/admin/queries.ts";
import { PeerRole } from "../../engine/protocol/gen/metapb.ts";
import type { World } from "../kernel/world.ts";
import { chance, pick } from "../base/random.ts";
import { leaderOf, order } from "../cluster/admin.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { type Rearrangement, rearrange } from "../workloads/operators.ts";
import type { TimedFault } from "./definition.ts";
import { on } from "../kernel/run-state.ts";
import { AWAITING_CONVERGENCE } from "../cluster/phases.ts";

/** In millionths: to stay what it is, and else to go rather than to become something else. */
const STAYS = 600_000;
const GOES = 400_000;
/** The chance that a store without a peer gets one, and that this peer is a voter at once. */
const COMES = 400_000;
const VOTES = 700_000;

export const REARRANGE_REGION: TimedFault<{ readonly type: "rearrange_region" }, Rearrangement> = {
  types: ["rearrange_region"],
  events: { rearrange_region: { region: "number", voters: "list", learners: "list" } },
  /**
   * Any arrangement that has a voter; most have something in common with the one before it, and
   * differ in more than one voter.
   */
  draw(world, random) {
    const replicas = replicasOf(pick(random, world.stores));
    if (replicas.length === 0) return undefined;
    const { region } = pick(random, replicas);
    const voters: string[] = [];
    const learners: string[] = [];
    for (const store of world.stores) {
      const peer = region.peers.find(({ storeId }) => storeId === store.id);
      if (peer === undefined) {
        if (chance(random, COMES)) (chance(random, VOTES) ? voters : learners).push(store.name);
        continue;
      }
      const isLearner = peer.role === PeerRole.Learner;
      if (chance(random, STAYS)) (isLearner ? learners : voters).push(store.name);
      else if (!chance(random, GOES)) (isLearner ? voters : learners).push(store.name);
    }
    if (voters.length === 0) return undefined;
    return { type: "rearrange_region", region: region.id, voters, learners };
  },
  inject: (world, event) => (rearrange(world, event) ? { end: undefined } : undefined),
  describe({ region, voters, learners }) {
    const others = learners.length === 0 ? "" : `, learners on ${learners.join(", ")}`;
    return `the operator wants region ${region} to have voters on ${voters.join(", ")}${others}`;
  },
  isMild: () => true,
  install: (world) => on(world, AWAITING_CONVERGENCE, cancelStalledRearrangements),
};

/**
 * A rearrangement waits for its new voters to catch up, whatever their health. With production's
 * timers the operator cancels one that waits for a store that is not healed, instead of waiting
 * ten minutes for its timeout. Call it repeatedly.
 */
function cancelStalledRearrangements(world: World): void {
  const leader = leaderOf(world);
  const leadership = leader?.state?.leadership;
  if (!world.knobs.productionTimers || leader === undefined || leadership === undefined) return;
  const isLeftOut = (id: number): boolean =>
    world.stores.some((store) => store.id === id && leftOutOf(world).has(store));
  for (const { region, plan, current, order: sent } of runningOperators(leadership)) {
    const step = plan.steps[current];
    if (plan.unchecked !== true || sent !== undefined || step?.type !== "change_roles") continue;
    if (step.voters.some(isLeftOut)) order(world, leader, { type: "cancel_operator", region });
  }
}
