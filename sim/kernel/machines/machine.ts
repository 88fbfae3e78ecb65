/**
 * A server process: start, ticks, inputs and steps. `store.ts` and `placement.ts` have what differs
 * between the two kinds, and `process.ts` what they share.
 */
import type { Processor } from "../../../engine/store/types.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import type { Call, Machine, Payload, StoreMachine, World } from "../world.ts";
import { readClock, trueDelay } from "../../clock/clock.ts";
import { TickTimer } from "../../../engine/service/tick-timer.ts";
import { skippableTicks } from "../../../engine/store/index.ts";
import { seededDraws, settle } from "../../base/decisions/decisions.ts";
import { chance } from "../../base/random.ts";
import type { Track } from "../../disk/tracks.ts";
import { schedule } from "../event-queue.ts";
import { buggify, liveSites } from "../buggify.ts";
import { sendAnswer } from "../transport.ts";
import { isAlive, requestTurn, wake } from "../inbox.ts";
import { finishSlice } from "./jobs.ts";
import { isTimed } from "../timing.ts";
import { downUntilUs, finishWrite, refuseToStart, startLater, stopped } from "./process.ts";
import * as placement from "./placement.ts";
import * as store from "./store.ts";
import { OLDEST_LEVELS, type PeerLevels } from "../../../engine/base/features.ts";
import { EncryptedDisk } from "../../disk/encrypted-disk.ts";
import { emit } from "../run-state.ts";
import { ENGINE_THREW } from "../events.ts";
import { failSimulator, isFromChecker } from "../simulator-error.ts";
import { serviceOf } from "../request-path.ts";

/** The delay of a late step, as from a pause of the garbage collector. */
const LATE_US = 20_000;

/** The process starts and reads its disk. */
export function start(world: World, machine: Machine): void {
  if (machine.status !== "down") return;
  const waitUs = (downUntilUs(world).get(machine) ?? 0) - world.timeUs;
  if (waitUs > 0 && world.phase === "safety") return startLater(world, machine, waitUs);
  machine.status = "up";
  machine.incarnation += 1;
  machine.starts += 1;
  machine.startedUs = world.timeUs;
  machine.turnDue = false;
  machine.busyUntilUs = world.timeUs;
  guarded(world, machine, () => {
    machine.disk.hidden.clear();
    const keys = machine.disk instanceof EncryptedDisk ? machine.disk.unlock() : "ok";
    if (keys === "retry") stopped(world, machine, "it cannot write its key dictionary");
    else if (keys !== "ok") {
      refuseToStart(world, machine, { reason: "keys", file: ".", offset: 0, detail: keys.problem });
    } else if (machine.kind === "store") store.open(world, machine);
    else placement.open(world, machine);
  });
  machine.busyUntilUs +=
    machine.disk.takeReadingUs() + machine.disk.takeReadCount() * world.timing.readUs;
  if (machine.status !== "up") return;
  machine.ticks = machine.kind === "store" ? tickTimer(world, machine) : undefined;
  scheduleTick(world, machine, machine.tickMs);
}

/** The timer of production, which skips idle ticks. Early ticks would break its count. */
function tickTimer(world: World, machine: StoreMachine): TickTimer | undefined {
  const drawn = chance(seededDraws(world.decisions, "knob/skipsTicks"), 500_000);
  const skips = machine.skipsTicks ?? settle<boolean>(world.decisions, "skipsTicks", drawn, false);
  if (!skips || liveSites(world).has("early_tick")) return undefined;
  return new TickTimer({
    timers: {
      nowMs: () => readClock(machine.clock, world.timeUs).monotonicMs,
      set: (ms) => scheduleTick(world, machine, ms),
      clear: (event: object) => Object.assign(event, { isCancelled: true }),
    },
    tickMs: machine.tickMs,
    skippable: () => skippableTicks(machine.state!),
    tick: (skipped) =>
      machine.inbox.push({
        type: "tick",
        skipped,
        isBusy: isBusy(world),
        ...processorOf(world, machine),
      }),
  });
}

/** One turn of the process: everything in its inbox goes into one step. */
export function turn(world: World, machine: Machine): void {
  machine.turnDue = false;
  if (machine.status !== "up" || machine.inbox.length === 0) return;
  if (buggify(world, machine, "late_step")) {
    machine.busyUntilUs = world.timeUs + LATE_US;
    wake(world, machine);
    return;
  }
  machine.busyUntilUs = world.timeUs + world.knobs.turnUs;
  guarded(world, machine, () => {
    if (machine.kind !== "store") return placement.turn(world, machine);
    // The requests that admission starts join this step, and must not schedule another.
    machine.turnDue = true;
    const isBusy = serviceOf(world).path?.admit(machine) === true;
    machine.turnDue = false;
    store.turn(world, machine);
    if (isBusy) requestTurn(world, machine);
  });
  // A step may have left its tick in the inbox.
  if (
    machine.ticks &&
    machine.status === "up" &&
    machine.inbox.every(({ type }) => type !== "tick")
  )
    machine.ticks.stepped(readClock(machine.clock, world.timeUs).monotonicMs);
  machine.busyUntilUs += machine.disk.takeReadingUs();
  machine.busyUs += machine.busyUntilUs - world.timeUs;
}

/** The disk has completed the first write of a track. */
export function diskDone(world: World, machine: Machine, track: Track): void {
  if (typeof track === "string") finishWrite(world, machine, track);
  else if (machine.kind === "store")
    guarded(world, machine, () => finishSlice(world, machine, track));
}

/** Periods in which stores are told that their processor is busy alternate with others. */
const isBusy = ({ timeUs }: World): boolean => Math.floor(timeUs / 3_000_000) % 2 === 1;

const processorOf = (world: World, { busyUs }: Machine): Processor => ({
  busyMs: busyUs / 1000,
  cores: isBusy(world) ? undefined : "unused",
});

/** A process that is paused or busy piles up no ticks. */
export function tick(world: World, machine: Machine): void {
  if (machine.ticks !== undefined) {
    machine.ticks.fire();
    return wake(world, machine);
  }
  const waiting = isTimed(world)
    ? machine.inbox.some(({ type }) => type === "tick")
    : machine.status === "paused" && machine.inbox.at(-1)?.type === "tick";
  const use = machine.kind === "store" && processorOf(world, machine);
  if (!waiting)
    machine.inbox.push({ type: "tick", ...(isBusy(world) && { isBusy: true }), ...use });
  wake(world, machine);
  scheduleTick(world, machine, machine.tickMs);
}

function scheduleTick(world: World, machine: Machine, afterMs: number): object {
  const event = { type: "tick", machine, incarnation: machine.incarnation } as const;
  schedule(world.queue, world.timeUs + trueDelay(machine.clock, afterMs * 1000), event);
  return event;
}

/** A message from another server. One for a process that is down is lost. */
export function receive(
  world: World,
  from: number,
  machine: Machine,
  payload: Payload,
  levels: PeerLevels = OLDEST_LEVELS,
): void {
  if (!isAlive(machine)) return;
  guarded(world, machine, () => {
    if (machine.kind === "store") store.receive(world, from, machine, payload, levels);
    else placement.receive(world, from, machine, payload, levels);
  });
}

/** A call arrives. A process that is down refuses the connection. */
export function serve(world: World, machine: Machine, call: Call): void {
  if (!isAlive(machine)) return sendAnswer(world, call, { type: "lost" });
  const { path } = serviceOf(world);
  if (path !== undefined) return path.serve(call);
  const request = world.authorize?.(machine, call) ?? call.request;
  if ("type" in request) return sendAnswer(world, call, request);
  const ticket = (call.ticket = machine.nextTicket++ as Ticket);
  machine.serving.set(ticket, call);
  (machine.inbox as unknown[]).push({ type: "request", ticket, call: request });
  wake(world, machine);
}

/** The caller has cancelled. */
export function cancel(world: World, call: Call): void {
  const machine = call.to;
  serviceOf(world).path?.cancel(call);
  if (call.ticket === undefined || machine.serving.get(call.ticket) !== call) return;
  machine.serving.delete(call.ticket);
  machine.inbox.push({ type: "cancelled", ticket: call.ticket });
  call.ticket = undefined;
  wake(world, machine);
}

/** Runs engine code, and emits any error that it throws. */
export function guarded(world: World, machine: Machine, body: () => void): void {
  try {
    body();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (isFromChecker(error)) failSimulator(world, error);
    else emit(world, ENGINE_THREW, machine, error);
  }
}
