/**
 * Faults triggered by elections, membership changes and snapshots. Most Raft bugs need a fault at
 * these moments, which timed faults rarely hit.
 */
import type { Machine, World } from "../kernel/world.ts";
import type { Link } from "../kernel/network/topology.ts";
import type { Fault } from "../scenario.ts";
import { drawsOf } from "../decisions/decisions.ts";
import { isAlive } from "../kernel/inbox.ts";
import { below, between, chance, pick } from "../random.ts";
import { later } from "../cluster/later.ts";
import { type FaultEvent, injectFault } from "./fault-event.ts";
import { namedLinks } from "../cluster/targets.ts";
import { isSuspended } from "./suspension.ts";

/** The triggers. */
export const MOMENTS = ["elections", "changes", "snapshots", "merges", "sealed_merges"] as const;

export type Moment = (typeof MOMENTS)[number];

/** The fault applied to the triggering machine. */
export type TriggerEffect = "isolate" | "mute" | "deaf" | "crash" | "power" | "pause";

/** Rates at which triggers are ignored, in millionths. */
const PATIENCE = [0, 300_000, 800_000];

/** Registers the trigger. */
export function lieInWait(
  world: World,
  fault: Extract<Fault, { type: "ambush" }>,
  name: string,
): void {
  const drawn = pick(drawsOf(world.decisions, `${name}/patience`), PATIENCE);
  // If every leader were hit, the cluster would make no progress.
  const patience = fault.steady === true ? 500_000 : drawn;
  /** By machine, how many such moments it has had. */
  const met = new Map<Machine, number>();
  world.watchers.push((machine: Machine, moment: Moment) => {
    if (moment !== fault.at) return;
    const nth = (met.get(machine) ?? 0) + 1;
    met.set(machine, nth);
    const decision = `${name}/${machine.name}/${nth}`;
    const random = drawsOf(world.decisions, decision);
    if (world.phase !== "safety" || chance(random, patience)) return;
    // Log-uniform, to cover both message latencies and heartbeat intervals.
    const delayUs = (between(random, fault.every[0], fault.every[1]) * 1000) >> below(random, 12);
    later(world, delayUs, "ambush", () => {
      if (!isAlive(machine) || isSuspended(world, fault)) return;
      const lastsUs = between(random, fault.lasts[0], fault.lasts[1]) * 1000;
      injectFault(
        world,
        decision,
        faultEventOf(world, machine, pick(random, fault.triggerEffects)),
        lastsUs,
      );
    });
  });
}

function faultEventOf(world: World, machine: Machine, triggerEffect: TriggerEffect): FaultEvent {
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
