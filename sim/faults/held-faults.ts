/**
 * Keeps the faults of a scenario file in effect for their whole time. Other faults and the
 * operator's steps start, resume and heal nodes as if nothing else had struck them. So after each
 * event, every held fault restores what the event has undone.
 */
import { clientCalled, isGone } from "../cluster/targets.ts";
import type { Crash } from "../disk/disk.ts";
import { type DiskModel, HEALTHY_DISK } from "../disk/model.ts";
import { EVENT_HANDLED } from "../kernel/events.ts";
import { isAlive } from "../kernel/inbox.ts";
import { downUntilUs, pause, restart, resume } from "../kernel/machines/process.ts";
import { on, perRun } from "../kernel/run-state.ts";
import type { Client, Machine, World } from "../kernel/world.ts";
import type { InjectedFault } from "./definition.ts";

interface Held {
  readonly untilUs: number;
  /** Puts the fault into effect, unless it is already. */
  readonly enforce: () => void;
}

const heldFaults = perRun((world) => {
  const all = new Set<Held>();
  on(world, EVENT_HANDLED, () => enforceAll(world, all));
  return all;
});

/** A server that is down already keeps its pending start, which then waits for the fault's end. */
export function holdDown(world: World, machine: Machine, kind: Crash, lastsUs: number): void {
  const untilUs = downUntilUs(world);
  untilUs.set(machine, Math.max(world.timeUs + lastsUs, untilUs.get(machine) ?? 0));
  if (isAlive(machine)) restart(world, machine, kind, lastsUs);
}

/** A process that starts during the pause is paused at once. */
export const holdPause = (world: World, machine: Machine, lastsUs: number): InjectedFault =>
  hold(
    world,
    lastsUs,
    () => pause(machine),
    () => resume(world, machine),
  );

/** Of overlapping faults, the greatest slowdown and the least capacity apply. */
export function holdDisk(
  world: World,
  { disk }: Machine,
  change: Partial<Pick<DiskModel, "slowdown" | "capacityBytes">>,
  lastsUs: number,
): InjectedFault {
  const { slowdown, capacityBytes } = { ...HEALTHY_DISK, ...change };
  const enforce = (): void => {
    if (disk.model.slowdown < slowdown) disk.become({ ...disk.model, slowdown });
    if (disk.model.capacityBytes > capacityBytes) disk.become({ ...disk.model, capacityBytes });
  };
  const healthy = Object.entries(HEALTHY_DISK).filter(([property]) => property in change);
  const release = (): void => disk.become({ ...disk.model, ...Object.fromEntries(healthy) });
  return hold(world, lastsUs, enforce, release);
}

/** Strikes the client's current process, and each later one for the rest of the time. */
export function holdClient(
  world: World,
  name: string,
  lastsUs: number,
  strike: (restUs: number) => void,
): InjectedFault | undefined {
  if (clientCalled(world, name) === undefined) return undefined;
  const untilUs = world.timeUs + lastsUs;
  let struck: Client | undefined;
  const enforce = (): void => {
    const client = clientCalled(world, name)!;
    if (client === struck || isGone(world, client)) return;
    struck = client;
    strike(untilUs - world.timeUs);
  };
  return hold(world, lastsUs, enforce, () => undefined);
}

function hold(
  world: World,
  lastsUs: number,
  enforce: () => void,
  release: () => void,
): InjectedFault {
  const [all, held] = [heldFaults(world), { untilUs: world.timeUs + lastsUs, enforce }];
  all.add(held);
  enforce();
  return {
    end() {
      all.delete(held);
      release();
      enforceAll(world, all);
    },
  };
}

function enforceAll({ phase, timeUs }: World, all: ReadonlySet<Held>): void {
  if (phase === "safety") for (const { untilUs, enforce } of all) if (timeUs < untilUs) enforce();
}
