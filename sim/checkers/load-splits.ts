/** A store splits a region to spread its load, or asks for cores, only where that can help. */
import { DEFAULT_LOAD } from "../../engine/store/defaults.ts";
import { NEEDS_CORES } from "../../engine/store/load/idle-cores.ts";
import { SPLIT_TO_SPREAD } from "../../engine/store/load/split.ts";
import { STORE_STEPPED, type StoreTransition } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { type Problem, verify } from "./published-step.ts";
import { type CheckName, checkName } from "./verdict.ts";

export const LOAD_SPLITS: CheckName = checkName("load splits");

/** The store judges by a moving average, so it need not have been saturated all the time. */
const LEAST_FRACTION = 1 / 4;

export function watchLoadSplits(world: World): void {
  on(world, STORE_STEPPED, (_, step) => {
    if (step.before.load.window === step.after.load.window) return;
    for (const effect of step.effects) {
      if (effect.type !== "log") continue;
      if (effect.message === NEEDS_CORES)
        verify({ world, machine: step.machine }, LOAD_SPLITS, idlenessOf(step, "asks for cores"));
      if (effect.message !== SPLIT_TO_SPREAD) continue;
      const region = Number(effect.fields["region"]);
      const problem = problemOf(world, step, region, Number(effect.fields["parts"]));
      verify({ world, machine: step.machine }, LOAD_SPLITS, problem, region);
    }
  });
}

function idlenessOf({ machine, before }: StoreTransition, action: string): Problem {
  const { saturation, detectMs } = before.config.load ?? DEFAULT_LOAD;
  const busyMs = machine.busyUs / 1000;
  if (busyMs >= LEAST_FRACTION * saturation * detectMs) return undefined;
  return `${action}, but has been busy for only ${Math.round(busyMs)} ms`;
}

function problemOf(world: World, step: StoreTransition, region: number, parts: number): Problem {
  const { before } = step;
  const idleness = idlenessOf(step, "splits by load");
  if (idleness !== undefined) return idleness;
  // PD may still count a store that has lost its disk. A hot key adds a part.
  const stores = world.stores.reduce((count, { losses }) => count + 1 + losses.length, 0);
  if (parts >= 2 * stores) return `splits by load into ${parts} parts for ${stores} stores`;
  const keys = before.load.window.candidates.get(region)?.samples.map(({ key }) => key) ?? [];
  if (new Set(keys).size < 2) return "splits by load for a single key";
  const ascends = keys.every((key, i) => i === 0 || keys[i - 1]! < key);
  return ascends ? "splits by load for ascending keys" : undefined;
}
