/** Peers that can never be created, because their store must first split a region that is lost. */
import type { PeerId } from "../../../engine/base/ids.ts";
import { isEmptyRange, within } from "../../../engine/base/range.ts";
import { isInitialized } from "../../../engine/region/descriptor.ts";
import type { Group } from "../../checkers/group.ts";
import type { World } from "../../kernel/world.ts";
import type { Gone } from "./gone.ts";
import { type Placed, placedReplicas } from "../../cluster/replicas.ts";

/** `isLost` says of an older region whether it cannot go on. */
export function unbornOf(world: World, group: Group, isLost: (region: number) => boolean): Gone {
  const regions = placedReplicas(world);
  const peers = (regions.get(group.region) ?? []).flatMap(({ replica }) => replica.region.peers);
  const unborn = new Map<PeerId, string>();
  for (const { id, storeId } of peers) {
    if (group.members.has(id as PeerId)) continue;
    const ancestor = ancestorOn(regions, group, storeId);
    if (ancestor === undefined || !isLost(ancestor.replica.region.id)) continue;
    const { machine, replica } = ancestor;
    const why = `region ${replica.region.id} is lost, and has not been split there`;
    unborn.set(id as PeerId, `peer ${id} on ${machine.name} (${why})`);
  }
  return unborn;
}

/** The replica on a store that has keys of `group`, from before these were split off. */
export function ancestorOn(
  regions: ReadonlyMap<number, readonly Placed[]>,
  { range }: Group,
  store: number,
): Placed | undefined {
  if (range === undefined) return undefined;
  return [...regions.values()].flat().find(({ machine, replica }) => {
    const { startKey: start, endKey: end, regionEpoch } = replica.region;
    return (
      machine.id === store &&
      isInitialized(replica.region) &&
      (regionEpoch?.version ?? 0) < range.version &&
      !isEmptyRange(within({ start, end }, range))
    );
  });
}
