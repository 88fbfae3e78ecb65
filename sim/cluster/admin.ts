/** An administrator's commands to PD. They bypass the network. */
import type { Ticket } from "../../engine/base/ids.ts";
import type { AdminOrder } from "../../engine/placement/types.ts";
import type { PlacementMachine, World } from "../kernel/world.ts";
import { givePlacement } from "../kernel/inbox.ts";

export function leaderOf(world: World): PlacementMachine | undefined {
  return world.members.find(
    ({ state, status }) => status === "up" && state?.raft.role === "leader",
  );
}

export function order(world: World, member: PlacementMachine, what: AdminOrder): void {
  givePlacement(world, member, {
    type: "admin",
    ticket: member.nextTicket++ as Ticket,
    order: what,
  });
}

/** Does nothing while PD has no leader. */
export function orderLeader(world: World, what: AdminOrder): void {
  const leader = leaderOf(world);
  if (leader !== undefined) order(world, leader, what);
}
