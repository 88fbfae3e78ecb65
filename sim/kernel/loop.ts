/**
 * The event loop: takes the earliest event and gives it to the machine, client or call it is for.
 */
import type { Call, Client, Outcome, Owner, World, WorldEvent } from "./world.ts";
import { unreachable } from "../../engine/base/assert.ts";
import { nextTime, schedule, takeNext } from "./event-queue.ts";
import { diskDone, cancel, receive, serve, start, tick, turn } from "./machines/machine.ts";
import { mix, mixNumber, mixText, mixValue } from "../base/trace/hash.ts";
import { labelOf } from "./event-label.ts";
import { attempt, sendCancel, settleAttempt } from "./transport.ts";
import { emit } from "./run-state.ts";
import { EVENT_HANDLED, CALL_ENDED } from "./events.ts";

/** Runs until `untilUs`, a violation, or a total of `untilEvents` events. */
export async function runUntil(
  world: World,
  untilUs: number,
  untilEvents: number = Infinity,
): Promise<void> {
  const { queue, due, checks, trace } = world;
  if (world.needsDrain) await settle(world);
  while (nextEventUs(world) <= untilUs && checks.violation === undefined) {
    if (checks.error !== undefined) throw checks.error;
    if (world.events >= untilEvents) return;
    if (world.breakpoint !== undefined && world.events >= world.breakpoint.holdAt) {
      await world.breakpoint.hold(world);
    }
    takeNext(queue, due);
    // After a suspension, what has become due happens at once.
    world.timeUs = Math.max(world.timeUs, due.time);
    world.events += 1;
    mixNumber(trace.hash, due.time);
    trace.recording?.labels.push(labelOf(world, due.event));
    dispatch(world, due.event);
    emit(world, EVENT_HANDLED, due.event);
    trace.recording?.hashes.push(trace.hash.low);
    // Few events settle a promise, and a wait after each would cost more than the event.
    if (world.needsDrain) await settle(world);
  }
  if (checks.error !== undefined) throw checks.error;
  if (checks.violation === undefined) world.timeUs = Math.max(world.timeUs, untilUs);
}

/** Whether the run has failed or ended. */
export const isOver = (world: World): boolean =>
  world.checks.violation !== undefined || world.phase === "over";

/** Runs in steps of `pollUs` until `isDone` or the run is over, for at most `withinUs`. */
export async function pollUntil(
  world: World,
  isDone: () => boolean,
  pollUs: number,
  withinUs: number = Infinity,
): Promise<void> {
  const deadlineUs = world.timeUs + withinUs;
  while (!isDone() && !isOver(world) && world.timeUs < deadlineUs)
    await runUntil(world, world.timeUs + pollUs);
}

/** When the next event is due. Drops the cancelled timers before it. */
export function nextEventUs({ queue, due, breakpoint }: World): number {
  while (isCancelled(queue.events[0])) {
    takeNext(queue, due);
    breakpoint?.dropped.push({ ...due });
  }
  return nextTime(queue);
}

export const isCancelled = (event: WorldEvent | undefined): boolean =>
  event?.type === "deadline"
    ? event.call.over
    : (event?.type === "wake" || event?.type === "tick") && "isCancelled" in event;

/** Runs the continuations of settled promises. */
async function settle(world: World): Promise<void> {
  while (world.needsDrain) {
    world.needsDrain = false;
    await world.drain();
  }
}

/** Each type of event mixes its number, its node and what it carries into the trace. */
function dispatch(world: World, event: WorldEvent): void {
  const { hash, hashesPayloads } = world.trace;
  switch (event.type) {
    case "message": {
      mix(hash, (event.to << 4) | 1);
      if (hashesPayloads) mixValue(hash, event.payload);
      const machine = world.servers[event.to];
      if (machine !== undefined) receive(world, event.from, machine, event.payload, event.levels);
      break;
    }
    case "tick":
      mix(hash, (event.machine.node << 4) | 2);
      if (event.machine.incarnation === event.incarnation) tick(world, event.machine);
      break;
    case "turn":
      mix(hash, (event.machine.node << 4) | 3);
      if (event.machine.incarnation === event.incarnation) turn(world, event.machine);
      break;
    case "disk":
      mix(hash, (event.machine.node << 4) | 4);
      mixValue(hash, event.track);
      if (event.machine.incarnation === event.incarnation) {
        diskDone(world, event.machine, event.track);
      }
      break;
    case "start":
      mix(hash, (event.machine.node << 4) | 5);
      if (event.machine.incarnation === event.incarnation) start(world, event.machine);
      break;
    case "request":
      mix(hash, (event.call.to.node << 4) | 6);
      mix(hash, event.call.id);
      if (hashesPayloads) mixValue(hash, event.call.request);
      serve(world, event.call.to, event.call);
      break;
    case "answer":
      mix(hash, (event.call.from << 4) | 7);
      mix(hash, event.call.id);
      if (hashesPayloads) mixValue(hash, event.outcome);
      if (!isPostponed(world, event, clientOf(event.call.owner)))
        answered(world, event.call, event.outcome);
      break;
    case "deadline":
      mix(hash, (event.call.from << 4) | 8);
      mix(hash, event.call.id);
      if (!isPostponed(world, event, clientOf(event.call.owner))) {
        sendCancel(world, event.call);
        answered(world, event.call, { type: "lost" });
      }
      break;
    case "cancel":
      mix(hash, (event.call.to.node << 4) | 9);
      mix(hash, event.call.id);
      cancel(world, event.call);
      break;
    case "retry":
      mix(hash, 10);
      mixText(hash, event.ask.request.method);
      if (!isPostponed(world, event, event.ask.client)) attempt(world, event.ask);
      break;
    case "wake":
      mix(hash, (event.client.node << 4) | 11);
      mix(hash, event.tag);
      if (!isPostponed(world, event, event.client)) event.client.wake(event.tag);
      break;
    case "action":
      mix(hash, 12);
      mixText(hash, event.name);
      event.run();
      break;
    default:
      unreachable(event);
  }
}

/** Reschedules the event if its client is paused. */
function isPostponed(world: World, event: WorldEvent, client: Client | undefined): boolean {
  if (world.pausedClients.size === 0 || client === undefined) return false;
  const until = world.pausedClients.get(client);
  if (until === undefined) return false;
  if (until <= world.timeUs) {
    world.pausedClients.delete(client);
    return false;
  }
  schedule(world.queue, until, event);
  return true;
}

/** The client that waits for a call's outcome. */
const clientOf = (owner: Owner): Client | undefined =>
  owner.type === "callback" ? undefined : (owner.type === "ask" ? owner.ask : owner).client;

/** The outcome of a call reaches its owner, unless the owner has stopped waiting. */
function answered(world: World, call: Call, outcome: Outcome): void {
  if (call.over) return;
  call.over = true;
  emit(world, CALL_ENDED, call, outcome);
  const { owner } = call;
  if (owner.type === "callback") owner.answered(outcome);
  else if (owner.type === "client") owner.client.answered(owner.tag, outcome);
  else if (settleAttempt(world, owner.ask, outcome))
    owner.ask.client.answered(owner.ask.tag, outcome);
}
