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
  #timeoutsMs: number[] = [];

  /** `timeoutMs` counts from the start of the call. */
  add(call: ServerCall, timeoutMs: number): void {
    if (timeoutMs > MAX_TIMER_MS - GRAIN_MS) return;
    if (this.#calls.push(call) === 1) setTimeout(() => this.#startTimers(), GRAIN_MS);
    this.#timeoutsMs.push(timeoutMs);
  }

  #startTimers(): void {
    const calls = this.#calls;
    const timeoutsMs = this.#timeoutsMs;
    this.#calls = [];
    this.#timeoutsMs = [];
    const now = performance.now();
    for (let i = 0; i < calls.length; i++) {
      const call = calls[i]!;
      const leftMs = call.startedAt + timeoutsMs[i]! - now;
      call.expireIn(Math.max(0, Math.ceil(leftMs / GRAIN_MS) * GRAIN_MS));
    }
  }
}
