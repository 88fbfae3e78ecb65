/**
 * Servers that share a socket and a switch: the n-th store and the n-th member of the placement
 * driver stand in rack n of three. A rack loses its power or its links at once. Where stores share
 * hosts, a host fails in the same way, with the member of its number.
 */
import { RACKS } from "../cluster/configs.ts";
import { isAlive } from "../kernel/inbox.ts";
import { crash, startLater } from "../kernel/machines/process.ts";
import type { Machine, World } from "../kernel/world.ts";
import { cut, mend } from "../network/network.ts";
import type { Link } from "../network/topology.ts";
import { between, chance, pick, type Random } from "../base/random.ts";
import { machineCalled } from "../cluster/targets.ts";
import { type InjectedFault, type TimedFault, lasting } from "./definition.ts";

export interface RackFaultEvent {
  readonly type: "rack";
  /** What it is called, as `rack 2`. */
  readonly rack: string;
  readonly loses: "power" | "network";
  /** Its servers, and how long after the end of a power loss each one starts. */
  readonly servers: readonly { readonly machine: string; readonly afterUs: number }[];
}

export const RACK: TimedFault<{ readonly type: "rack" }, RackFaultEvent> = {
  types: ["rack"],
  events: { rack: { rack: "text", loses: "text", servers: "list" } },
  draw: drawRack,
  inject: failRack,
  describe(event, lastsUs) {
    const names = event.servers.map(({ machine }) => machine).join(", ");
    return `${event.rack} (${names}) loses its ${event.loses} ${lasting(lastsUs)}`;
  },
};

function drawRack(world: World, random: Random): RackFaultEvent {
  const { hosts } = world.knobs;
  const racks = hosts || Math.min(RACKS, Math.max(world.stores.length, world.members.length));
  const number = pick(
    random,
    Array.from({ length: racks }, (_, i) => i),
  );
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
}

function failRack(
  world: World,
  { servers, loses }: RackFaultEvent,
  lastsUs: number,
): InjectedFault | undefined {
  const inside = servers.flatMap(({ machine: name, afterUs }) => {
    const machine = machineCalled(world, name);
    return machine === undefined ? [] : { machine, afterUs };
  });
  if (inside.length === 0) return undefined;
  if (loses === "network") {
    const within = new Set(inside.map(({ machine }) => machine));
    const links = world.servers
      .filter((other) => !within.has(other))
      .flatMap((other) =>
        inside.flatMap(({ machine }): Link[] => [
          [machine.node, other.node],
          [other.node, machine.node],
        ]),
      );
    cut(world.network, links);
    return { end: () => mend(world.network, links) };
  }
  for (const { machine, afterUs } of inside) {
    if (isAlive(machine)) crash(world, machine, "power");
    startLater(world, machine, lastsUs + afterUs);
  }
  return { end: undefined };
}
