/**
 * A store, a PD member or all servers of a machine are lost with their disks, at a random time or
 * just when a copy of the data is made or given up. The engine's state cannot prevent it
 * (`liveness/loss-budget.ts`).
 */
import { drawsOf } from "../base/decisions/decisions.ts";
import { pick, type Random, below, between, chance, sample } from "../base/random.ts";
import { type Moment, MOMENT_REACHED, MOMENTS } from "./moments.ts";
import { PEER_CHANGED } from "../checkers/group.ts";
import { faultLimits } from "../cluster/fault-limits.ts";
import { later } from "../cluster/later.ts";
import { goneServers, leftOutOf } from "../cluster/left-out.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";
import { listed, machineCalled } from "../cluster/targets.ts";
import { REPLICA_REMOVED, STORE_STEPPED } from "../kernel/events.ts";
import { loseDisk } from "../kernel/machines/process.ts";
import { on } from "../kernel/run-state.ts";
import type { Machine, World } from "../kernel/world.ts";
import { mayLose } from "../liveness/loss-budget.ts";
import type { InjectedFault, TimedFault, TriggeredFault } from "./definition.ts";
import { type MemberWipe, isBeingRemoved, loseMemberDisk } from "./lost-members.ts";
import type { Wipe } from "./wipes.ts";

interface ServerLoss {
  readonly type: "lose_server";
  readonly machine: string;
}

/** Nothing replaces the server, so the final checks run without it. */
export const LOSE_SERVER: TimedFault<{ readonly type: "lose_server" }, ServerLoss> = {
  types: ["lose_server"],
  events: { lose_server: { machine: "text" } },
  draw: (world, random) => ({ type: "lose_server", machine: pick(random, victimsOf(world)).name }),
  inject(world, event) {
    const machine = machineCalled(world, event.machine);
    return machine && loseServers(world, event.type, [machine]);
  },
  describe: ({ machine }) => `${machine} loses its disk and does not come back`,
  isMild: () => true,
  // A scripted run leaves no server out, so its operator starts an empty one.
  install: (world) =>
    on(world, FAULTS_ENDED, () => {
      for (const machine of goneServers(world))
        if (!leftOutOf(world).has(machine) && machine.status === "broken") machine.status = "down";
    }),
};

export interface MachineLoss {
  readonly type: "lose_machine";
  /** The servers of the machine or zone. */
  readonly machines: readonly string[];
}

/** No scenario lists it: `runs/lost-machine.ts` draws its events for all of them. */
export const LOSE_MACHINE: TimedFault<never, MachineLoss> = {
  types: [],
  events: { lose_machine: { machines: "list" } },
  draw: () => undefined,
  inject(world, { type, machines }) {
    const servers = machines.flatMap((name) => machineCalled(world, name) ?? []);
    return loseServers(
      world,
      type,
      servers.filter((one) => !goneServers(world).has(one)),
    );
  },
  describe: ({ machines }) => `the machine or zone of ${listed(machines)} is lost for good`,
};

function loseServers(
  world: World,
  fault: string,
  servers: readonly Machine[],
): InjectedFault | undefined {
  const isLeaving = (one: Machine): boolean =>
    one.status === "broken" || (one.kind === "placement" && isBeingRemoved(one));
  if (servers.length === 0 || servers.some(isLeaving)) return undefined;
  if (!mayLose(world, fault, ...servers)) return undefined;
  for (const server of servers) {
    if (server.kind === "store") loseDisk(world, server);
    else loseMemberDisk(world, server);
    server.status = "broken";
    goneServers(world).add(server);
  }
  return { end: undefined };
}

const victimsOf = ({ servers, stores, members }: World): readonly Machine[] =>
  members.length < 3 ? stores : servers;

type Trigger = Moment | "splits" | "removals" | "ingestions" | "truncations";

export const TRIGGERS: readonly Trigger[] = [
  ...MOMENTS,
  "splits",
  "removals",
  "ingestions",
  "truncations",
];

/** The share of losses that nothing replaces, in millionths. */
const NOT_REPLACED = 250_000;

/**
 * After each interval it waits for one of a few transitions, and then takes any server of the same
 * kind. It also strikes while other faults are suspended because clients make no progress.
 */
export const LOSE_IN_TRANSITION: TriggeredFault<{ readonly type: "lose_in_transition" }> = {
  types: ["lose_in_transition"],
  start(world, { every, lasts }, { name, inject }) {
    let onTrigger: ((machine: Machine, trigger: Trigger) => void) | undefined;
    watchTriggers(world, (machine, trigger) => onTrigger?.(machine, trigger));
    const plan = (nth: number): void => {
      const decision = `${name}/${nth}`;
      const random = drawsOf(world.decisions, decision);
      const awaited = sample(random, TRIGGERS, 3);
      later(world, between(random, ...every) * 1000, "lose_in_transition", () => {
        plan(nth + 1);
        onTrigger = (machine, trigger) => {
          if (!awaited.includes(trigger) || world.timeUs < faultLimits(world).quietUntilUs) return;
          const victims = victimsOf(world).filter(({ kind }) => kind === machine.kind);
          if (victims.length === 0) return;
          onTrigger = undefined;
          const event = lossOf(pick(random, victims), random);
          const lastsUs = between(random, ...lasts) * 1000;
          later(world, 20_000 >> below(random, 12), event.type, () =>
            inject(decision, event, lastsUs),
          );
        };
      });
    };
    plan(1);
  },
};

function lossOf({ kind, name: machine }: Machine, random: Random): ServerLoss | Wipe | MemberWipe {
  if (chance(random, NOT_REPLACED)) return { type: "lose_server", machine };
  return kind === "store"
    ? { type: "wipe", machine, regardless: false }
    : { type: "wipe_member", machine, toldUs: below(random, 2_000_000) };
}

export function watchTriggers(
  world: World,
  reach: (machine: Machine, trigger: Trigger) => void,
): void {
  on(world, MOMENT_REACHED, (_, machine, moment) => reach(machine, moment));
  on(world, REPLICA_REMOVED, (_, machine) => reach(machine, "removals"));
  on(world, PEER_CHANGED, (_world, _group, { machine }, before, { log }) => {
    if (before !== undefined && log.base > before.log.base) reach(machine, "truncations");
  });
  on(world, STORE_STEPPED, (_, { machine, before, after, changes }) => {
    if (before.storage.tree.staged.length !== after.storage.tree.staged.length)
      reach(machine, "ingestions");
    if (changes.some(([old, { region }]) => old && old.region.startKey < region.startKey))
      reach(machine, "splits");
  });
}
