/**
 * Building blocks of the elementary functions. `Math.sin` and the like differ in the last bit from
 * TiDB's results, so a condition would select other rows when pushed down. This folder evaluates
 * the published approximations that TiDB uses on x86-64, with exactly rounded operations only.
 */

/** The coefficients start with that of the highest power. */
export const polynomial = (coefficients: readonly number[], x: number): number =>
  coefficients.reduce((sum, coefficient) => sum * x + coefficient);

/** `x * 2^exponent`. */
export function scaleByPowerOfTwo(x: number, exponent: number): number {
  const bounded = Math.max(-2000, Math.min(2000, exponent));
  const half = Math.trunc(bounded / 2);
  return x * 2 ** half * 2 ** (bounded - half);
}

/** Splits a positive finite `x` into a fraction in [0.5, 1) and a power of two. */
export function splitExponent(x: number): [fraction: number, exponent: number] {
  const estimate = Math.round(Math.log2(x));
  const fraction = scaleByPowerOfTwo(x, -estimate);
  return fraction < 1 ? [fraction, estimate] : [fraction / 2, estimate + 1];
}

/** `a * b + c` without rounding the product, by Dekker's product and Knuth's sum. */
export function fusedMultiplyAdd(a: number, b: number, c: number): number {
  const product = a * b;
  const [aHigh, bHigh] = [highHalf(a), highHalf(b)];
  const [aLow, bLow] = [a - aHigh, b - bHigh];
  const productError = aHigh * bHigh - product + aHigh * bLow + aLow * bHigh + aLow * bLow;
  const sum = product + c;
  const added = sum - product;
  const sumError = product - (sum - added) + (c - added);
  return sum + (sumError + productError);
}

function highHalf(x: number): number {
  const scaled = x * (2 ** 27 + 1);
  return scaled - (scaled - x);
}
