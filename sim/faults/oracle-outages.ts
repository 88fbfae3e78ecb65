/** What makes a new leader of the placement driver misjudge the time, each once in a run. */
import { drawsOf } from "../base/decisions/decisions.ts";
import { between, pick, type Random } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import type { World } from "../kernel/world.ts";
import type { ClockFaultEvent } from "./clocks.ts";
import type { TriggeredFault } from "./definition.ts";
import type { DiskFaultEvent } from "./disks.ts";
import type { Crash } from "./processes.ts";
import type { Reconfiguration } from "./reconfigure.ts";

export type OracleOutage = "slow disks" | "changed interval" | "wrong clock";

type FaultEvent = ClockFaultEvent | Crash | DiskFaultEvent | Reconfiguration;
type Step = readonly [afterMs: number, event: FaultEvent, lastsMs: number];

export const ORACLE_OUTAGE: TriggeredFault<{
  readonly type: "oracle_outage";
  readonly kind: OracleOutage;
}> = {
  types: ["oracle_outage"],
  start(world, { kind, every, lasts }, { name, inject }) {
    const random = drawsOf(world.decisions, `${name}/1`);
    const startMs = between(random, ...every);
    stepsOf(world, kind, between(random, ...lasts), random).forEach(([afterMs, event, ms], i) =>
      later(world, (startMs + afterMs) * 1000, "oracle outage", () => {
        inject(`${name}/${event.type} ${i}`, event, ms * 1000);
      }),
    );
  },
};

function stepsOf(world: World, kind: OracleOutage, lastsMs: number, random: Random): Step[] {
  const members = world.members.map(({ name }) => name);
  const crash = (machine: string): Crash => ({ type: "crash", machine, power: false });
  if (kind === "slow disks") {
    // A sync then takes two to five seconds, so windows grow.
    const times = between(random, 20_000, 40_000);
    return members.flatMap((machine): Step[] => [
      [0, { type: "slow_disk", machine, times }, lastsMs + 12_000],
      [lastsMs + 12_100, crash(machine), 100],
    ]);
  }
  if (kind === "changed interval") {
    const windows = [between(random, 5000, 12_000), pick(random, [200, 1000])];
    return windows.flatMap((windowMs, round) =>
      members.map((machine, i): Step => {
        const afterMs = round * lastsMs + i * 2000;
        return [afterMs, { type: "reconfigure", machine, settings: { windowMs } }, 100];
      }),
    );
  }
  const wrong = pick(random, members);
  const late = pick(
    random,
    members.filter((name) => name !== wrong),
  );
  const us = pick(random, [-3_600_000, -4000, 4000, 3_600_000]) * 1000;
  return [
    [0, { type: "clock_step", machine: wrong, us }, 1],
    ...members.map((name): Step => [2000, crash(name), name === late ? lastsMs + 6000 : lastsMs]),
  ];
}
