/** The arithmetic operators. Overflow is an error in every SQL mode. */
import { dividedByZero } from "../evaluation/context.ts";
import type { Call, Signature, Signatures } from "../expression/expression.ts";
import { binary, prepared, unary } from "../expression/signature.ts";
import { displayDecimal } from "../types/decimal-text.ts";
import {
  addDecimals,
  divideDecimals,
  multiplyDecimals,
  negateDecimal,
  remainderOfDecimals,
  roundDecimal,
  subtractDecimals,
  unitsAt,
} from "../types/decimal.ts";
import type { Decimal } from "../types/decimal.ts";
import { outOfRange } from "../types/errors.ts";
import { isUnsigned } from "../types/field-type.ts";
import {
  absInt,
  addInts,
  asUnsigned,
  divideInts,
  fitsInt64,
  multiplyInts,
  negateInt,
  remainderOfInts,
  subtractInts,
} from "../types/integer.ts";
import type { Int } from "../types/integer.ts";

const MOD_INT = binary("int", "int", "int", (a, b, { context }) =>
  b === 0 ? dividedByZero(context) : remainderOfInts(a, b),
);

export const ARITHMETIC: Signatures = {
  PlusInt: onInts("+", addInts),
  // The result type reflects NO_UNSIGNED_SUBTRACTION.
  MinusInt: onInts("-", subtractInts, (call) => isUnsigned(call.type)),
  MultiplyInt: onInts("*", multiplyInts),
  MultiplyIntUnsigned: onInts("*", (a, b) => multiplyInts(asUnsigned(a), asUnsigned(b))),
  IntDivideInt: onInts("DIV", (a, b, { context }) =>
    b === 0 ? dividedByZero(context) : divideInts(a, b),
  ),
  ModIntSignedSigned: MOD_INT,
  ModIntSignedUnsigned: MOD_INT,
  ModIntUnsignedSigned: MOD_INT,
  ModIntUnsignedUnsigned: MOD_INT,
  UnaryMinusInt: unary("int", "int", (a) => {
    if (!fitsInt64(negateInt(a), false)) throw outOfRange("BIGINT", `-${a}`);
    return negateInt(a);
  }),
  AbsInt: unary("int", "int", (a) => {
    if (!fitsInt64(absInt(a), false)) throw outOfRange("BIGINT", `abs(${a})`);
    return absInt(a);
  }),
  AbsUInt: unary("int", "int", (a) => a),

  PlusReal: onReals("+", (a, b) => a + b),
  MinusReal: onReals("-", (a, b) => a - b),
  MultiplyReal: onReals("*", (a, b) => a * b),
  DivideReal: onReals("/", (a, b, { context }) => (b === 0 ? dividedByZero(context) : a / b)),
  ModReal: onReals("%", (a, b, { context }) => (b === 0 ? dividedByZero(context) : a % b)),
  UnaryMinusReal: unary("real", "real", (a) => -a),
  AbsReal: unary("real", "real", Math.abs),

  PlusDecimal: onDecimals("+", addDecimals),
  MinusDecimal: onDecimals("-", subtractDecimals),
  MultiplyDecimal: onDecimals("*", multiplyDecimals),
  DivideDecimal: onDecimals("/", (a, b, { context, type }) => {
    if (b.units === 0) return dividedByZero(context);
    const quotient = divideDecimals(a, b, context.divPrecisionIncrement);
    return quotient !== undefined && quotient.scale < type.decimal
      ? roundDecimal(quotient, type.decimal)
      : quotient;
  }),
  ModDecimal: onDecimals("%", (a, b, { context }) =>
    b.units === 0 ? dividedByZero(context) : remainderOfDecimals(a, b),
  ),
  IntDivideDecimal: binary("decimal", "decimal", "int", (a, b, call) => {
    if (b.units === 0) return dividedByZero(call.context);
    const scale = Math.max(a.scale, b.scale);
    const quotient = divideInts(unitsAt(a, scale), unitsAt(b, scale));
    const unsigned = hasUnsignedArgument(call);
    if (fitsInt64(quotient, unsigned)) return quotient;
    throw outOfRange(integerName(unsigned), `(${displayDecimal(a)} DIV ${displayDecimal(b)})`);
  }),
  UnaryMinusDecimal: unary("decimal", "decimal", negateDecimal),
  AbsDecimal: unary("decimal", "decimal", (a) => (a.units < 0 ? negateDecimal(a) : a)),
};

function hasUnsignedArgument(call: Call): boolean {
  return call.args.some((arg) => isUnsigned(arg.type));
}

const integerName = (unsigned: boolean): string => (unsigned ? "BIGINT UNSIGNED" : "BIGINT");

function onInts(
  symbol: string,
  apply: (a: Int, b: Int, call: Call) => Int | null,
  isUnsignedCall: (call: Call) => boolean = hasUnsignedArgument,
): Signature {
  return prepared("int", (call) => {
    const unsigned = isUnsignedCall(call);
    return binary("int", "int", "int", (a, b) => {
      const result = apply(a, b, call);
      if (result === null || fitsInt64(result, unsigned)) return result;
      throw outOfRange(integerName(unsigned), `(${a} ${symbol} ${b})`);
    });
  });
}

function onReals(
  symbol: string,
  apply: (a: number, b: number, call: Call) => number | null,
): Signature {
  return binary("real", "real", "real", (a, b, call) => {
    const result = apply(a, b, call);
    if (result === null || Number.isFinite(result)) return result;
    throw outOfRange("DOUBLE", `(${a} ${symbol} ${b})`);
  });
}

function onDecimals(
  symbol: string,
  apply: (a: Decimal, b: Decimal, call: Call) => Decimal | null | undefined,
): Signature {
  return binary("decimal", "decimal", "decimal", (a, b, call) => {
    const result = apply(a, b, call);
    if (result !== undefined) return result;
    throw outOfRange("DECIMAL", `(${displayDecimal(a)} ${symbol} ${displayDecimal(b)})`);
  });
}
