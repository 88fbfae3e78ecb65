/**
 * Servers that share a socket and a switch: the n-th store and the n-th member of the placement
 * driver stand in rack n of three. A rack loses its power or its links at once. Where stores share
 * hosts, a host fails in the same way, with the member of its number.
 */
import { RACKS } from "../cluster/configs.ts";
import { restart } from "../kernel/machines/process.ts";
import type { Machine } from "../kernel/world.ts";
import { cut, mend } from "../network/network.ts";
import { below, between, chance } from "../base/random.ts";
import { machineCalled, nodesOf } from "../cluster/targets.ts";
import { bothWays } from "../network/topology.ts";
import { type TimedFault, lasting } from "./definition.ts";

export interface RackFaultEvent {
  readonly type: "rack";
  /** The rack's name, such as `rack 2`. */
  readonly rack: string;
  readonly loses: "power" | "network";
  /** The rack's servers, and how long after the end of a power loss each one starts. */
  readonly servers: readonly { readonly machine: string; readonly afterUs: number }[];
}

export const RACK: TimedFault<{ readonly type: "rack" }, RackFaultEvent> = {
  types: ["rack"],
  events: { rack: { rack: "text", loses: "text", servers: "list" } },
  draw(world, random) {
    const { hosts } = world.knobs;
    const racks = hosts || Math.min(RACKS, Math.max(world.stores.length, world.members.length));
    const number = below(random, racks);
    const inRack = (machines: readonly Machine[]): readonly Machine[] =>
      machines.filter((_, i) => i % racks === number);
    return {
      type: "rack",
      rack: `${hosts === 0 ? "rack" : "host"} ${number + 1}`,
      loses: chance(random, 500_000) ? "power" : "network",
      servers: [...inRack(world.stores), ...inRack(world.members)].map(({ name }) => ({
        machine: name,
        afterUs: between(random, 0, 500_000),
      })),
    };
  },
  inject(world, { servers, loses }, lastsUs) {
    const inside = servers.flatMap(({ machine: name, afterUs }) => {
      const machine = machineCalled(world, name);
      return machine === undefined ? [] : { machine, afterUs };
    });
    if (inside.length === 0) return undefined;
    if (loses === "network") {
      const within = inside.map(({ machine }) => machine.node);
      const others = nodesOf(world, "servers").filter((node) => !within.includes(node));
      const links = bothWays(within, others);
      cut(world.network, links);
      return { end: () => mend(world.network, links) };
    }
    for (const { machine, afterUs } of inside) restart(world, machine, "power", lastsUs + afterUs);
    return { end: undefined };
  },
  describe(event, lastsUs) {
    const names = event.servers.map(({ machine }) => machine).join(", ");
    return `${event.rack} (${names}) loses its ${event.loses} ${lasting(lastsUs)}`;
  },
};
