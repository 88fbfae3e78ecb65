/** Which members of the placement driver have what the others count on. */
import type { PeerId } from "../../engine/base/ids.ts";
import { memberOf } from "../../engine/placement/catalog/peers.ts";
import type { PlacementMachine, World } from "../kernel/world.ts";
import { isLostBy } from "./exemptions/gone.ts";
import { committedConfiguration } from "./exemptions/lost-quorum.ts";
import { groupChecker } from "../checkers/group.ts";

/**
 * The voters that have not lost their disks since. None before the cluster is founded. PD cannot
 * shorten this list to avoid a fault: a voter leaves only on an order, and convergence requires
 * that each member gets its vote.
 */
export function wholeMembers(world: World): readonly PlacementMachine[] {
  const group = groupChecker(world).groups.get(0);
  const voters = (group && committedConfiguration(group)?.voters) ?? [];
  return world.members.filter((machine) =>
    voters.some((peer) => memberOf(peer) === machine.id && hasPeer(world, machine, peer)),
  );
}

/** Whether the machine still has the disk with which it was this peer. */
export function hasPeer(world: World, machine: PlacementMachine, peer: PeerId): boolean {
  const seen = groupChecker(world).groups.get(0)?.members.get(peer);
  const loss = machine.losses.at(-1);
  return seen !== undefined && (loss === undefined || !isLostBy(loss, seen.incarnation));
}
