import type { World } from "../kernel/world.ts";
import { schedule } from "../kernel/event-queue.ts";

/** Runs `body` after a delay, unless the safety phase has ended by then. */
export function later(world: World, delayUs: number, name: string, body: () => void): void {
  const run = (): void => {
    if (world.phase === "safety") body();
  };
  schedule(world.queue, world.timeUs + delayUs, { type: "action", name, run });
}
