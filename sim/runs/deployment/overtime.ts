/**
 * Lets a deployment run beyond its duration, because the recovery that follows mends every fault:
 * a step would stay unfinished, and an outage would seem to end there.
 */
import { faultLimits } from "../../cluster/fault-limits.ts";
import { pollUntil } from "../../kernel/loop.ts";
import type { World } from "../../kernel/world.ts";
import { electionUs } from "../recovery-time/elections.ts";
import type { Meter } from "./meter.ts";

const POLL_US = 10_000;
/** Longer than the default `wait` of a restart. */
const STEPS_US = 900_000_000;
/** Time to measure the calls after a step that has ended late. */
const AFTER_STEPS_US = 5_000_000;
/** In election timeouts: four times the manual's longest failover. */
const OUTAGE_ELECTIONS = 60;

export class Overtime {
  /** The end of the time that the run has been granted so far. */
  endUs: number;
  /** A call that has waited since then has had the time to succeed. */
  overdueUs: number = -Infinity;
  readonly #world: World;
  readonly #meter: Meter;

  constructor(world: World, meter: Meter, endUs: number) {
    this.#world = world;
    this.#meter = meter;
    this.endUs = endUs;
  }

  async run(awaitsSteps: boolean, limitUs: number): Promise<void> {
    const [world, meter, { causes }] = [this.#world, this.#meter, this.#meter];
    const until = (isDone: () => boolean, endUs: number): Promise<void> => {
      this.endUs = Math.min(endUs, limitUs);
      return pollUntil(world, isDone, POLL_US, this.endUs - world.timeUs);
    };
    if (awaitsSteps && causes.hasOpenStep) {
      await until(() => !causes.hasOpenStep, world.timeUs + STEPS_US);
      await until(() => false, world.timeUs + AFTER_STEPS_US);
    }
    faultLimits(world).allowedFaults = "none";
    const settledUs = Math.max(world.timeUs, causes.temporaryUntilUs);
    // What permanent faults do shows only once the others have ended.
    if (causes.hasPermanent) await until(() => false, settledUs);
    const sinceUs = world.timeUs;
    const hasNoWait = (): boolean => meter.waitsSinceUs.every((us) => us > sinceUs);
    await until(hasNoWait, settledUs + OUTAGE_ELECTIONS * electionUs(world));
    if (world.timeUs < limitUs) this.overdueUs = sinceUs;
  }
}
