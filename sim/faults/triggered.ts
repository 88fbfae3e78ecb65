/**
 * Faults triggered by elections, membership changes and snapshots. Most Raft bugs need a fault at
 * these moments, which timed faults rarely hit.
 */
import type { Machine, World } from "../kernel/world.ts";
import type { Link } from "../network/topology.ts";
import { drawsOf } from "../base/decisions/decisions.ts";
import { isAlive } from "../kernel/inbox.ts";
import { below, between, chance, pick } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import { namedLinks } from "../cluster/targets.ts";
import type { Crash, Pause } from "./processes.ts";
import { type Moment, emitMoments, MOMENT_REACHED } from "./moments.ts";
import type { TriggeredFault, FaultTiming, Injector } from "./definition.ts";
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
  start,
  isMild: ({ at }) => at !== "elections" && at !== "changes",
  install: emitMoments,
};

function start(
  world: World,
  fault: TriggeredSpec & FaultTiming,
  { name, isSuspended, inject }: Injector,
): void {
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
}

function faultEventOf(
  world: World,
  machine: Machine,
  triggerEffect: TriggerEffect,
): Crash | Pause | CutFaultEvent {
  switch (triggerEffect) {
    case "crash":
    case "power":
      return { type: "crash", machine: machine.name, power: triggerEffect === "power" };
    case "pause":
      return { type: "pause", machine: machine.name };
    default: {
      const others = world.servers.filter((other) => other !== machine);
      const out = others.map(({ node }): Link => [machine.node, node]);
      const into = others.map(({ node }): Link => [node, machine.node]);
      const links =
        triggerEffect === "mute" ? out : triggerEffect === "deaf" ? into : [...out, ...into];
      const nodes = [machine, ...others].map(({ name }) => name);
      return { type: "cut", shape: triggerEffect, nodes, links: namedLinks(world, links) };
    }
  }
}
