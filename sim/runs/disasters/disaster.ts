/** Runs a disaster and the operator's recovery from it, beside the scenario's other faults. */
import type { Catalog } from "../../../engine/placement/catalog/catalog.ts";
import { violated } from "../../checkers/verdict.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { pollUntil } from "../../kernel/loop.ts";
import { freeze } from "../../liveness/freeze.ts";
import { schedule } from "../../kernel/event-queue.ts";
import type { Machine, World } from "../../kernel/world.ts";
import type { Random } from "../../base/random.ts";
import { EVERYBODY } from "../../cluster/left-out.ts";
import { leaderOf } from "../../cluster/admin.ts";

/** Each value says what the script waits for. It is resumed `STEP_US` later. */
export type Script = Generator<string, void>;

const STEP_US = 50_000;

/** Returns the function that ends all other faults and waits for the recovery. */
export function startDisaster(
  world: World,
  script: (random: Random) => Script,
): (withinMs: number) => Promise<void> {
  const steps = script(seededDraws(world.decisions, "disaster"));
  let awaited: string | undefined;
  const run = (): void => {
    const next = steps.next();
    awaited = next.done === true ? undefined : next.value;
    if (awaited !== undefined)
      schedule(world.queue, world.timeUs + STEP_US, { type: "action", name: "operator", run });
  };
  run();
  return async (withinMs) => {
    freeze(world, EVERYBODY);
    await pollUntil(world, () => awaited === undefined, STEP_US, withinMs * 1000);
    if (awaited === undefined) return;
    const text = `${withinMs / 1000} s after the faults ended the operator still waits for ${awaited}`;
    violated(world, "disaster recovery", text, {});
  };
}

export function* waitMs(ms: number): Script {
  for (let us = 0; us < ms * 1000; us += STEP_US) yield "the end of a pause";
}

export function* waitForCluster(world: World): Script {
  while (
    !world.stores.every(
      ({ id }) => leaderCatalog(world)?.stores.some((store) => store.id === id) === true,
    )
  )
    yield "all stores to register";
}

export function leaderCatalog(world: World): Catalog | undefined {
  const state = leaderOf(world)?.state;
  return state?.leadership?.ready === true ? state.catalog : undefined;
}

/** Reports what a store should not have done. */
export const wronglyAdmitted = (world: World, { name }: Machine, what: string): void =>
  violated(world, "disaster recovery", `${name} ${what}`, { nodes: [name] });
