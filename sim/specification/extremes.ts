/**
 * The extreme forms of arguments. A generator draws them only from an `ExtremeRandom`, and makes
 * the same draws as without them from any other.
 */
import { Arbitrary, constantFrom, oneof, Random, type Value } from "./fast-check.ts";

/** The default of `storage.max-key-size`. */
export const MAX_RAW_KEY_BYTES: number = 8 << 10;
/** The encoding of a transactional key has 9 bytes for every 8, and ends with a shorter group. */
export const LONGEST_KEY: string = "\xff".repeat(8 * Math.floor(MAX_RAW_KEY_BYTES / 9) - 1);

/**
 * In ascending order, with one character for each byte. They are the first two keys, the keys
 * around a full group of the encoding, prefixes whose end needs a carry, and the last key.
 */
export const EXTREME_KEYS: readonly string[] = [
  "",
  "\0",
  "\0".repeat(8),
  "\0".repeat(9),
  "a\xff",
  "b",
  "\xff",
  LONGEST_KEY,
];

/** A bound may be longer than any key. */
export const EXTREME_BOUNDS: readonly string[] = [
  ...EXTREME_KEYS,
  "",
  "a",
  "\xff".repeat(MAX_RAW_KEY_BYTES + 2),
];

export class ExtremeRandom extends Random {}

class Either<T> extends Arbitrary<T> {
  readonly #usual: Arbitrary<T>;
  readonly #extreme: Arbitrary<T>;

  constructor(usual: Arbitrary<T>, extreme: Arbitrary<T>) {
    super();
    this.#usual = usual;
    this.#extreme = extreme;
  }

  generate(random: Random, bias: number | undefined): Value<T> {
    return (random instanceof ExtremeRandom ? this.#extreme : this.#usual).generate(random, bias);
  }

  /** The simulator shrinks schedules, not values. */
  canShrinkWithoutContext(_value: unknown): _value is T {
    return false;
  }

  shrink(value: T, context: unknown): ReturnType<Arbitrary<T>["shrink"]> {
    return this.#usual.shrink(value, context);
  }
}

/** An `ExtremeRandom` draws from `extreme` instead of `usual`. */
export const either = <T>(usual: Arbitrary<T>, extreme: Arbitrary<T>): Arbitrary<T> =>
  new Either(usual, extreme);

/** An `ExtremeRandom` draws one of the `extremes` in one of four cases. */
export const orExtreme = <T>(usual: Arbitrary<T>, ...extremes: NoInfer<T>[]): Arbitrary<T> =>
  either(usual, oneof({ weight: 3, arbitrary: usual }, constantFrom(...extremes)));
