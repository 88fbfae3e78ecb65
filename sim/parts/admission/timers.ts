/** Timers that their owner advances, a millisecond at a time. */
import type { Timers } from "../../../engine/service/ports.ts";

interface Timer {
  readonly atMs: number;
  readonly run: () => void;
}

export class ManualTimers implements Timers<Timer> {
  readonly pending: Set<Timer> = new Set();
  #nowMs = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  set(ms: number, run: () => void): Timer {
    const timer = { atMs: this.#nowMs + ms, run };
    this.pending.add(timer);
    return timer;
  }

  clear(timer: Timer): void {
    this.pending.delete(timer);
  }

  advance(ms: number): void {
    for (let i = 0; i < ms; i++) {
      this.#nowMs += 1;
      for (const timer of this.pending)
        if (timer.atMs <= this.#nowMs && this.pending.delete(timer)) timer.run();
    }
  }
}
