/**
 * Host isolation: no configuration that a replica applies has two voters on one host. The halves of
 * a joint configuration count separately, because each needs its own majority. Hosts are the
 * simulator's own, not those that PD derives from labels.
 */
import { PeerRole, type Region } from "../../engine/protocol/gen/metapb.ts";
import { hostOf } from "../cluster/configs.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { passed, violated, checkName } from "./verdict.ts";
import { on } from "../kernel/run-state.ts";
import { REPLICA_CHANGED } from "../kernel/events.ts";

const CHECK = checkName("host isolation");

export function watchHosts(world: World): void {
  on(world, REPLICA_CHANGED, (_, machine, before, { region }) => {
    if (region.peers !== before?.region.peers) checkHosts(world, machine, region);
  });
}

export function checkHosts(world: World, machine: StoreMachine, region: Region): void {
  if (world.knobs.hosts === 0) return;
  passed(world, CHECK);
  for (const half of [PeerRole.IncomingVoter, PeerRole.DemotingVoter]) {
    const voters = new Map<number, number>();
    for (const { storeId, role } of region.peers) {
      const store = world.stores.find(
        ({ id, losses }) => id === storeId || losses.some((loss) => loss.store === storeId),
      );
      if (store === undefined || (role !== PeerRole.Voter && role !== half)) continue;
      const host = hostOf(world.knobs, store.node);
      const other = voters.get(host);
      if (other !== undefined) {
        const text = `region ${region.id} has voters on store ids ${other} and ${storeId}, both on host ${host + 1}`;
        return violated(world, CHECK, text, { nodes: [machine.name], group: region.id });
      }
      voters.set(host, storeId);
    }
  }
}
