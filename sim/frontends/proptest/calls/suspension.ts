/**
 * Skips the time between two events of the processes, while the cluster has nothing to do but to
 * tick (docs/design/testing-programs.md#cost).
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

const FEW_TICKS_US = 1_000_000;
/** Shorter than the interval of ticks. */
const LONG_STEP_US = 90_000;

/**
 * Runs the next event, at `limitUs` at the latest. Returns false if the servers have work. Their
 * ticks stop until then. With several replicas their monotonic clocks must stop too, as in
 * `idle-time.ts`, or followers would start elections.
 */
export async function skipToNextEvent(
  world: World,
  limitUs: number,
  stops: "ticks" | "clocks",
): Promise<boolean> {
  if (world.needsDrain || hasTimerWork(world)) return false;
  const untilUs = Math.min(idleUntilUs(world), limitUs);
  const us = untilUs - world.timeUs;
  if (us <= 0 || (stops === "clocks" && !hasConverged(world))) return false;
  if (stops === "clocks") for (const { clock } of world.servers) suspend(clock, world.timeUs, us);
  reschedule(world.queue, ({ type }, dueUs) => (type === "tick" ? dueUs + us : dueUs));
  world.timeUs = untilUs;
  await runUntil(world, untilUs);
  return true;
}

/** Ticks advance the resolved ts of a watch, and end the wait for a lock. */
export const hasTimerWork = ({ servers }: World): boolean =>
  servers.some(({ serving, streams }) => serving.size + streams.size > 0);

/** Runs for a short time, and puts the servers' ticks off to the next whole second. */
export function runWithFewTicks(world: World): Promise<void> {
  reschedule(world.queue, ({ type }, us) =>
    type === "tick" ? Math.ceil(us / FEW_TICKS_US) * FEW_TICKS_US : us,
  );
  return runUntil(world, world.timeUs + LONG_STEP_US);
}

/** The time of the next event that is no tick, or 0 if anything is in progress. */
function idleUntilUs({ queue, pausedClients }: World): number {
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
