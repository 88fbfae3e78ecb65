/**
 * Orders of an operator to the placement driver, given at bad moments: leadership is moved, regions
 * are rearranged, stores are drained. They are given to whichever member leads; what becomes of
 * them nobody waits for.
 */
import { runningOperators } from "../../engine/placement/admin/queries.ts";
import { PeerRole, StoreState } from "../../engine/protocol/gen/metapb.ts";
import type { World } from "../kernel/world.ts";
import type { Random } from "../random.ts";
import { isMostlyWell } from "../liveness/damage-budget.ts";
import { loseDisk, startLater } from "../kernel/machines/process.ts";
import { narrate } from "../trace/trace.ts";
import { chance, pick } from "../random.ts";
import { storeCalled } from "../cluster/targets.ts";
import { leaderOf, order } from "../cluster/admin.ts";
import type { InjectedFault } from "./definition.ts";
import { replicasOf } from "../cluster/replicas.ts";

export type Order =
  | { readonly type: "transfer_placement"; readonly member: string }
  | { readonly type: "transfer_region"; readonly region: number; readonly store: string }
  /** Voters and learners are to be on these stores, all at once. */
  | {
      readonly type: "rearrange_region";
      readonly region: number;
      readonly voters: readonly string[];
      readonly learners: readonly string[];
    }
  | { readonly type: "drain_store"; readonly store: string };

export function drawTransfer(world: World, random: Random): Order | undefined {
  if (world.members.length > 1 && chance(random, 300_000)) {
    return { type: "transfer_placement", member: pick(random, world.members).name };
  }
  const store = pick(random, world.stores);
  const replicas = replicasOf(store);
  if (replicas.length === 0) return undefined;
  const region = pick(random, replicas).region.id;
  return { type: "transfer_region", region, store: store.name };
}

export function transfer(
  world: World,
  faultEvent: Extract<Order, { type: "transfer_placement" | "transfer_region" }>,
): InjectedFault | undefined {
  const leader = leaderOf(world);
  if (leader === undefined) return undefined;
  if (faultEvent.type === "transfer_placement") {
    const to = world.members.find(({ name }) => name === faultEvent.member);
    if (to === undefined) return undefined;
    order(world, leader, { type: "transfer_leadership", to: to.id });
    return { end: undefined };
  }
  const { region } = faultEvent;
  const store = storeCalled(world, faultEvent.store);
  if (store === undefined) return undefined;
  order(world, leader, { type: "transfer_region_leader", region, store: store.id });
  return { end: undefined };
}

/** In millionths: to stay what it is, and else to go rather than to become something else. */
const STAYS = 600_000;
const GOES = 400_000;
/** Of a store without a peer to get one, and of that to be a voter at once. */
const COMES = 400_000;
const VOTES = 700_000;

/**
 * Any arrangement that has a voter; most have something in common with the one before it, and
 * differ in more than one voter.
 */
export function drawRearrangement(world: World, random: Random): Order | undefined {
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
}

export function rearrange(
  world: World,
  { region, voters, learners }: Extract<Order, { type: "rearrange_region" }>,
): InjectedFault | undefined {
  const leader = leaderOf(world);
  const ids = (names: readonly string[]): number[] =>
    names.flatMap((name) => storeCalled(world, name)?.id ?? []).filter((id) => id !== 0);
  const wanted = { voters: ids(voters), learners: ids(learners) };
  if (leader === undefined || wanted.voters.length === 0) return undefined;
  // Damage that nobody has come upon yet would be all that is left.
  if (!isMostlyWell(world, wanted)) return undefined;
  order(world, leader, { type: "rearrange_region", region, ...wanted });
  return { end: undefined };
}

const REPLACEMENT_US = 200_000;

export const drawDrain = (world: World, random: Random): Order => ({
  type: "drain_store",
  store: pick(random, world.stores).name,
});

export function drain(
  world: World,
  faultEvent: Extract<Order, { type: "drain_store" }>,
): InjectedFault | undefined {
  const leader = leaderOf(world);
  const store = storeCalled(world, faultEvent.store);
  if (leader === undefined || store === undefined || store.id === 0) return undefined;
  order(world, leader, { type: "set_store_state", store: store.id, state: "offline" });
  const end = (): void => endDrain(world, store.id);
  return { end };
}

/**
 * Ends every drain that the PD leader knows of. Call it repeatedly: PD may have no leader when the
 * faults end. With production's timers the operator also deletes the stores that lost their disks,
 * instead of waiting half an hour for PD to replace their peers.
 */
export function endDrains(world: World): void {
  const leader = leaderOf(world);
  if (leader?.state === undefined) return;
  for (const { id, state } of leader.state.catalog.stores) {
    if (world.stores.some((store) => store.id === id)) {
      if (state !== StoreState.Up) endDrain(world, id);
    } else if (world.knobs.productionTimers && state === StoreState.Up && wasLost(world, id)) {
      order(world, leader, { type: "set_store_state", store: id, state: "offline" });
    }
  }
}

/**
 * A rearrangement waits for its new voters to catch up, whatever their health. With production's
 * timers the operator cancels one that waits for a store that is not healed, instead of waiting
 * ten minutes for its timeout. Call it repeatedly.
 */
export function cancelStalledRearrangements(world: World): void {
  const leader = leaderOf(world);
  const leadership = leader?.state?.leadership;
  if (!world.knobs.productionTimers || leader === undefined || leadership === undefined) return;
  const isLeftOut = (id: number): boolean =>
    world.stores.some((store) => store.id === id && world.leftOut.has(store));
  for (const { region, plan, current, order: sent } of runningOperators(leadership)) {
    const step = plan.steps[current];
    if (plan.unchecked !== true || sent !== undefined || step?.type !== "change_roles") continue;
    if (step.voters.some(isLeftOut)) order(world, leader, { type: "cancel_operator", region });
  }
}

const wasLost = ({ stores }: World, id: number): boolean =>
  stores.some(({ losses }) => losses.some(({ store }) => store === id));

/** Takes a drain back, or replaces a store that has become a tombstone by an empty one. */
function endDrain(world: World, store: number): void {
  const leader = leaderOf(world);
  if (leader === undefined || store === 0) return;
  const machine = world.stores.find(({ id }) => id === store);
  const known = leader.state?.catalog.stores.find(({ id }) => id === store);
  if (known?.state !== StoreState.Tombstone)
    return order(world, leader, { type: "set_store_state", store, state: "up" });
  if (machine === undefined || world.leftOut.has(machine)) return;
  narrate(world.trace, world.timeUs, "cluster", `${machine.name} is a tombstone, and is replaced`);
  loseDisk(world, machine, "it was drained and replaced");
  startLater(world, machine, REPLACEMENT_US);
}
