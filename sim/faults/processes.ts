/** Faults of processes: crashes, crash loops, losses of power, pauses. */
import { isAlive } from "../kernel/inbox.ts";
import { pause, restart, resume } from "../kernel/machines/process.ts";
import type { World } from "../kernel/world.ts";
import { between, chance, pick } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import { machineCalled, machinesOf, type Among } from "../cluster/targets.ts";
import { seconds } from "../base/trace/trace.ts";
import { holdDown, holdPause } from "./held-faults.ts";
import { type Holdable, type InjectedFault, type TimedFault, lasting } from "./definition.ts";

export interface Crash extends Holdable {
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

export interface Pause extends Holdable {
  readonly type: "pause";
  readonly machine: string;
}

interface CrashSpec {
  readonly type: "crash";
  readonly of: Among;
  readonly power: "never" | "sometimes" | "always";
}

export const CRASH: TimedFault<CrashSpec, Crash> = {
  types: ["crash"],
  events: { crash: { machine: "text", power: "flag", held: "optional flag" } },
  draw(world, random, { of, power }) {
    const lossy = power === "always" || (power === "sometimes" && chance(random, 500_000));
    const candidates = machinesOf(world, of).filter(isAlive);
    if (candidates.length === 0) return undefined;
    return { type: "crash", machine: pick(random, candidates).name, power: lossy };
  },
  inject: (world, event, lastsUs) =>
    event.held === true ? holdCrash(world, event, lastsUs) : crashOne(world, event, lastsUs),
  describe: (event, lastsUs) =>
    `${event.machine} ${event.power ? "loses power" : "crashes"} ${lasting(lastsUs)}`,
};

export const BLACKOUT: TimedFault<{ readonly type: "blackout" }, Blackout> = {
  types: ["blackout"],
  events: { blackout: { starts: "list" } },
  draw: (world, random, _, lastsUs) => ({
    type: "blackout",
    starts: world.servers.map(({ name }) => ({
      machine: name,
      afterUs: lastsUs + between(random, 0, 500_000),
    })),
  }),
  inject(world, { starts }) {
    for (const { machine: name, afterUs } of starts) {
      const machine = machineCalled(world, name);
      if (machine !== undefined) restart(world, machine, "power", afterUs);
    }
    return { end: undefined };
  },
  describe: (_, lastsUs) => `all servers lose power ${lasting(lastsUs)}`,
};

/** Each of the servers is killed and started again after every `lifeUs`. */
interface CrashLoop {
  readonly type: "crash_loop";
  readonly machines: readonly string[];
  readonly lifeUs: number;
}

export const CRASH_LOOP: TimedFault<{ readonly type: "crash_loop" }, CrashLoop> = {
  types: ["crash_loop"],
  events: { crash_loop: { machines: "list", lifeUs: "number" } },
  draw(world, random) {
    const { servers, stores, members } = world;
    const one = [pick(random, servers)];
    const machines = pick(random, [one, one, stores, members, servers]).map(({ name }) => name);
    return { type: "crash_loop", machines, lifeUs: between(random, 100_000, 1_500_000) };
  },
  inject(world, { machines, lifeUs }, lastsUs) {
    const crashAll = (): void => {
      for (const machine of machines) crashOne(world, { machine, power: false }, 1000);
    };
    for (let us = 0; us < lastsUs; us += lifeUs) later(world, us, "crash_loop", crashAll);
    return { end: undefined };
  },
  describe: ({ machines, lifeUs }, lastsUs) =>
    `a crash of ${machines.join(", ")} every ${seconds(lifeUs)} ${lasting(lastsUs)}`,
};

interface PauseSpec {
  readonly type: "pause";
  readonly of: Among;
}

export const PAUSE: TimedFault<PauseSpec, Pause> = {
  types: ["pause"],
  events: { pause: { machine: "text", held: "optional flag" } },
  draw(world, random, { of }) {
    const candidates = machinesOf(world, of).filter(({ status }) => status === "up");
    if (candidates.length === 0) return undefined;
    return { type: "pause", machine: pick(random, candidates).name };
  },
  inject(world, faultEvent, lastsUs) {
    const machine = machineCalled(world, faultEvent.machine);
    if (faultEvent.held === true) return machine && holdPause(world, machine, lastsUs);
    if (machine?.status !== "up") return undefined;
    pause(machine);
    const { incarnation } = machine;
    const end = (): void => {
      if (machine.incarnation === incarnation) resume(world, machine);
    };
    return { end };
  },
  describe: (event, lastsUs) => `${event.machine} is paused ${lasting(lastsUs)}`,
};

function holdCrash(world: World, event: Crash, lastsUs: number): InjectedFault | undefined {
  const machine = machineCalled(world, event.machine);
  if (machine === undefined) return undefined;
  holdDown(world, machine, event.power ? "power" : "process", lastsUs);
  return { end: undefined };
}

function crashOne(
  world: World,
  { machine: name, power }: Omit<Crash, "type">,
  lastsUs: number,
): InjectedFault | undefined {
  const machine = machineCalled(world, name);
  if (machine === undefined || !isAlive(machine)) return undefined;
  restart(world, machine, power ? "power" : "process", lastsUs);
  return { end: undefined };
}
