/** An administrator drains a store, then cancels that or replaces the tombstone. */
import { StoreState } from "../../engine/protocol/gen/metapb.ts";
import { forgetStoreCopies } from "../checkers/durability/quorums.ts";
import type { World } from "../kernel/world.ts";
import { pick } from "../base/random.ts";
import { loseDisk, startLater } from "../kernel/machines/process.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { storeCalled } from "../cluster/targets.ts";
import { leaderOf, order } from "../cluster/admin.ts";
import { type InjectedFault, type TimedFault, lasting } from "./definition.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { on, type PerRun, perRun } from "../kernel/run-state.ts";
import { AWAITING_CONVERGENCE } from "../cluster/phases.ts";

interface StoreDrain {
  readonly type: "drain_store";
  readonly store: string;
}

const REPLACEMENT_US = 200_000;

const drainedStores: PerRun<Set<number>> = perRun(() => new Set());

export const DRAIN_STORE: TimedFault<{ readonly type: "drain_store" }, StoreDrain> = {
  types: ["drain_store"],
  events: { drain_store: { store: "text" } },
  draw: (world, random) => ({ type: "drain_store", store: pick(random, world.stores).name }),
  inject: drain,
  describe: (event, lastsUs) => `the operator drains ${event.store} ${lasting(lastsUs)}`,
  isMild: () => true,
  install: (world) => on(world, AWAITING_CONVERGENCE, endDrains),
};

export function drain(world: World, faultEvent: StoreDrain): InjectedFault | undefined {
  const leader = leaderOf(world);
  const store = storeCalled(world, faultEvent.store);
  if (leader === undefined || store === undefined || store.id === 0) return undefined;
  order(world, leader, { type: "set_store_state", store: store.id, state: "offline" });
  drainedStores(world).add(store.id);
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
  // An administrator may have deleted a tombstone before its store is replaced.
  for (const id of leader.state.catalog.removedStores)
    if (drainedStores(world).has(id)) replaceStore(world, id);
  for (const { id, state } of leader.state.catalog.stores) {
    if (world.stores.some((store) => store.id === id)) {
      if (state !== StoreState.Up) endDrain(world, id);
    } else if (world.knobs.productionTimers && state === StoreState.Up && wasLost(world, id)) {
      order(world, leader, { type: "set_store_state", store: id, state: "offline" });
    }
  }
}

const wasLost = ({ stores }: World, id: number): boolean =>
  stores.some(({ losses }) => losses.some(({ store }) => store === id));

/** Takes a drain back, or replaces a store that has become a tombstone by an empty one. */
function endDrain(world: World, store: number): void {
  const leader = leaderOf(world);
  if (leader === undefined || store === 0) return;
  const known = leader.state?.catalog.stores.find(({ id }) => id === store);
  if (known?.state === StoreState.Tombstone) replaceStore(world, store);
  else order(world, leader, { type: "set_store_state", store, state: "up" });
}

function replaceStore(world: World, store: number): void {
  const machine = world.stores.find(({ id }) => id === store);
  if (machine === undefined || leftOutOf(world).has(machine)) return;
  narrateNow(world, "cluster", `${machine.name} is a tombstone, and is replaced`);
  loseDisk(world, machine, "it was drained and replaced");
  forgetStoreCopies(world, store);
  startLater(world, machine, REPLACEMENT_US);
}
