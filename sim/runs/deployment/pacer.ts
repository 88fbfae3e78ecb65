/**
 * Repeats a look at the cluster: at once after a disturbance, and ever more rarely while nothing
 * happens. So an outage is timed from its first moment, and a quiet hour costs few events.
 */
import { later } from "../../cluster/later.ts";
import type { World } from "../../kernel/world.ts";

const MIN_PAUSE_US = 50_000;
const MAX_PAUSE_US = 60_000_000;
/** The pause is this fraction of the time since the last disturbance. */
const PAUSE_SHARE = 1 / 4;

export class Pacer {
  readonly #world: World;
  readonly #look: () => Promise<void> | void;
  #disturbedUs = 0;
  /** The time of the next look. It is undefined while one is in progress, or after `stop`. */
  #dueUs: number | undefined = Infinity;
  #isStopped = false;

  /** `look` must not reject. */
  constructor(world: World, look: () => Promise<void> | void) {
    this.#world = world;
    this.#look = look;
    this.disturb();
  }

  disturb(): void {
    const { timeUs } = this.#world;
    this.#disturbedUs = timeUs;
    if (this.#dueUs !== undefined && this.#dueUs > timeUs) this.#plan(0);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #plan(pauseUs: number): void {
    const world = this.#world;
    const dueUs = (this.#dueUs = world.timeUs + pauseUs);
    later(world, pauseUs, "probe", () => {
      if (this.#dueUs !== dueUs || this.#isStopped) return;
      this.#dueUs = undefined;
      const looking = this.#look();
      if (looking === undefined) return this.#pause();
      world.needsDrain = true;
      void looking.then(() => this.#pause());
    });
  }

  #pause(): void {
    const quietUs = Math.floor((this.#world.timeUs - this.#disturbedUs) * PAUSE_SHARE);
    this.#plan(Math.min(Math.max(quietUs, MIN_PAUSE_US), MAX_PAUSE_US));
  }
}
