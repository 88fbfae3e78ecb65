/** Faults of clocks: a wrong rate, steps of the wall clock, a wall clock that stands still. */
import { unreachable } from "../../engine/base/assert.ts";
import { freezeWall, setDrift, stepWall, thawWall, MAX_DRIFT } from "../clock/clock.ts";
import { between, chance, pick } from "../base/random.ts";
import { clocksOf } from "../cluster/targets.ts";
import { type TimedFault, lasting } from "./definition.ts";
import { seconds } from "../base/trace/trace.ts";

export type ClockFaultEvent =
  | { readonly type: "clock_drift"; readonly machine: string; readonly millionths: number }
  | { readonly type: "clock_step"; readonly machine: string; readonly us: number }
  /**
   * After the freeze, the clock runs on from where it stood, or if `caughtUp` from where it would
   * be.
   */
  | { readonly type: "clock_freeze"; readonly machine: string; readonly caughtUp: boolean };

export const CLOCK: TimedFault<
  { readonly type: "clock_drift" | "clock_step" | "clock_freeze" },
  ClockFaultEvent
> = {
  types: ["clock_drift", "clock_step", "clock_freeze"],
  events: {
    clock_drift: { machine: "text", millionths: "number" },
    clock_step: { machine: "text", us: "number" },
    clock_freeze: { machine: "text", caughtUp: "flag" },
  },
  draw(world, random, { type }) {
    const machine = pick(random, clocksOf(world)).name;
    switch (type) {
      case "clock_drift":
        return { type, machine, millionths: between(random, -MAX_DRIFT, MAX_DRIFT) };
      case "clock_step": {
        // Mostly seconds, as a wrong time server makes them; now and then hours.
        const farUs = chance(random, 200_000) ? 2_000_000_000 : 10_000_000;
        return { type, machine, us: between(random, -farUs, farUs) };
      }
      case "clock_freeze":
        return { type, machine, caughtUp: chance(random, 500_000) };
      default:
        return unreachable(type);
    }
  },
  inject(world, faultEvent) {
    const clock = clocksOf(world).find(({ name }) => name === faultEvent.machine)?.clock;
    if (clock === undefined) return undefined;
    switch (faultEvent.type) {
      case "clock_drift":
        setDrift(clock, world.timeUs, faultEvent.millionths);
        return { end: undefined };
      case "clock_step":
        stepWall(clock, faultEvent.us);
        return { end: undefined };
      case "clock_freeze":
        freezeWall(clock, world.timeUs);
        return { end: () => thawWall(clock, world.timeUs, faultEvent.caughtUp) };
      default:
        return unreachable(faultEvent);
    }
  },
  describe(event, lastsUs) {
    switch (event.type) {
      case "clock_drift": {
        const { machine, millionths } = event;
        const rate = `${millionths < 0 ? "slow" : "fast"} by ${Math.abs(millionths) / 10_000} %`;
        return `the clocks of ${machine} run ${rate}`;
      }
      case "clock_step":
        return `the wall clock of ${event.machine} steps by ${seconds(event.us)}`;
      case "clock_freeze":
        return `the wall clock of ${event.machine} is frozen ${lasting(lastsUs)}`;
      default:
        return unreachable(event);
    }
  },
  isMild: ({ type }) => type === "clock_drift",
};
