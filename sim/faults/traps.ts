/**
 * Crashes between two effects of one step: after a message has left and before the write that was
 * to go with it, after a write was given to the disk and before the answer to a client. A trap is
 * set on a server, and fires at the first step that has such a place.
 */
import { isAlive } from "../kernel/inbox.ts";
import type { Machine, World } from "../kernel/world.ts";
import { below, chance, pick } from "../base/random.ts";
import { machineCalled, machinesOf, type Among } from "../cluster/targets.ts";
import type { TimedFault } from "./definition.ts";
import { narrateNow, seconds } from "../base/trace/trace.ts";
import { on, type PerRun, perRun } from "../kernel/run-state.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";
import { EFFECT_PERFORMED } from "../kernel/events.ts";
import { restart } from "../kernel/machines/process.ts";

/** Effects after which a step may be cut short. */
export type Boundary = "send" | "write" | "reply" | "job" | "ask_placement";

export interface TrapFaultEvent {
  readonly type: "trap";
  readonly machine: string;
  readonly after: Boundary;
  /** How many such effects pass first. */
  readonly skip: number;
  readonly power: boolean;
  readonly downUs: number;
}

const BOUNDARIES: readonly Boundary[] = ["send", "send", "write", "write", "reply", "job"];

interface TrapSpec {
  readonly type: "trap";
  readonly of: Among;
}

export const TRAP: TimedFault<TrapSpec, TrapFaultEvent> = {
  types: ["trap"],
  events: {
    trap: { machine: "text", after: "text", skip: "number", power: "flag", downUs: "number" },
  },
  draw(world, random, { of }, lastsUs) {
    const candidates = machinesOf(world, of).filter(isAlive);
    if (candidates.length === 0) return undefined;
    return {
      type: "trap",
      machine: pick(random, candidates).name,
      after: pick(random, BOUNDARIES),
      skip: chance(random, 500_000) ? 0 : below(random, 20),
      power: chance(random, 500_000),
      downUs: lastsUs,
    };
  },
  inject(world, trap) {
    const machine = machineCalled(world, trap.machine);
    if (machine === undefined || !isAlive(machine)) return undefined;
    const { incarnation } = machine;
    const traps = trapsOf(world).set(machine, trap);
    let { skip } = trap;
    const end = (): void => {
      unsubscribe();
      if (traps.get(machine) === trap) traps.delete(machine);
    };
    const unsubscribe = on(world, EFFECT_PERFORMED, (_, server, { type }, isLast) => {
      if (traps.get(machine) !== trap || machine.incarnation !== incarnation) return end();
      if (server !== machine || type !== trap.after) return;
      skip -= 1;
      // After the last effect nothing would be dropped, so the trap waits for another step.
      if (skip >= 0 || isLast) return;
      end();
      crashInStep(world, machine, trap);
    });
    return { end };
  },
  describe(event) {
    const skipped = event.skip === 0 ? "the first" : `${event.skip} others and a`;
    return `${event.machine} will crash during a step, after ${skipped} ${event.after}`;
  },
  install: (world) => on(world, FAULTS_ENDED, () => trapsOf(world).clear()),
};

/** The trap of each server. A new one replaces it, and a crash makes it void. */
export const trapsOf: PerRun<Map<Machine, TrapFaultEvent>> = perRun(() => new Map());

/** The process ends between two effects of a step. */
function crashInStep(world: World, machine: Machine, trap: TrapFaultEvent): void {
  const { after, power, downUs } = trap;
  const text = `${machine.name} ${power ? "loses power" : "crashes"} during a step, after a ${after}`;
  narrateNow(world, "fault", `${text} for ${seconds(downUs)}`);
  restart(world, machine, power ? "power" : "process", downUs);
}
