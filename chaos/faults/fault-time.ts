/** Measures for how long faults have disturbed a run. Overlapping faults count once. */
export class FaultTime {
  readonly #startMs = performance.now();
  #spentMs = 0;
  #countedToMs = 0;
  #untilMs = 0;
  #active = 0;

  get elapsedMs(): number {
    return performance.now() - this.#startMs;
  }

  get spentMs(): number {
    this.#count();
    return this.#spentMs;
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
