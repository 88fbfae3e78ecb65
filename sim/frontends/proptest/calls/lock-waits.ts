/**
 * One hold is shorter than a call's timeout, but a call that waits for a pessimistic lock also
 * waits for the holds of each owner in turn. So no hold begins while such a call is delayed.
 */
import type { AimedFault, Target } from "./choices.ts";

/** A shorter wait leaves time for another hold. */
const DELAYED_US = 1_000_000;
/** The default timeout of a lock. */
const TIMEOUT_US = 20_000_000;
/** A call that still waits repeats its request within this time. */
const REPEAT_US = 5_000_000;

export class LockWaits {
  /** By transaction and keys, the time of the first request. */
  readonly #sinceUs = new Map<string, number>();
  #heldUntilUs = 0;
  #delayedUntilUs = 0;

  /** Must see every request. */
  allowsHold({ request: { lockerTs, keys }, atUs }: Target): boolean {
    if (lockerTs !== undefined) {
      const sinceUs = this.#sinceUs.getOrInsertComputed(`${lockerTs} ${keys.join()}`, () => atUs);
      const waitedUs = atUs - sinceUs;
      if (sinceUs < this.#heldUntilUs && waitedUs > DELAYED_US && waitedUs < TIMEOUT_US)
        this.#delayedUntilUs = atUs + REPEAT_US;
    }
    return atUs >= this.#delayedUntilUs;
  }

  noteHold({ atUs, lastsUs }: AimedFault): void {
    this.#heldUntilUs = Math.max(this.#heldUntilUs, atUs + lastsUs);
  }
}
