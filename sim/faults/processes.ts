/** Faults of processes: crashes, losses of power, standstills. */
import { exemptHeartbeats } from "../checkers/heartbeats.ts";
import { isAlive } from "../kernel/inbox.ts";
import { crash, pause, resume, startLater } from "../kernel/machines/process.ts";
import type { World } from "../kernel/world.ts";
import { between, chance, pick, type Random } from "../random.ts";
import type { Fault } from "../scenario.ts";
import { clientCalled, isGone, machineCalled, machinesOf, type Among } from "../cluster/targets.ts";
import type { InjectedFault } from "./definition.ts";

export type ProcessFaultEvent = Crash | Blackout | Pause | PausedClient | CrashedClient;

interface Crash {
  readonly type: "crash";
  readonly machine: string;
  /** Whether what was not synced may be lost. */
  readonly power: boolean;
}

/** All servers go down within a moment and come back one by one. */
interface Blackout {
  readonly type: "blackout";
  readonly starts: readonly { readonly machine: string; readonly afterUs: number }[];
}

interface Pause {
  readonly type: "pause";
  readonly machine: string;
}

interface PausedClient {
  readonly type: "pause_client";
  readonly client: string;
}

interface CrashedClient {
  readonly type: "crash_client";
  readonly client: string;
  readonly restarts: boolean;
}

export function drawCrash(
  world: World,
  { of, power }: Extract<Fault, { type: "crash" }>,
  random: Random,
): Crash | undefined {
  const lossy = power === "always" || (power === "sometimes" && chance(random, 500_000));
  const candidates = machinesOf(world, of).filter(isAlive);
  if (candidates.length === 0) return undefined;
  return { type: "crash", machine: pick(random, candidates).name, power: lossy };
}

export function crashOne(
  world: World,
  { machine: name, power }: Crash,
  lastsUs: number,
): InjectedFault | undefined {
  const machine = machineCalled(world, name);
  if (machine === undefined || !isAlive(machine)) return undefined;
  crash(world, machine, power ? "power" : "process");
  startLater(world, machine, lastsUs);
  return { end: undefined };
}

export const drawBlackout = (world: World, lastsUs: number, random: Random): Blackout => ({
  type: "blackout",
  starts: world.servers.map(({ name }) => ({
    machine: name,
    afterUs: lastsUs + between(random, 0, 500_000),
  })),
});

export function blackOut(world: World, { starts }: Blackout): InjectedFault {
  for (const { machine: name, afterUs } of starts) {
    const machine = machineCalled(world, name);
    if (machine === undefined) continue;
    if (isAlive(machine)) crash(world, machine, "power");
    startLater(world, machine, afterUs);
  }
  return { end: undefined };
}

export function drawPause(world: World, of: Among, random: Random): Pause | undefined {
  const candidates = machinesOf(world, of).filter(({ status }) => status === "up");
  if (candidates.length === 0) return undefined;
  return { type: "pause", machine: pick(random, candidates).name };
}

export function pauseOne(world: World, faultEvent: Pause): InjectedFault | undefined {
  const machine = machineCalled(world, faultEvent.machine);
  if (machine?.status !== "up") return undefined;
  pause(machine);
  const { incarnation } = machine;
  const end = (): void => {
    if (machine.incarnation === incarnation) resume(world, machine);
  };
  return { end };
}

export function drawPausedClient(world: World, random: Random): PausedClient | undefined {
  const candidates = world.clients.filter((client) => !isGone(world, client));
  if (candidates.length === 0) return undefined;
  return { type: "pause_client", client: pick(random, candidates).name };
}

export function pauseClient(
  world: World,
  { client: name }: PausedClient,
  lastsUs: number,
): InjectedFault | undefined {
  const client = clientCalled(world, name);
  if (client === undefined || isGone(world, client)) return undefined;
  const until = world.timeUs + lastsUs;
  world.pausedClients.set(client, Math.max(until, world.pausedClients.get(client) ?? 0));
  exemptHeartbeats(world, client, until);
  return { end: undefined };
}

export function drawCrashedClient(world: World, random: Random): CrashedClient | undefined {
  const candidates = world.clients.filter(({ guest }) => guest?.crash !== undefined);
  if (candidates.length === 0) return undefined;
  const { name, guest } = pick(random, candidates);
  return { type: "crash_client", client: name, restarts: guest?.restarts === true };
}

export function crashClient(
  world: World,
  { client: name }: CrashedClient,
  lastsUs: number,
): InjectedFault | undefined {
  const crash = clientCalled(world, name)?.guest?.crash;
  if (crash === undefined) return undefined;
  crash(lastsUs);
  return { end: undefined };
}
