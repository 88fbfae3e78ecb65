/**
 * Slow processors: every step of one server, or of all, costs many times as much. If all are slow,
 * they may also lose power together, and then recover under that load.
 */
import { isAlive } from "../kernel/inbox.ts";
import { restart } from "../kernel/machines/process.ts";
import type { Machine, World } from "../kernel/world.ts";
import { chance, pick } from "../base/random.ts";
import { machineCalled, listed } from "../cluster/targets.ts";
import { type TimedFault, lasting } from "./definition.ts";
import { on } from "../kernel/run-state.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";

export interface SlowCpu {
  readonly type: "slow_cpu";
  readonly machines: readonly string[];
  readonly times: number;
  readonly restarts: boolean;
}

const SLOWDOWNS: readonly number[] = [10, 100, 1000];
const DOWN_US = 100_000;

export const SLOW_CPU: TimedFault<{ readonly type: "slow_cpu" }, SlowCpu> = {
  types: ["slow_cpu"],
  events: { slow_cpu: { machines: "list", times: "number", restarts: "flag" } },
  draw({ servers }, random) {
    const isAll = chance(random, 500_000);
    return {
      type: "slow_cpu",
      machines: (isAll ? servers : [pick(random, servers)]).map(({ name }) => name),
      times: pick(random, SLOWDOWNS),
      restarts: isAll && chance(random, 500_000),
    };
  },
  inject(world, { machines, times, restarts }) {
    const slowed = machines.flatMap((name) => machineCalled(world, name) ?? []);
    if (restarts) restartAll(world, slowed.filter(isAlive));
    return { end: slowDown(slowed, times) };
  },
  describe({ machines, times, restarts }, lastsUs) {
    const cause = restarts ? ", after a loss of power" : "";
    return `the processors of ${listed(machines)} are ${times} times slower ${lasting(lastsUs)}${cause}`;
  },
  needsTiming: true,
  install: (world) => on(world, FAULTS_ENDED, () => slowDown(world.servers, 1)),
};

/** Returns what ends the slowdown. */
export function slowDown(machines: readonly Machine[], times: number): () => void {
  for (const machine of machines) machine.cpuSlowdown = times;
  return () => {
    for (const machine of machines) machine.cpuSlowdown = 1;
  };
}

export function restartAll(world: World, machines: readonly Machine[]): void {
  for (const machine of machines) restart(world, machine, "power", DOWN_US);
}
