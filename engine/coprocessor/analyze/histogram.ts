/** An equal-depth histogram of sorted values whose number is not known in advance. */
import type { Key } from "../../base/bytes.ts";
import type { Bucket, Histogram } from "../../protocol/gen/tipb.ts";

export class HistogramBuilder {
  readonly #maxBuckets: number;
  /** Here a count is of the bucket alone. */
  #buckets: Bucket[] = [];
  #depth = 1;
  #distinct = 0;

  constructor(maxBuckets: number) {
    this.#maxBuckets = Math.max(maxBuckets, 1);
  }

  /** Adds all `count` occurrences of the next value. */
  add(value: Key, count: number): void {
    this.#distinct += 1;
    while (this.#isLastFull() && this.#buckets.length >= this.#maxBuckets) this.#halve();
    const own = { count, lowerBound: value, upperBound: value, repeats: count, ndv: 1 };
    this.#buckets.push(this.#isLastFull() ? own : merged(this.#buckets.pop()!, own));
  }

  toMessage(): Histogram {
    let total = 0;
    return {
      ndv: this.#distinct,
      buckets: this.#buckets.map((bucket) => ({ ...bucket, count: (total += bucket.count) })),
    };
  }

  #isLastFull(): boolean {
    return (this.#buckets.at(-1)?.count ?? this.#depth) >= this.#depth;
  }

  #halve(): void {
    this.#buckets = this.#buckets.flatMap((bucket, i, all) =>
      i % 2 === 0 ? [merged(bucket, all[i + 1])] : [],
    );
    this.#depth *= 2;
  }
}

function merged(left: Bucket, right: Bucket | undefined): Bucket {
  if (right === undefined) return left;
  const { upperBound, repeats } = right;
  return {
    count: left.count + right.count,
    lowerBound: left.lowerBound,
    upperBound,
    repeats,
    ndv: left.ndv! + right.ndv!,
  };
}
