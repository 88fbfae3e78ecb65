/**
 * The transactions of one client that are run again after a conflict on the same key take turns, in
 * the order of their conflicts. Only one of them at a time then waits for the key's lock.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Clock, Signal } from "../ports.ts";
import { eitherOf, Ending, whenAborted } from "../calls/signals.ts";
import { Limiter } from "../calls/limiter.ts";

export class RetryQueues {
  readonly #clock: Clock;
  readonly #turns = new Limiter<Key>(1);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Waits for the turn, for `timeoutMs` or for `signal`. The result leaves the queue. The next turn
   * starts after `holdMs` at the latest, because this one's body may be waiting for it.
   */
  async enter(
    key: Key,
    holdMs: number,
    timeoutMs: number | undefined,
    signal: Signal | undefined,
  ): Promise<() => void> {
    const ended = new Ending();
    const waiter = this.#turns.enter(key);
    const leave = (): void => {
      if (ended.aborted) return;
      ended.abort();
      if (waiter?.aborted === false) waiter.leave();
      else this.#turns.release(key);
    };
    const hold = (): void => void this.#clock.sleep(holdMs, ended).then(leave);
    if (waiter === undefined) {
      hold();
      return leave;
    }
    waiter.addEventListener("abort", hold);
    const ready = eitherOf(waiter, signal);
    const isLimited = timeoutMs !== undefined && timeoutMs < MAX_TIMER_MS;
    if (!ready.aborted)
      await (isLimited ? this.#clock.sleep(timeoutMs, ready) : whenAborted(ready));
    return leave;
  }
}

export const MAX_TIMER_MS: number = 2 ** 31;
