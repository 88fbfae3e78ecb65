/** How many of this client's requests each store has recently refused as overloaded. */
import type { Clock } from "../ports.ts";

const HALF_LIFE_MS = 1000;
/** A store whose count has decayed to this is forgotten. */
const MIN_COUNT = 0.5;

export class StoreRefusals {
  readonly #clock: Clock;
  readonly #counts = new Map<number, { readonly count: number; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note(storeId: number): void {
    this.#counts.set(storeId, { count: this.#countOf(storeId) + 1, atMs: this.#clock.nowMs() });
  }

  /**
   * The items whose stores refuse at least half as much as the one among them that refuses most.
   */
  atBusiest<T>(items: readonly T[], storeOf: (item: T) => number): readonly T[] {
    if (this.#counts.size === 0) return items;
    const counts = items.map((item) => this.#countOf(storeOf(item)));
    const most = counts.reduce((a, b) => Math.max(a, b), 0);
    return items.filter((_, i) => 2 * counts[i]! >= most);
  }

  #countOf(storeId: number): number {
    const known = this.#counts.get(storeId);
    if (known === undefined) return 0;
    const count = known.count / 2 ** ((this.#clock.nowMs() - known.atMs) / HALF_LIFE_MS);
    if (count >= MIN_COUNT) return count;
    this.#counts.delete(storeId);
    return 0;
  }
}
