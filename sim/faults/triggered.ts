/**
 * Faults triggered by elections, membership changes and snapshots. Most Raft bugs need a fault at
 * these moments, which timed faults rarely hit.
 */
import type { NamedLink } from "../cluster/targets.ts";
import type { Machine, World } from "../kernel/world.ts";
import { drawsOf } from "../base/decisions/decisions.ts";
import { isAlive } from "../kernel/inbox.ts";
import { below, between, chance, pick } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import type { Crash, Pause } from "./processes.ts";
import { type Moment, emitMoments, MOMENT_REACHED } from "./moments.ts";
import type { TriggeredFault } from "./definition.ts";
import { on } from "../kernel/run-state.ts";
import type { CutFaultEvent } from "./partitions.ts";

/** The fault applied to the triggering machine. */
export type TriggerEffect = "isolate" | "mute" | "deaf" | "crash" | "power" | "pause";

/** Rates at which triggers are ignored, in millionths. */
const SKIP_RATES = [0, 300_000, 800_000];

interface TriggeredSpec {
  readonly type: "ambush";
  readonly at: Moment;
  readonly triggerEffects: readonly TriggerEffect[];
}

/** `every` bounds the delay between the transition and the fault. */
export const TRIGGERED: TriggeredFault<TriggeredSpec> = {
  types: ["ambush"],
  start(world, fault, { name, isSuspended, inject }) {
    const drawn = pick(drawsOf(world.decisions, `${name}/patience`), SKIP_RATES);
    // If every leader were hit, the cluster would make no progress.
    const skipRate = fault.steady === true ? 500_000 : drawn;
    /** By machine, how many such moments it has had. */
    const met = new Map<Machine, number>();
    on(world, MOMENT_REACHED, (_, machine, moment) => {
      if (moment !== fault.at) return;
      const nth = (met.get(machine) ?? 0) + 1;
      met.set(machine, nth);
      const decision = `${name}/${machine.name}/${nth}`;
      const random = drawsOf(world.decisions, decision);
      if (world.phase !== "safety" || chance(random, skipRate)) return;
      // Log-uniform, to cover both message latencies and heartbeat intervals.
      const delayUs = (between(random, fault.every[0], fault.every[1]) * 1000) >> below(random, 12);
      later(world, delayUs, "ambush", () => {
        if (!isAlive(machine) || isSuspended()) return;
        const lastsUs = between(random, fault.lasts[0], fault.lasts[1]) * 1000;
        inject(decision, faultEventOf(world, machine, pick(random, fault.triggerEffects)), lastsUs);
      });
    });
  },
  isMild: ({ at }) => at !== "elections" && at !== "changes",
  install: emitMoments,
};

function faultEventOf(
  world: World,
  machine: Machine,
  effect: TriggerEffect,
): Crash | Pause | CutFaultEvent {
  if (effect === "pause") return { type: "pause", machine: machine.name };
  if (effect === "crash" || effect === "power")
    return { type: "crash", machine: machine.name, power: effect === "power" };
  const others = world.servers.filter((other) => other !== machine).map(({ name }) => name);
  const out = effect === "deaf" ? [] : others.map((name): NamedLink => [machine.name, name]);
  const into = effect === "mute" ? [] : others.map((name): NamedLink => [name, machine.name]);
  return { type: "cut", shape: effect, nodes: [machine.name, ...others], links: [...out, ...into] };
}
