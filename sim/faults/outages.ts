/**
 * A leader's server fails once, for longer than a call may take, in one of the ways that
 * `docs/operate/operations.md#failover` covers. Brief faults hide a caller that never moves on.
 */
import { drawsOf } from "../base/decisions/decisions.ts";
import { between, pick, type Random } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import { nodesWithRole } from "../cluster/roles.ts";
import type { World } from "../kernel/world.ts";
import type { ClockFaultEvent } from "./clocks.ts";
import type { TriggeredFault } from "./definition.ts";
import type { DiskFaultEvent } from "./disks.ts";
import { type CutFaultEvent, isolationOf } from "./partitions.ts";
import type { Crash, Pause } from "./processes.ts";

type FaultEvent = ClockFaultEvent | Crash | CutFaultEvent | DiskFaultEvent | Pause;

export const OUTAGE: TriggeredFault<{
  readonly type: "outage";
  readonly of: "leader" | "pd leader";
}> = {
  types: ["outage"],
  start(world, { of, every, lasts }, { name, inject }) {
    const random = drawsOf(world.decisions, `${name}/1`);
    const wait = (): void =>
      later(world, between(random, ...every) * 1000, "outage", () => {
        const leaders = nodesWithRole(world, of);
        if (leaders.length === 0) return wait();
        const events = pick(random, failuresOf(world, pick(random, leaders).name, random));
        const lastsUs = between(random, ...lasts) * 1000;
        for (const event of events) inject(`${name}/${event.type}`, event, lastsUs);
      });
    wait();
  },
};

function failuresOf(world: World, machine: string, random: Random): (readonly FaultEvent[])[] {
  const cutFrom = (others: readonly { readonly name: string }[]): FaultEvent =>
    isolationOf([machine], others);
  const isStore = world.stores.some(({ name }) => name === machine);
  const peers = (isStore ? world.stores : world.members).filter(({ name }) => name !== machine);
  const pause: FaultEvent = { type: "pause", machine };
  const crash: FaultEvent = { type: "crash", machine, power: true };
  if (peers.length === 0) return [[pause], [crash], [{ type: "clock_step", machine, us: -3.6e9 }]];
  const hungWrites: FaultEvent = { type: "hung_disk", machine, hangs: "writes" };
  return [
    [pause],
    [crash],
    [cutFrom([...world.servers, ...world.clients])],
    [cutFrom(peers)],
    [{ type: "full_disk", machine, roomBytes: 0 }],
    [{ type: "failing_disk", machine, percent: 100 }],
    [hungWrites],
    [hungWrites, cutFrom([pick(random, peers)])],
    ...(isStore ? [[{ type: "hung_disk", machine, hangs: "reads" } as const]] : []),
  ];
}
