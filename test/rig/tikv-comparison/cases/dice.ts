/** The random choices of one generated case. */
import {
  between,
  CERTAIN,
  chance,
  pick,
  type Random,
  randomOf,
  shuffled,
} from "../../../../sim/base/random.ts";

export class Dice {
  readonly #random: Random;

  constructor(seed: string) {
    this.#random = randomOf(seed);
  }

  chance(probability: number): boolean {
    return chance(this.#random, probability * CERTAIN);
  }

  /** For a flag that is otherwise left out. */
  flag(probability: number): true | undefined {
    return this.maybe(probability, true);
  }

  maybe<const T>(probability: number, value: T): T | undefined {
    return this.chance(probability) ? value : undefined;
  }

  between(low: number, high: number): number {
    return between(this.#random, low, high);
  }

  pick<const T>(list: readonly T[]): T {
    return pick(this.#random, list);
  }

  /** At least one item, in the list's order. */
  some<T>(list: readonly T[]): T[] {
    const part = list.filter(() => this.chance(0.6));
    return part.length > 0 ? part : [this.pick(list)];
  }

  shuffled<T>(list: readonly T[]): T[] {
    return shuffled(this.#random, list);
  }
}
