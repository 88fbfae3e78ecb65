/** A histogram as plain numbers. Prometheus' structures are built only for a scrape. */
import { BUCKETS } from "./latency.ts";

export interface Distribution {
  /** Upper bounds, ascending. */
  readonly bounds: readonly number[];
  /** Observations up to each bound, not cumulative; the last counts those above all bounds. */
  readonly buckets: readonly number[];
  readonly sum: number;
  readonly count: number;
}

export class Histogram implements Distribution {
  readonly bounds: readonly number[];
  readonly buckets: number[];
  sum = 0;
  count = 0;

  /** The default bounds suit durations in seconds. */
  constructor(bounds: readonly number[] = BUCKETS) {
    this.bounds = bounds;
    this.buckets = Array.from({ length: bounds.length + 1 }, () => 0);
  }

  observe(value: number): void {
    const { bounds } = this;
    let i = 0;
    while (i < bounds.length && value > bounds[i]!) i += 1;
    this.buckets[i]! += 1;
    this.sum += value;
    this.count += 1;
  }
}

/** `count` bounds, each twice the one before. */
export const doubling = (first: number, count: number): readonly number[] =>
  Array.from({ length: count }, (_, i) => first * 2 ** i);
