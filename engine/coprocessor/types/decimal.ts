/**
 * MySQL's DECIMAL as a scaled integer. MySQL computes in nine words of nine digits, shared between
 * the integer part and the fraction; the precision and overflow of results follow from that.
 */
import {
  absInt,
  addInts,
  divideInts,
  intOf,
  multiplyInts,
  negateInt,
  remainderOfInts,
} from "./integer.ts";
import type { Int } from "./integer.ts";

export interface Decimal {
  /** The value is `units / 10^scale`. */
  readonly units: Int;
  readonly scale: number;
  /** The fraction digits that a user sees. A quotient keeps more for further arithmetic. */
  readonly resultScale: number;
}

export type Rounding = "half_up" | "truncate" | "ceiling" | "floor";

export const WORD_DIGITS = 9;
export const MAX_WORDS = 9;
export const MAX_DIGITS = 81;
export const MAX_SCALE = 30;

const POWERS: readonly Int[] = Array.from({ length: 100 }, (_, n) => intOf(10n ** BigInt(n)));
export const powerOfTen = (n: number): Int => POWERS[n] ?? 10n ** BigInt(n);
export const wordsFor = (digits: number): number => Math.ceil(digits / WORD_DIGITS);

export const decimal = (units: Int, scale: number = 0, resultScale: number = scale): Decimal => ({
  units,
  scale,
  resultScale,
});

export const DECIMAL_ZERO: Decimal = decimal(0);

/** The greatest or least value of DECIMAL(precision, scale). */
export function decimalLimit(negative: boolean, precision: number, scale: number): Decimal {
  const units = addInts(powerOfTen(precision), -1);
  return decimal(negative ? negateInt(units) : units, scale);
}

/** The digits before the point, without leading zeros. */
export const integerDigits = (d: Decimal): number =>
  d.units === 0 ? 0 : Math.max(0, String(absInt(d.units)).length - d.scale);

/** The units of `d` at another scale, rounded towards zero. */
export function unitsAt(d: Decimal, scale: number): Int {
  if (scale === d.scale) return d.units;
  return scale > d.scale
    ? multiplyInts(d.units, powerOfTen(scale - d.scale))
    : divideInts(d.units, powerOfTen(d.scale - scale));
}

export function compareDecimals(a: Decimal, b: Decimal): number {
  const scale = Math.max(a.scale, b.scale);
  const x = unitsAt(a, scale);
  const y = unitsAt(b, scale);
  return x < y ? -1 : x > y ? 1 : 0;
}

/** `d` with `scale` (not negative) fraction digits, or as many as fit. */
export function roundDecimal(d: Decimal, scale: number, mode: Rounding = "half_up"): Decimal {
  if (scale >= d.scale) {
    const kept = Math.max(d.scale, Math.min(scale, availableScale(d)));
    return decimal(unitsAt(d, kept), kept);
  }
  const divisor = powerOfTen(d.scale - scale);
  const rest = remainderOfInts(d.units, divisor);
  const away =
    mode === "half_up"
      ? multiplyInts(absInt(rest), 2) >= divisor
      : (mode === "ceiling" && rest > 0) || (mode === "floor" && rest < 0);
  return decimal(addInts(divideInts(d.units, divisor), away ? (rest < 0 ? -1 : 1) : 0), scale);
}

export const negateDecimal = (d: Decimal): Decimal =>
  decimal(negateInt(d.units), d.scale, d.resultScale);

/** Undefined on overflow, like the other operations. */
export function addDecimals(a: Decimal, b: Decimal): Decimal | undefined {
  const scale = Math.max(a.scale, b.scale);
  const resultScale = Math.max(a.resultScale, b.resultScale);
  const units = addInts(unitsAt(a, scale), unitsAt(b, scale));
  if (units === 0 && a.units !== 0) return decimal(0, resultScale);
  return limited(decimal(units, scale, resultScale));
}

export const subtractDecimals = (a: Decimal, b: Decimal): Decimal | undefined =>
  addDecimals(a, negateDecimal(b));

export function multiplyDecimals(a: Decimal, b: Decimal): Decimal | undefined {
  const resultScale = Math.min(a.resultScale + b.resultScale, MAX_SCALE);
  const product = decimal(multiplyInts(a.units, b.units), a.scale + b.scale, resultScale);
  if (typeof product.units === "number" && product.scale <= MAX_SCALE) return product;

  // Where the product has too many words, MySQL drops fraction words of both factors first.
  const free = MAX_WORDS - wordsFor(integerDigits(a) + integerDigits(b));
  if (free < 0) return undefined;
  const excess = Math.max(0, wordsFor(a.scale) + wordsFor(b.scale) - free);
  const [short, long] = wordsFor(a.scale) <= wordsFor(b.scale) ? [a, b] : [b, a];
  const shortScale = (wordsFor(short.scale) - Math.floor(excess / 2)) * WORD_DIGITS;
  const longScale = (wordsFor(long.scale) - Math.ceil(excess / 2)) * WORD_DIGITS;
  const units = multiplyInts(unitsAt(short, shortScale), unitsAt(long, longScale));
  const scale = Math.min(product.scale, MAX_SCALE + 1, free * WORD_DIGITS);
  return decimal(unitsAt(decimal(units, shortScale + longScale), scale), scale, resultScale);
}

/** `increment` is `div_precision_increment`. `b` must not be zero. */
export function divideDecimals(a: Decimal, b: Decimal, increment: number): Decimal | undefined {
  const resultScale = Math.min(a.resultScale + increment, MAX_SCALE);
  if (a.units === 0) return decimal(0, resultScale);
  const words = Math.max(
    wordsFor(a.scale) + wordsFor(b.scale),
    wordsFor(a.scale + b.scale + increment),
  );
  const scale = words * WORD_DIGITS;
  return limited(decimal(divideInts(unitsAt(a, scale + b.scale), b.units), scale, resultScale));
}

/** `b` must not be zero. */
export function remainderOfDecimals(a: Decimal, b: Decimal): Decimal {
  const resultScale = Math.max(a.resultScale, b.resultScale);
  const scale = a.units === 0 ? resultScale : Math.max(a.scale, b.scale);
  const rest = decimal(
    a.units === 0 ? 0 : remainderOfInts(unitsAt(a, scale), unitsAt(b, scale)),
    scale,
    resultScale,
  );
  return limited(rest) ?? rest;
}

/** `d` without zeros at the end of its fraction. */
export function trimDecimal(d: Decimal): Decimal {
  let { units, scale } = d;
  for (; scale > 0 && remainderOfInts(units, 10) === 0; scale--) units = divideInts(units, 10);
  return decimal(units, scale);
}

/** The fraction digits that fit beside the integer part; negative if that overflows. */
export const availableScale = (d: Decimal): number =>
  (MAX_WORDS - wordsFor(integerDigits(d))) * WORD_DIGITS;

function limited(d: Decimal): Decimal | undefined {
  if (typeof d.units === "number" && d.scale <= MAX_DIGITS) return d;
  const scale = availableScale(d);
  if (scale < 0) return undefined;
  return d.scale <= scale ? d : decimal(unitsAt(d, scale), scale, d.resultScale);
}
