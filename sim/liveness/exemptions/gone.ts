/** Members of groups that are gone permanently, and why. */
import type { PeerId } from "../../../engine/base/ids.ts";
import type { Group } from "../../checkers/group.ts";
import type { World, Loss } from "../../kernel/world.ts";
import { seconds } from "../../base/trace/trace.ts";
import { placedReplicas } from "../../cluster/replicas.ts";

/** Descriptions of a group's lost peers. */
export type Gone = ReadonlyMap<PeerId, string>;

export const isLostBy = (loss: Loss, incarnation: number): boolean =>
  loss.isRemoval === true || incarnation <= loss.incarnation;

/** Peers seen before the loss, and peers assigned to a lost store even if never created there. */
export function goneFrom(world: World, group: Group): Gone {
  const gone = new Map<PeerId, string>();
  const add = (peer: PeerId, server: string, loss: Loss | undefined): void => {
    if (loss === undefined || gone.has(peer)) return;
    gone.set(peer, `peer ${peer} on ${server} (${loss.why} at ${seconds(loss.timeUs)})`);
  };
  for (const { peer, machine, incarnation } of group.members.values()) {
    const loss = machine.losses.find((one) => isLostBy(one, incarnation));
    add(peer, machine.name, loss);
  }
  for (const { replica } of placedReplicas(world).get(group.region) ?? []) {
    for (const { id, storeId } of replica.region.peers) {
      for (const { name, losses } of world.stores) {
        add(
          id as PeerId,
          name,
          losses.find(({ store }) => store === storeId),
        );
      }
    }
  }
  return gone;
}

/** Describes the given lost peers. */
export const describeGone = (gone: Gone, peers: readonly PeerId[]): string =>
  peers.flatMap((peer) => gone.get(peer) ?? []).join(", ");
