/**
 * Repeats a look at the cluster: at once after a disturbance, and ever more rarely while nothing
 * happens. So an outage is timed from its first moment, and a quiet hour costs few events.
 */
import { later } from "../../cluster/later.ts";
import type { World } from "../../kernel/world.ts";

/** Within these limits, the pause is as long as the time since the last disturbance. */
const MIN_PAUSE_US = 200_000;
const MAX_PAUSE_US = 60_000_000;

/** `isFirst` after a disturbance. It must not reject. */
type Look = (isFirst: boolean) => Promise<void> | void;

export class Pacer {
  readonly #world: World;
  readonly #look: Look;
  #disturbedUs = 0;
  /** The time of the next look. It is undefined while one is in progress, or after `stop`. */
  #dueUs: number | undefined = Infinity;
  #isStopped = false;
  #isDisturbed = false;

  constructor(world: World, look: Look) {
    this.#world = world;
    this.#look = look;
    this.disturb();
  }

  disturb(): void {
    const { timeUs } = this.#world;
    this.#disturbedUs = timeUs;
    this.#isDisturbed = true;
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
      const isFirst = this.#isDisturbed;
      this.#isDisturbed = false;
      const looking = this.#look(isFirst);
      if (looking === undefined) return this.#pause();
      world.needsDrain = true;
      void looking.then(() => this.#pause());
    });
  }

  /** A look may have missed a disturbance that came while it was in progress. */
  #pause(): void {
    if (this.#isDisturbed) return this.#plan(0);
    const quietUs = this.#world.timeUs - this.#disturbedUs;
    this.#plan(Math.min(Math.max(quietUs, MIN_PAUSE_US), MAX_PAUSE_US));
  }
}
