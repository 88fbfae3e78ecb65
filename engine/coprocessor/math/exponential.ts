/** Logarithms with FDLIBM's coefficients, the exponential by Shibata's method, and powers. */
import { roundHalfEven } from "../types/real-text.ts";
import {
  fusedMultiplyAdd,
  polynomial,
  scaleByPowerOfTwo,
  splitExponent,
} from "./floating-point.ts";

const LOG_ODD = [0.14798198605116586, 0.1818357216161805, 0.2857142874366239, 0.6666666666666735];
const LOG_EVEN = [0.15313837699209373, 0.22222198432149784, 0.3999999999940942];
/** Two ways to write ln 2 as a sum whose first term has few bits. */
const LOG_LN2 = [0.6931471803691238, 1.9082149292705877e-10] as const;
const EXP_LN2 = [0.693147180559663, 2.8235290563031577e-13];
const TAYLOR = [40320, 5040, 720, 120, 24, 6, 2, 1].map((factorial) => 1 / factorial);

/** `x` must be positive, as for the other logarithms. */
export function log(x: number): number {
  if (!Number.isFinite(x)) return x;
  const [fraction, exponent] = splitExponent(x);
  const [f, k] =
    fraction < Math.SQRT1_2 ? [2 * fraction - 1, exponent - 1] : [fraction - 1, exponent];
  const s = f / (2 + f);
  const square = s * s;
  const fourth = square * square;
  const series = square * polynomial(LOG_ODD, fourth) + fourth * polynomial(LOG_EVEN, fourth);
  const half = 0.5 * f * f;
  return k * LOG_LN2[0] - (half - (s * (half + series) + k * LOG_LN2[1]) - f);
}

export const log10 = (x: number): number => log(x) * Math.LOG10E;

export function log2(x: number): number {
  const [fraction, exponent] = splitExponent(x);
  return fraction === 0.5 ? exponent - 1 : log(fraction) * Math.LOG2E + exponent;
}

/** Takes e^r - 1 for a sixteenth of the reduced argument, and doubles r four times. */
export function exp(x: number): number {
  const exponent = roundHalfEven(x * Math.LOG2E);
  if (exponent > 1023) return Infinity;
  if (exponent < -1075) return 0;
  const r = EXP_LN2.reduce((rest, term) => fusedMultiplyAdd(-exponent, term, rest), x) / 16;
  let y = r * TAYLOR.reduce((sum, coefficient) => fusedMultiplyAdd(sum, r, coefficient));
  for (let i = 0; i < 3; i++) y *= y + 2;
  return scaleByPowerOfTwo(fusedMultiplyAdd(y, y + 2, 1), exponent);
}

/** Repeated squaring for the nearest whole power, with the binary exponent kept apart. */
export function pow(x: number, y: number): number {
  if (y === 0 || x === 1) return 1;
  if (x === 0 || !Number.isFinite(x) || !(Math.abs(y) < 2 ** 63)) return x ** y;
  if (x < 0) return Number.isInteger(y) ? (y % 2 === 0 ? 1 : -1) * pow(-x, y) : NaN;
  const magnitude = Math.abs(y);
  if (magnitude === 0.5) return y > 0 ? Math.sqrt(x) : 1 / Math.sqrt(x);

  const whole = -Math.round(-magnitude);
  let [result, resultExponent] = [exp((magnitude - whole) * log(x)), 0];
  let [factor, exponent] = splitExponent(x);
  for (let n = whole; n > 0; n = Math.floor(n / 2)) {
    if (n % 2 === 1) [result, resultExponent] = [result * factor, resultExponent + exponent];
    const [square, shift] = splitExponent(factor * factor);
    [factor, exponent] = [square, 2 * exponent + shift];
  }
  return y > 0
    ? scaleByPowerOfTwo(result, resultExponent)
    : scaleByPowerOfTwo(1 / result, -resultExponent);
}
