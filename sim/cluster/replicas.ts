/** Finds the replicas on the simulated stores. */
import type { Replica } from "../../engine/region/replica.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import * as idMap from "../../engine/base/id-map.ts";

/** The replicas of a store that is up, in order of region. */
export function replicasOf(machine: StoreMachine): Replica[] {
  return machine.state === undefined ? [] : idMap.values(machine.state.replicas.byId);
}

export interface Placed {
  readonly machine: StoreMachine;
  readonly replica: Replica;
}

/**
 * All replicas, by region. Of a store that is down those that it was last seen with, which it will
 * have again.
 */
export function placedReplicas(world: World): ReadonlyMap<number, readonly Placed[]> {
  const regions = new Map<number, Placed[]>();
  for (const machine of world.stores) {
    const replicas = machine.state === undefined ? machine.seen.values() : replicasOf(machine);
    for (const replica of replicas) {
      const placed = regions.get(replica.region.id);
      if (placed === undefined) regions.set(replica.region.id, [{ machine, replica }]);
      else placed.push({ machine, replica });
    }
  }
  return regions;
}
