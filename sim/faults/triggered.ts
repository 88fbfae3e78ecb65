/**
 * Faults that wait for elections, for changes of members and for snapshots. Most of what can go
 * wrong in Raft goes wrong around them: with entries of earlier terms in the log, with leases that
 * still run, with answers to the leader before, with members that count by different
 * configurations, with data that is only half replaced. Faults that strike by the clock seldom meet
 * those moments; these do.
 */
import type { Machine, World } from "../model.ts";
import type { Link } from "../network/topology.ts";
import type { Fault } from "../scenario.ts";
import { drawsOf } from "../decisions/decisions.ts";
import { isAlive } from "../machines/inbox.ts";
import { below, between, chance, pick } from "../random.ts";
import { later } from "./later.ts";
import { deal, type FaultEvent } from "./fault-event.ts";
import { namedLinks } from "./targets.ts";

/** What an ambush waits for. */
export const MOMENTS = ["elections", "changes", "snapshots", "merges"] as const;

export type Moment = (typeof MOMENTS)[number];

/** What an ambush does to the machine it has waited for. */
export type TriggerEffect = "isolate" | "mute" | "deaf" | "crash" | "power" | "pause";

/** How many of the moments a seed's ambush lets pass, in millionths of those it sees. */
const PATIENCE = [0, 300_000, 800_000];

/** From now on strikes members at such moments of theirs. */
export function lieInWait(
  world: World,
  fault: Extract<Fault, { type: "ambush" }>,
  name: string,
): void {
  const drawn = pick(drawsOf(world.decisions, `${name}/patience`), PATIENCE);
  // Where every leader is struck, nobody else gets anything done.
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
    // Each order of magnitude is as likely as the others: a message's way as well as a heartbeat.
    const delayUs = (between(random, fault.every[0], fault.every[1]) * 1000) >> below(random, 12);
    later(world, delayUs, "ambush", () => {
      if (!isAlive(machine)) return;
      const lastsUs = between(random, fault.lasts[0], fault.lasts[1]) * 1000;
      deal(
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
