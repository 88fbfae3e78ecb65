/**
 * What waits for a machine's next turn. Like a real process, a machine takes everything that has
 * arrived since its last turn at once.
 */
import type { PlacementInput } from "../../engine/placement/types.ts";
import type { StoreInput } from "../../engine/store/types.ts";
import type { Machine, PlacementMachine, StoreMachine, World } from "./world.ts";
import { schedule } from "./event-queue.ts";
import { buggify } from "./buggify.ts";

/** Gives a store an input; one for a process that is down is lost. */
export function giveStore(world: World, machine: StoreMachine, input: StoreInput): void {
  if (!isAlive(machine)) return;
  machine.inbox.push(input);
  wake(world, machine);
}

/** Makes a store step soon, even if nothing arrives. */
export function requestTurn(world: World, machine: StoreMachine): void {
  if (machine.inbox.length === 0) giveStore(world, machine, { type: "resume" });
}

export function givePlacement(
  world: World,
  machine: PlacementMachine,
  input: PlacementInput,
): void {
  if (!isAlive(machine)) return;
  machine.inbox.push(input);
  wake(world, machine);
}

/** Takes the inputs of the step that begins now. */
export function takeInputs<M extends Machine>(world: World, machine: M): M["inbox"] {
  const { inbox } = machine;
  machine.inbox =
    inbox.length > 1 && buggify(world, machine, "single_input") ? inbox.splice(1) : [];
  wake(world, machine);
  if (buggify(world, machine, "early_tick")) inbox.push({ type: "tick" });
  return inbox;
}

/** Whether there is a process, running or paused. */
export const isAlive = (machine: Machine): boolean =>
  machine.status === "up" || machine.status === "paused";

/** Schedules a step if inputs wait and none is scheduled. A paused server steps when it resumes. */
export function wake(world: World, machine: Machine): void {
  if (machine.turnDue || machine.status !== "up" || machine.inbox.length === 0) return;
  machine.turnDue = true;
  const time = Math.max(world.timeUs + world.knobs.turnDelayUs, machine.busyUntilUs);
  schedule(world.queue, time, { type: "turn", machine, incarnation: machine.incarnation });
}
