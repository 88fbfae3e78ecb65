/** Selects the targets of faults, and finds nodes by name. */
import type { Clock } from "../clock/clock.ts";
import type { Client, Machine, StoreMachine, World } from "../kernel/world.ts";
import { nameOf } from "../kernel/names.ts";
import type { Link } from "../network/topology.ts";

/** A directed link by the names of its ends. */
export type NamedLink = readonly [from: string, to: string];

export const machinesOf = (world: World, among: Among): readonly Machine[] =>
  among === "stores" || among === "members" ? world[among] : world.servers;

/** The nodes that a fault is about, by their numbers in the network. */
export function nodesOf(world: World, among: Among): readonly number[] {
  const servers = machinesOf(world, among).map(({ node }) => node);
  return among === "everyone" ? [...servers, ...world.clients.map(({ node }) => node)] : servers;
}

export const machineCalled = (world: World, name: string): Machine | undefined =>
  world.servers.find((machine) => machine.name === name);

export const storeCalled = (world: World, name: string): StoreMachine | undefined =>
  world.stores.find((machine) => machine.name === name);

export const clientCalled = (world: World, name: string): Client | undefined =>
  world.clients.find((client) => client.name === name);

/** Whether the client has crashed permanently. */
export const isGone = (world: World, client: Client): boolean =>
  world.pausedClients.get(client) === Number.POSITIVE_INFINITY;

/** The nodes with their own clocks: servers, and processes of a user's program. */
export const clocksOf = (
  world: World,
): readonly { readonly name: string; readonly clock: Clock }[] => [
  ...world.servers,
  ...world.clients.flatMap(({ name, guest }) =>
    guest === undefined ? [] : { name, clock: guest.clock },
  ),
];

export const namedLinks = (world: World, links: readonly Link[]): NamedLink[] =>
  links.map(([from, to]) => [nameOf(world, from), nameOf(world, to)]);

/** Omits links whose nodes do not exist. */
export function linksCalled(world: World, links: readonly NamedLink[]): Link[] {
  const nodes = new Map([...world.servers, ...world.clients].map(({ name, node }) => [name, node]));
  return links.flatMap(([from, to]): Link[] => {
    const source = nodes.get(from);
    const target = nodes.get(to);
    return source === undefined || target === undefined ? [] : [[source, target]];
  });
}

export type Among = "stores" | "members" | "servers" | "everyone";

/** Servers by name, clients by their number. */
export function listed(names: readonly string[]): string {
  const servers = names.filter((name) => name.includes(" "));
  const clients = names.length - servers.length;
  if (clients > 0) servers.push(`${clients} client${clients === 1 ? "" : "s"}`);
  return servers.join(", ");
}
