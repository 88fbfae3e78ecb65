/** The engine's timer port on virtual time. */
import type { Timers } from "../../../engine/service/ports.ts";
import { readClock, trueDelay } from "../../clock/clock.ts";
import { schedule } from "../../kernel/event-queue.ts";
import type { Machine, World } from "../../kernel/world.ts";

/** A server's timers follow its clock and end with its process. A client's follow true time. */
export function timersOf(world: World, machine?: Machine): Timers<{ isSet: boolean }> {
  const incarnation = machine?.incarnation;
  return {
    nowMs: () =>
      machine ? readClock(machine.clock, world.timeUs).monotonicMs : world.timeUs / 1000,
    set(ms, callback) {
      const timer = { isSet: true };
      const us = Math.ceil(ms * 1000);
      const run = (): void => {
        if (timer.isSet && machine?.incarnation === incarnation) callback();
      };
      const timeUs = world.timeUs + (machine ? trueDelay(machine.clock, us) : us);
      schedule(world.queue, timeUs, { type: "action", name: "request path timer", run });
      return timer;
    },
    clear(timer) {
      timer.isSet = false;
    },
  };
}
