/**
 * The time from which GC counts the life time. A jump of the oracle counts only when it is a life
 * time old, so it ends no running snapshot, and a lasting lead does not hold GC back.
 */
export class GcClock {
  readonly #lifeTimeMs: number;
  /** The oracle's least lead over the wall clock in the previous life time and in this one. */
  #earlierMs = Number.POSITIVE_INFINITY;
  #laterMs = Number.POSITIVE_INFINITY;
  #sinceMs = Number.NEGATIVE_INFINITY;

  constructor(lifeTimeMs: number) {
    this.#lifeTimeMs = lifeTimeMs;
  }

  /** Infinite before the first observation. */
  at(wallMs: number): number {
    return wallMs + Math.min(this.#earlierMs, this.#laterMs);
  }

  observe(leadMs: number, monotonicMs: number): void {
    if (monotonicMs - this.#sinceMs >= this.#lifeTimeMs) {
      this.#earlierMs = this.#laterMs;
      this.#laterMs = Number.POSITIVE_INFINITY;
      this.#sinceMs = monotonicMs;
    }
    this.#laterMs = Math.min(this.#laterMs, Math.max(0, leadMs));
  }
}
