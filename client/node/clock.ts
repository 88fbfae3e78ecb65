/** The client library's ports for time and random numbers. */
import { randomInt } from "node:crypto";
import type { Clock, Random, Signal } from "../core/ports.ts";

/** Node fires a longer timer at once. It warns of that, and of a negative delay. */
export const MAX_TIMER_MS: number = 2 ** 31 - 1;

type Timers = Pick<typeof globalThis, "setTimeout" | "clearTimeout"> & {
  readonly performance: { now(): number };
};

/** The real clock. After `close`, every sleep returns at once. */
export class MonotonicClock implements Clock {
  readonly #sleepers = new Set<() => void>();
  readonly #timers: Timers;
  #closed = false;

  constructor(timers: Timers = globalThis) {
    this.#timers = timers;
  }

  nowMs(): number {
    return this.#timers.performance.now();
  }

  sleep(ms: number, signal: Signal | undefined): Promise<void> {
    const { setTimeout, clearTimeout } = this.#timers;
    return new Promise((resolve) => {
      const wake = (): void => {
        // Node then keeps its list of such timers, which the next commit's heartbeats need again.
        timer.unref?.();
        clearTimeout(timer);
        signal?.removeEventListener("abort", wake);
        this.#sleepers.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, Math.max(0, Math.min(ms, MAX_TIMER_MS)));
      if (this.#closed || signal?.aborted === true) {
        wake();
        return;
      }
      this.#sleepers.add(wake);
      signal?.addEventListener("abort", wake);
    });
  }

  /** Wakes all sleepers, so that no timer keeps the process. */
  close(): void {
    this.#closed = true;
    for (const wake of this.#sleepers) wake();
  }
}

const RANDOM_RANGE = 2 ** 48 - 1;

/** The ids of writers must differ, also in programs that seed or replace `Math.random`. */
export const chance: Random = { next: () => randomInt(RANDOM_RANGE) / RANDOM_RANGE };
