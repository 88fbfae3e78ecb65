/**
 * The timer of a machine's ticks. It leaves out the ticks that the machine does not need, and the
 * others come when they would have come without that. A store's rule is in
 * `engine/store/idle-ticks.ts`.
 */
import type { Timers } from "./ports.ts";

export interface TickTimerPorts {
  readonly timers: Timers;
  readonly tickMs: number;
  /** How many ticks the machine's current state can do without, after its last one. */
  skippable(): number;
  /** Queues a tick for the next step, with the number of those left out before it. */
  tick(skipped: number): void;
}

/** A timer can fire this much early, and the machine would then find its own not due yet. */
const TIMER_GRAIN_MS = 1;

export class TickTimer {
  readonly #ports: TickTimerPorts;
  #timer: unknown;
  /** When the timer fired, until the step of that tick. */
  #firedAt: number | undefined;
  #tickedAt = 0;
  #skipped = 0;

  constructor(ports: TickTimerPorts) {
    this.#ports = ports;
  }

  /** Queues a tick. Call it once, for the first. */
  readonly fire = (): void => {
    this.#firedAt = this.#ports.timers.nowMs();
    this.#ports.tick(this.#skipped);
  };

  /** Call after each step, with the time that the step was given. */
  stepped(stepMs: number): void {
    if (this.#firedAt === undefined && this.#skipped === 0) return;
    const { timers, tickMs } = this.#ports;
    const skippable = this.#ports.skippable();
    if (this.#firedAt === undefined) {
      const skipped = Math.max(skippable, Math.floor((stepMs - this.#tickedAt) / tickMs));
      if (skipped >= this.#skipped) return;
      timers.clear(this.#timer);
      this.#skipped = skipped;
    } else {
      this.#tickedAt = skippable === 0 ? this.#firedAt : stepMs + TIMER_GRAIN_MS;
      this.#firedAt = undefined;
      this.#skipped = skippable;
    }
    const dueAt = this.#tickedAt + (this.#skipped + 1) * tickMs;
    this.#timer = timers.set(Math.max(0, Math.ceil(dueAt - timers.nowMs())), this.fire);
  }

  stop(): void {
    this.#ports.timers.clear(this.#timer);
    this.#firedAt = undefined;
    this.#skipped = 0;
  }
}
