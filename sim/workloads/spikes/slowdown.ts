/** Slows the stores' processors, so that few calls are enough to saturate them. */
import type { Random } from "../../base/random.ts";
import { faultLog } from "../../cluster/fault-log.ts";
import type { World } from "../../kernel/world.ts";
import type { Caller } from "./caller.ts";

/** The slowdown counts as the fault `slow_cpu`, so it ends when the faults do. */
export function setSlowdown(world: World, times: number): void {
  const { phase, stores, timeUs } = world;
  if (phase !== "safety") return;
  if (times > 1)
    faultLog(world).push({ event: { type: "slow_cpu" }, fromUs: timeUs, toUs: Infinity });
  for (const store of stores) store.cpuSlowdown = times;
}

/** A store's first budget suits a real processor. A few long turns lower it. */
export async function lowerBudget(
  caller: Caller,
  deadlineMs: number,
  random: Random,
): Promise<void> {
  const call = (): Promise<unknown> =>
    caller.call("raw get", { by: "option", ms: deadlineMs }, random);
  for (let turn = 0; turn < 4; turn++) await Promise.all(Array.from({ length: 32 }, call));
}
