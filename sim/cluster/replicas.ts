/** Finds the replicas on the simulated stores. */
import { Context } from "../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, Region } from "../../engine/protocol/gen/metapb.ts";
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
    for (const replica of replicas)
      regions.getOrInsertComputed(replica.region.id, () => []).push({ machine, replica });
  }
  return regions;
}

/** Builds the context of a request to `peer`. */
export const contextOf = (
  { id, regionEpoch }: Region,
  peer: Peer,
  more: Partial<Context> = {},
): Context => Context.make({ regionId: id, regionEpoch, peer, ...more });
