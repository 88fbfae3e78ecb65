/**
 * Limits disk damage to what the engine must survive. A store is *sick* until its damaged files are
 * gone and no replica waits for a snapshot. Each region keeps a majority of voters on
 * healthy stores, also after any pending membership change or reduction of the replica count.
 */
import { isInitialized } from "../../engine/region/descriptor.ts";
import type { Arrangement } from "../../engine/placement/schedule/operators/operator.ts";
import { lacksCopyByFault } from "../checkers/durability/quorums.ts";
import { damagedReplicas } from "../cluster/injected-damage.ts";
import { arrangementsOf } from "./configurations.ts";
import { pendingChangesOf } from "./pending-changes.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { placedReplicas, replicasOf } from "../cluster/replicas.ts";
import { faultLimits } from "../cluster/fault-limits.ts";

/** Stores that may be damaged now, or damaged further. */
export function expendable(world: World): readonly StoreMachine[] {
  const sick = sickStores(world);
  const pendingChanges = pendingChangesOf(world);
  const regions = placedReplicas(world);
  return world.stores.filter((machine) => {
    const struck = new Set(sick).add(machine);
    const replicas = replicasOf(machine).filter(({ region }) => isInitialized(region));
    return (
      machine.status === "up" &&
      2 * struck.size < faultLimits(world).fewestReplicas &&
      replicas.length > 0 &&
      replicas.every(
        ({ region: { id } }) =>
          (sick.has(machine) || !lacksCopyByFault(world, id)) &&
          [...arrangementsOf(regions.get(id) ?? []), ...(pendingChanges.get(id) ?? [])].every(
            (arrangement) => isMostlyWell(world, arrangement, struck),
          ),
      )
    );
  });
}

/**
 * The stores with unrepaired damage, including those that a restart or a logged entry may still
 * quarantine. The whole store counts, because PD may move any region there, and a compaction of a
 * damaged table concerns every region in its range.
 */
export const sickStores = (world: World): ReadonlySet<StoreMachine> =>
  new Set(
    world.stores.filter(
      ({ id, disk }) =>
        disk.goesAstray ||
        disk.damaged().length > 0 ||
        damagedReplicas(world).some(
          (one) => one.store === id && one.repairedAt === Infinity && one.isPassing !== true,
        ),
    ),
  );

/** Whether a region that is arranged like this has a majority of voters on stores that are well. */
export function isMostlyWell(
  world: World,
  { voters }: Pick<Arrangement, "voters">,
  sick: ReadonlySet<StoreMachine> = sickStores(world),
): boolean {
  const well = world.stores.filter((store) => voters.includes(store.id) && !sick.has(store));
  return 2 * well.length > voters.length;
}
