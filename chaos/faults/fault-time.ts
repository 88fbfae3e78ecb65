/**
 * The clock of a run, and for how long faults have disturbed the run. Overlapping faults count
 * once. The clock leaves out the time in which the command stood still, as after Ctrl-Z.
 */

const TICK_MS = 250;
/** A longer time between two looks at the clock is a suspension, and counts as only this long. */
const MAX_STEP_MS = 2000;

export class FaultTime {
  #ticker: NodeJS.Timeout | undefined;
  #lookedAtMs = performance.now();
  #elapsedMs = 0;
  #spentMs = 0;
  #countedToMs = 0;
  #untilMs = 0;
  #active = 0;

  start(): void {
    this.#lookedAtMs = performance.now();
    this.#ticker ??= setInterval(() => this.#count(), TICK_MS).unref();
  }

  stop(): void {
    clearInterval(this.#ticker);
  }

  get elapsedMs(): number {
    const nowMs = performance.now();
    this.#elapsedMs += Math.min(MAX_STEP_MS, nowMs - this.#lookedAtMs);
    this.#lookedAtMs = nowMs;
    return this.#elapsedMs;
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
