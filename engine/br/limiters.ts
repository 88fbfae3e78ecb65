/** Limits on how much work runs at once, and on its bytes a second. */
import type { Clock, Signal } from "../client/ports.ts";
import { RESOURCE_EXHAUSTED } from "../protocol/status.ts";
import { BrError, checkSignal } from "./ports.ts";

const MAX_WAITING = 1024;

/** Runs tasks in order of arrival, a few at a time. */
export class Slots {
  readonly #waiting = new Set<() => void>();
  #free: number;

  constructor(count: number) {
    this.#free = count;
  }

  async run<T>(signal: Signal, task: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free -= 1;
    else if (this.#waiting.size < MAX_WAITING) {
      await new Promise<void>((resolve) => this.#waiting.add(resolve));
    } else throw new BrError(RESOURCE_EXHAUSTED, `${MAX_WAITING} calls of BR are waiting`);
    try {
      checkSignal(signal);
      return await task();
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#free += 1;
      else this.#waiting.delete(next);
      next?.();
    }
  }
}

export class RateLimiter {
  readonly #clock: Clock;
  #freeAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Waits until `bytes` and all earlier ones are within the rate. A rate of 0 is no limit. */
  async consume(bytes: number, bytesPerSecond: bigint, signal: Signal): Promise<void> {
    if (bytesPerSecond === 0n) return;
    const nowMs = this.#clock.nowMs();
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + (1000 * bytes) / Number(bytesPerSecond);
    await this.#clock.sleep(this.#freeAtMs - nowMs, signal);
    if (signal.aborted) this.#freeAtMs = nowMs;
    checkSignal(signal);
  }
}
