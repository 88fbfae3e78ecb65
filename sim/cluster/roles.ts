/** The running nodes that have a role, such as "leader" or "pd". */
import type { World } from "../kernel/world.ts";
import { placedReplicas } from "./replicas.ts";
import { isGone } from "./targets.ts";

export function nodesWithRole(world: World, role: string): readonly { readonly name: string }[] {
  if (role === "client")
    return world.clients.filter((one) => isClient(one.name) && !isGone(world, one));
  if (role === "leader" || role === "follower") {
    const wanted = [...placedReplicas(world).values()]
      .flat()
      .filter(({ machine, replica }) => machine.status === "up" && replica.raft.role === role);
    return [...new Set(wanted.map(({ machine }) => machine))];
  }
  const leaders = world.members.filter(({ state }) => state?.raft.role === "leader");
  const machines = { "pd leader": leaders, pd: world.members, store: world.stores }[role];
  return (machines ?? world.servers).filter(({ status }) => status === "up");
}

export const isClient = (name: string): boolean => name.startsWith("client");
