/**
 * Exact integers that avoid `bigint` where a double suffices. Each value has one representation,
 * so `===` and `Map` work, and `<` compares across the two.
 */

/** A `number` if it is a safe integer (never -0), else a `bigint`. */
export type Int = number | bigint;

export const INT64_MIN = -9223372036854775808n;
export const INT64_MAX = 9223372036854775807n;
export const UINT64_MAX = 18446744073709551615n;
const SAFE = Number.MAX_SAFE_INTEGER;

export const intOf = (value: bigint): Int =>
  value >= -9007199254740991n && value <= 9007199254740991n ? Number(value) : value;

/** `value` must be finite and have no fraction. */
export const intOfReal = (value: number): Int =>
  Math.abs(value) <= SAFE ? value + 0 : BigInt(value);

export function addInts(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number" && Math.abs(a + b) <= SAFE) return a + b;
  return intOf(BigInt(a) + BigInt(b));
}

export const negateInt = (a: Int): Int => (typeof a === "number" ? 0 - a : -a);
export const absInt = (a: Int): Int => (a < 0 ? negateInt(a) : a);
export const subtractInts = (a: Int, b: Int): Int => addInts(a, negateInt(b));

export function multiplyInts(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number" && Math.abs(a * b) <= SAFE) return a * b + 0;
  return intOf(BigInt(a) * BigInt(b));
}

/** Rounds towards zero. `b` must not be 0. */
export function divideInts(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") return (a - (a % b)) / b + 0;
  return intOf(BigInt(a) / BigInt(b));
}

/** Has the sign of `a`. `b` must not be 0. */
export function remainderOfInts(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") return (a % b) + 0;
  return intOf(BigInt(a) % BigInt(b));
}

/** The low 64 bits, read as two's complement. */
export const asSigned = (a: Int): Int => (typeof a === "number" ? a : intOf(BigInt.asIntN(64, a)));

/** The low 64 bits, read without a sign. */
export const asUnsigned = (a: Int): Int =>
  typeof a === "number" && a >= 0 ? a : intOf(BigInt.asUintN(64, BigInt(a)));

export function fitsInt64(a: Int, unsigned: boolean): boolean {
  if (typeof a === "number") return !unsigned || a >= 0;
  return unsigned ? a >= 0n && a <= UINT64_MAX : a >= INT64_MIN && a <= INT64_MAX;
}

/** The nearest value that fits 64 bits. */
export function clampInt64(a: Int, unsigned: boolean): Int {
  if (fitsInt64(a, unsigned)) return a;
  if (unsigned) return a < 0 ? 0 : UINT64_MAX;
  return a < 0 ? INT64_MIN : INT64_MAX;
}
