/**
 * The clock of a run, and for how long faults have disturbed the run. Overlapping faults count
 * once. The clock leaves out the time in which the command stood still, as after Ctrl-Z.
 */
import { awakeMs } from "../clock.ts";

export class FaultTime {
  #startMs = awakeMs();
  #spentMs = 0;
  #countedToMs = 0;
  #untilMs = 0;
  #active = 0;

  /** Called before the first fault. */
  start(): void {
    this.#startMs = awakeMs();
  }

  get elapsedMs(): number {
    return awakeMs() - this.#startMs;
  }

  /** The time in which no fault has disturbed the program. */
  get ownMs(): number {
    this.#count();
    return this.#countedToMs - this.#spentMs;
  }

  /** The time since the last fault has ended. */
  get quietMs(): number {
    return this.#active > 0 ? 0 : Math.max(0, this.elapsedMs - this.#untilMs);
  }

  /** The program will be disturbed for so much longer, for example by locks that are left. */
  extend(ms: number): void {
    this.#count();
    this.#untilMs = Math.max(this.#untilMs, this.elapsedMs + ms);
  }

  async during<T>(work: Promise<T>, afterMs = 0): Promise<T> {
    this.#count();
    this.#active += 1;
    try {
      return await work;
    } finally {
      this.extend(afterMs);
      this.#active -= 1;
    }
  }

  #count(): void {
    const nowMs = this.elapsedMs;
    const endMs = this.#active > 0 ? nowMs : Math.min(nowMs, this.#untilMs);
    this.#spentMs += Math.max(0, endMs - this.#countedToMs);
    this.#countedToMs = nowMs;
  }
}
