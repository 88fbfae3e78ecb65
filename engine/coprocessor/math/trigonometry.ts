/** Trigonometric functions with the coefficients of Moshier's Cephes approximations. */
import { polynomial, scaleByPowerOfTwo, splitExponent } from "./floating-point.ts";

const SINE = [
  1.5896230157654656e-10, -2.5050747762857807e-8, 0.0000027557313621385722, -0.0001984126982958954,
  0.008333333333322118, -0.1666666666666663,
];
const COSINE = [
  -1.1358536521387682e-11, 2.087570084197473e-9, -2.755731417929674e-7, 0.000024801587288851704,
  -0.0013888888888873056, 0.041666666666666595,
];
const TAN_NUMERATOR = [-13093.693918138379, 1153516.6483858742, -17956525.197648488];
const TAN_DENOMINATOR = [
  1, 13681.296347069296, -1320892.3444021097, 25008380.18233579, -53869575.592945464,
];
const ATAN_NUMERATOR = [
  -0.8750608600031904, -16.157537187333652, -75.00855792314705, -122.88666844901361,
  -64.85021904942025,
];
const ATAN_DENOMINATOR = [
  1, 24.858464901423062, 165.02700983169885, 432.88106049129027, 485.3903996359137,
  194.5506571482614,
];
const QUARTER_PI_TERMS = [0.7853981256484985, 3.774894707930798e-8, 2.6951514290790595e-15];
/** What π/2 loses as a double. */
const HALF_PI_REST = 6.123233995736766e-17;

/** Enough fraction bits to reduce the largest double. */
const BITS = 1280n;
/** Pi is computed by Machin's formula. */
const FOUR_OVER_PI = (1n << (2n * BITS)) / (4n * arccotangent(5n) - arccotangent(239n));

export const sin = (x: number): number =>
  x === 0 ? x : Math.sign(x) * shiftedSine(Math.abs(x), 0);
export const cos = (x: number): number => shiftedSine(Math.abs(x), 1);

export function tan(x: number): number {
  const [quadrant, z] = reduce(Math.abs(x));
  const square = z * z;
  const ratio = (square * polynomial(TAN_NUMERATOR, square)) / polynomial(TAN_DENOMINATOR, square);
  const y = square > 1e-14 ? z + z * ratio : z;
  return Math.sign(x) * (quadrant % 2 === 1 ? -1 / y : y);
}

export function atan(x: number): number {
  if (x === 0) return x;
  if (x < 0) return -atan(-x);
  if (x > 1 + Math.SQRT2) return Math.PI / 2 - atan(1 / x) + HALF_PI_REST;
  if (x > 0.66) return Math.PI / 4 + atan((x - 1) / (x + 1)) + HALF_PI_REST / 2;
  const square = x * x;
  return (
    x * ((square * polynomial(ATAN_NUMERATOR, square)) / polynomial(ATAN_DENOMINATOR, square)) + x
  );
}

export function atan2(y: number, x: number): number {
  if (x === 0 || y === 0) return Math.atan2(y, x);
  const angle = atan(y / x);
  return x > 0 ? angle : angle <= 0 ? angle + Math.PI : angle - Math.PI;
}

export function asin(x: number): number {
  if (x < 0) return -asin(-x);
  const adjacent = Math.sqrt(1 - x * x);
  return x > 0.7 ? Math.PI / 2 - atan(adjacent / x) : atan(x / adjacent);
}

export const acos = (x: number): number => Math.PI / 2 - asin(x);

/** sin(x + quadrants * π/2). */
function shiftedSine(x: number, quadrants: number): number {
  const [reduced, z] = reduce(x);
  const quadrant = (reduced + quadrants) % 4;
  const square = z * z;
  const y =
    quadrant % 2 === 0
      ? z + z * square * polynomial(SINE, square)
      : 1 - 0.5 * square + square * square * polynomial(COSINE, square);
  return quadrant < 2 ? y : -y;
}

/** Writes `x`, which is not negative, as a multiple of π/2 and a rest of at most π/4. */
function reduce(x: number): [quadrant: number, rest: number] {
  if (!Number.isFinite(x)) return [0, NaN];
  if (x < 2 ** 29) {
    const quadrant = Math.ceil(Math.floor(x * (4 / Math.PI)) / 2);
    return [quadrant, QUARTER_PI_TERMS.reduce((rest, term) => rest - 2 * quadrant * term, x)];
  }
  // x * 4/π with 128 fraction bits, of which the first 53 significant ones are kept.
  const [mantissa, exponent] = splitExponent(x);
  const octants =
    (BigInt(mantissa * 2 ** 53) * FOUR_OVER_PI) >> (BITS + BigInt(53 - 128 - exponent));
  const octant = Number((octants >> 128n) & 7n);
  const bits = BigInt.asUintN(128, octants);
  const dropped = bits.toString(2).length - 53;
  const fraction = scaleByPowerOfTwo(Number(bits >> BigInt(dropped)), dropped - 128);
  return [Math.ceil(octant / 2), (fraction - (octant % 2)) * (Math.PI / 4)];
}

/** atan(1/n) with `BITS` fraction bits. */
function arccotangent(n: bigint): bigint {
  let sum = 0n;
  for (let power = (1n << BITS) / n, k = 1n; power !== 0n; power /= -n * n, k += 2n)
    sum += power / k;
  return sum;
}
