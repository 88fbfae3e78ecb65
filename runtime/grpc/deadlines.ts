/**
 * The deadlines of a server's calls. Most calls end within milliseconds, so only those that outlast
 * one shared timer get their own.
 */
import type { ServerCall } from "./server-call.ts";

/** The longest delay of a timer. A longer deadline is ignored. */
const MAX_TIMER_MS = 2 ** 31 - 1;
/** Deadlines are rounded up to a multiple of this, so that many timers share a list. */
const GRAIN_MS = 16;

export class Deadlines {
  #calls: ServerCall[] = [];

  add(call: ServerCall): void {
    if (call.timeoutMs > MAX_TIMER_MS - GRAIN_MS) return;
    if (this.#calls.push(call) === 1) setTimeout(() => this.#startTimers(), GRAIN_MS);
  }

  #startTimers(): void {
    const calls = this.#calls;
    this.#calls = [];
    const now = performance.now();
    for (const call of calls) {
      const leftMs = call.startedAt + call.timeoutMs - now;
      call.expireIn(Math.max(0, Math.ceil(leftMs / GRAIN_MS) * GRAIN_MS));
    }
  }
}
