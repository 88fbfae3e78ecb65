/** Finds out before an import whether the target would refuse one of its pairs. */
import type { DataSet } from "./data-set.ts";
import type { NumberedPair } from "./reader.ts";

type Exceeds = (a: NumberedPair, b: NumberedPair) => boolean;

/** Half of the smallest `raftstore.raft-entry-max-size`: every target accepts so much. */
const SAFE_PAIR_BYTES = 512 << 10;

/** A transactional write stores its key up to three times. */
const entryBytes = ({ key, value }: NumberedPair): number => 3 * key.length + value.length;

/** For each limit that `probe` tries, whether `a` comes closer to it than `b`. */
const LIMITS: readonly Exceeds[] = [
  (a, b) => a.key.length > b.key.length,
  (a, b) => a.expiresAtMs > b.expiresAtMs,
  // Grants are prefixes.
  (a, b) => a.key < b.key,
  (a, b) => a.key > b.key,
];

export class Extremes {
  #probed: readonly NumberedPair[] = [];
  #largest: NumberedPair | undefined;

  add(pairs: readonly NumberedPair[]): void {
    if (pairs.length === 0) return;
    const extreme = (exceeds: Exceeds, first: NumberedPair = pairs[0]!): NumberedPair =>
      pairs.reduce((a, b) => (exceeds(b, a) ? b : a), first);
    this.#probed = LIMITS.map((exceeds, i) => extreme(exceeds, this.#probed[i]));
    this.#largest = extreme((a, b) => entryBytes(a) > entryBytes(b), this.#largest);
  }

  async probe(data: DataSet): Promise<void> {
    for (const pair of new Set(this.#probed)) await data.probe(pair).catch(namingLine(pair));
  }

  /**
   * The largest pair, unless every store accepts it. No call tells a store's limit of a write's
   * size. So it is written first: if it is refused, nothing is written, and otherwise all others
   * fit.
   */
  get tooLargeForSome(): NumberedPair | undefined {
    return this.#largest && entryBytes(this.#largest) > SAFE_PAIR_BYTES ? this.#largest : undefined;
  }
}

export const isRefusal = (error: unknown): error is Error =>
  error instanceof Error && "reason" in error && error.reason === "refused";

export const namingLine =
  ({ line }: NumberedPair) =>
  (error: unknown): never => {
    if (isRefusal(error)) error.message = `line ${line}: ${error.message}`;
    throw error;
  };
