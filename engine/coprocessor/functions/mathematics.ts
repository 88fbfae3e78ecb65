/** Rounding, elementary functions, seeded RAND and CONV. */
import { warn } from "../evaluation/context.ts";
import { excerpt } from "../evaluation/conversion.ts";
import type { Call, Signature, Signatures } from "../expression/expression.ts";
import { argument, binary, signature, ternary, unary } from "../expression/signature.ts";
import { exp, log, log10, log2, pow } from "../math/exponential.ts";
import { acos, asin, atan, atan2, cos, sin, tan } from "../math/trigonometry.ts";
import { trimWhiteSpace } from "../text/utf8.ts";
import { displayDecimal } from "../types/decimal-text.ts";
import { decimal, roundDecimal } from "../types/decimal.ts";
import type { Rounding } from "../types/decimal.ts";
import { ErrorCode, outOfRange } from "../types/errors.ts";
import {
  UINT64_MAX,
  addInts,
  asSigned,
  asUnsigned,
  clampInt64,
  fitsInt64,
  multiplyInts,
  negateInt,
} from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import { formatReal, roundHalfEven } from "../types/real-text.ts";
import type { Bytes } from "../types/value.ts";

export const MATHEMATICS: Signatures = {
  ...rounding("Ceil", "ceiling", Math.ceil),
  ...rounding("Floor", "floor", Math.floor),
  RoundInt: unary("int", "int", (n) => n),
  RoundReal: unary("real", "real", roundHalfEven),
  RoundDec: unary("decimal", "decimal", (d) => roundDecimal(d, 0)),
  Sign: unary("real", "int", (x) => (x > 0 ? 1 : x === 0 ? 0 : -1)),

  Sqrt: unary("real", "real", (x) => (x < 0 ? null : Math.sqrt(x))),
  Exp: unary("real", "real", (x) => finite(exp(x), "exp", x)),
  Pow: binary("real", "real", "real", (x, y) => finite(pow(x, y), "pow", x, y)),
  Log1Arg: logarithm(log),
  Log2: logarithm(log2),
  Log10: logarithm(log10),
  Log2Args: binary("real", "real", "real", (base, x, call) =>
    base <= 0 || base === 1 || x <= 0 ? invalidLogarithm(call) : log(x) / log(base),
  ),

  PI: signature("real", () => () => Math.PI),
  Degrees: unary("real", "real", (x) => (x * 180) / Math.PI),
  Radians: unary("real", "real", (x) => x * (Math.PI / 180)),
  Sin: unary("real", "real", sin),
  Cos: unary("real", "real", cos),
  Cot: unary("real", "real", (x) => finite(1 / tan(x), "cot", x)),
  Asin: unary("real", "real", (x) => (Math.abs(x) > 1 ? null : asin(x))),
  Acos: unary("real", "real", (x) => (Math.abs(x) > 1 ? null : acos(x))),
  Atan1Arg: unary("real", "real", atan),
  Atan2Args: binary("real", "real", "real", atan2),

  RandWithSeedFirstGen: signature("real", (call) => {
    const seed = argument(call, 0, "int");
    return (columns, row) => firstRandom(seed(columns, row) ?? 0);
  }),
  Conv: ternary("bytes", "int", "int", "bytes", (s, from, to) =>
    convertBase(s, Number(asSigned(from)), Number(asSigned(to))),
  ),
};

function rounding(name: string, mode: Rounding, ofReal: (x: number) => number): Signatures {
  return {
    [`${name}Real`]: unary("real", "real", ofReal),
    [`${name}IntToInt`]: unary("int", "int", (n) => n),
    [`${name}IntToDec`]: unary("int", "decimal", (n) => decimal(n)),
    [`${name}DecToDec`]: unary("decimal", "decimal", (d) => roundDecimal(d, 0, mode)),
    [`${name}DecToInt`]: unary("decimal", "int", (d) => {
      const { units } = roundDecimal(d, 0, mode);
      if (!fitsInt64(units, false)) throw outOfRange("BIGINT", displayDecimal(d));
      return units;
    }),
  };
}

function finite(result: number, name: string, ...args: number[]): number {
  if (Number.isFinite(result)) return result;
  throw outOfRange("DOUBLE", `${name}(${args.map((x) => formatReal(x)).join(", ")})`);
}

function logarithm(apply: (x: number) => number): Signature {
  return unary("real", "real", (x, call) => (x <= 0 ? invalidLogarithm(call) : apply(x)));
}

function invalidLogarithm({ context }: Call): null {
  warn(context, ErrorCode.InvalidLogarithm, "Invalid argument for logarithm");
  return null;
}

/** The first number of MySQL's generator. */
function firstRandom(seed: Int): number {
  const modulus = 0x3fff_ffff;
  const low = Number(BigInt.asIntN(32, BigInt(seed)));
  const first = (Math.imul(low, 0x1_0001) + 55_555_555) >>> 0;
  const second = Math.imul(low, 0x1000_0001) >>> 0;
  return ((3 * first + second) % modulus) / modulus;
}

/** A negative base marks its side as signed. */
function convertBase(bytes: Bytes, from: number, to: number): Bytes | null {
  const [source, target] = [Math.abs(from), Math.abs(to)];
  if (Math.min(source, target) < 2 || Math.max(source, target) > 36) return null;
  const s = trimWhiteSpace(bytes);
  const start = /^[+-]/.test(s) ? 1 : 0;
  let end = start;
  let value: Int = 0;
  for (; end < s.length; end++) {
    const digit = Number.parseInt(s.charAt(end), source);
    if (Number.isNaN(digit)) break;
    if (value <= UINT64_MAX) value = addInts(multiplyInts(value, source), digit);
  }
  if (value > UINT64_MAX) throw outOfRange("BIGINT UNSIGNED", excerpt(s.slice(start, end)));
  if (s.startsWith("-")) value = negateInt(value);
  if (from < 0) value = clampInt64(value, false);
  return BigInt(to < 0 ? asSigned(value) : asUnsigned(value))
    .toString(target)
    .toUpperCase();
}
