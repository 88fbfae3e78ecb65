/** The servers that are not healed when the faults end. */
import type { Machine, World } from "../kernel/world.ts";
import { isCut } from "../network/network.ts";
import { perRun, type PerRun } from "../kernel/run-state.ts";
import { faultLog } from "./fault-log.ts";

/** What is wrong permanently with a server that is left out. */
export type PermanentFault =
  /** The server keeps its current faults, if any. */
  | "as it is"
  | "down"
  | "still"
  /** No link to another server works. */
  | "cut off"
  /** The server cannot send (`mute`), or cannot receive (`deaf`). */
  | "mute"
  | "deaf"
  | "slow disk";

export type LeftOut = ReadonlyMap<Machine, PermanentFault>;

/** All servers are healed. */
export const EVERYBODY: LeftOut = new Map();

const state = perRun(() => ({ leftOut: EVERYBODY }));

export const leftOutOf = (world: World): LeftOut => state(world).leftOut;

export function setLeftOut(world: World, leftOut: LeftOut): void {
  state(world).leftOut = leftOut;
}

/** Whether a server is in the core, or is up and connected to it. */
export const takesPart = (world: World, machine: Machine): boolean =>
  !leftOutOf(world).has(machine) || (machine.status === "up" && linksOf(world, machine) === "");

/** Describes the server's cut links with the core. Empty if there are none. */
export function linksOf(world: World, { node }: Machine): string {
  const { network, servers } = world;
  const leftOut = leftOutOf(world);
  const other = servers.find((machine) => !leftOut.has(machine))?.node;
  if (other === undefined) return "";
  const out = isCut(network, node, other);
  const into = isCut(network, other, node);
  if (out && into) return "it is cut off";
  return out ? "it cannot send" : into ? "it cannot receive" : "";
}

/** The servers that a fault has taken away for good. They are always left out. */
export const goneServers: PerRun<Set<Machine>> = perRun(() => new Set());

export const hasLostMachine = (world: World): boolean =>
  faultLog(world).some(({ event }) => event.type === "lose_machine");
