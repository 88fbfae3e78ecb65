/**
 * Suspends the servers' machines from one event of the processes to the next, while the cluster has
 * nothing to do but to tick. As in `idle-time.ts`, only their wall clocks count that time.
 */
import { missing } from "../../../checkers/convergence.ts";
import { suspend } from "../../../clock/clock.ts";
import { reschedule } from "../../../kernel/event-queue.ts";
import { isCancelled, runUntil } from "../../../kernel/loop.ts";
import { perRun } from "../../../kernel/run-state.ts";
import type { World } from "../../../kernel/world.ts";
import { receiverOf } from "./waits.ts";

/** The servers' states when the cluster was last found to have converged. */
const converged = perRun<{ states: readonly unknown[] }>(() => ({ states: [] }));

/** Runs the next event, at `limitUs` at the latest. Returns false if the servers have work. */
export async function skipToNextEvent(world: World, limitUs: number): Promise<boolean> {
  const untilUs = Math.min(idleUntilUs(world), limitUs);
  const us = untilUs - world.timeUs;
  if (us <= 0 || !hasConverged(world)) return false;
  for (const { clock } of world.servers) suspend(clock, world.timeUs, us);
  reschedule(world.queue, ({ type }, dueUs) => (type === "tick" ? dueUs + us : dueUs));
  world.timeUs = untilUs;
  await runUntil(world, untilUs);
  return true;
}

/** The time of the next event that is no tick, or 0 if anything is in progress. */
function idleUntilUs({ servers, queue, pausedClients, needsDrain }: World): number {
  // A watch needs the ticks that advance the resolved ts.
  if (needsDrain || servers.some(({ serving, streams }) => serving.size + streams.size > 0))
    return 0;
  let untilUs = Infinity;
  for (let i = 0; i < queue.events.length; i++) {
    const event = queue.events[i]!;
    if (event.type === "tick" || isCancelled(event)) continue;
    if (event.type !== "action" && event.type !== "wake") {
      const receiver = receiverOf(event);
      if (receiver === undefined || !pausedClients.has(receiver)) return 0;
    }
    untilUs = Math.min(untilUs, queue.times[i]!);
  }
  return untilUs;
}

function hasConverged(world: World): boolean {
  const { servers } = world;
  const last = converged(world);
  if (servers.every(({ state, status }, i) => status === "up" && state === last.states[i]))
    return true;
  if (missing(world) !== undefined) return false;
  last.states = servers.map(({ state }) => state);
  return true;
}
