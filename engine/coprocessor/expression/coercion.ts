/**
 * Reads an expression as a kind other than its own. TiDB sends explicit casts, except for ENUM, SET
 * and BIT values, for literals and for the arguments of some aggregates.
 */
import { jsonToDecimal, jsonToReal } from "../json/numeric.ts";
import { formatDuration } from "../time/duration.ts";
import { timeDigits } from "../time/time.ts";
import { decimalToReal, displayDecimal, parseDecimal } from "../types/decimal-text.ts";
import { decimal } from "../types/decimal.ts";
import { invalid } from "../types/errors.ts";
import { MysqlType, isBinaryString, isHybrid, isUnsigned } from "../types/field-type.ts";
import type { Kind } from "../types/field-type.ts";
import { bitsOf, hybridBytes, hybridValue } from "../types/hybrid.ts";
import { formatReal } from "../types/real-text.ts";
import type { ValueOf } from "../types/value.ts";
import type { EvalContext } from "../evaluation/context.ts";
import {
  bytesToDecimal,
  bytesToInt,
  bytesToReal,
  decimalToInt,
  realToDecimal,
  realToInt,
} from "../evaluation/conversion.ts";
import type { Evaluator, Expression } from "./expression.ts";
import { metered, PARSE, TEXT } from "../evaluation/work.ts";

type Converters<From extends Kind> = {
  readonly [To in Kind]?: (value: ValueOf[From]) => ValueOf[To];
};

export function readAs<K extends Kind>(
  expression: Expression,
  kind: K,
  context: EvalContext,
): Evaluator<K> {
  if (expression.kind === kind) return expression.at as Evaluator<K>;
  if (expression.constant === null || expression.type.tp === MysqlType.Null) return () => null;
  const convert = converters(expression, context)[expression.kind]?.[kind];
  if (convert === undefined)
    throw invalid(`expected a value of kind ${kind}, not ${expression.kind}`);
  const { budget } = context;
  const { at } = metered(expression, TEXT, budget);
  const converted: Evaluator = (columns, row) => {
    const value = at(columns, row);
    return value === null ? null : convert(value as never);
  };
  // The names of an ENUM or SET can be long, and no function has been charged for them.
  const result = { ...expression, kind, at: converted };
  return (isHybrid(expression.type) ? metered(result, PARSE, budget) : result).at as Evaluator<K>;
}

function converters(
  { type, constant }: Expression,
  context: EvalContext,
): { readonly [From in Kind]?: Converters<From> } {
  const unsigned = isUnsigned(type);
  // A hexadecimal or bit literal arrives as a binary string.
  const numeric = isHybrid(type) || (constant !== undefined && isBinaryString(type));
  const number = (s: string): ValueOf["int"] => {
    context.budget.charge(4 * type.elems.length);
    return isHybrid(type) ? hybridValue(s, type) : bitsOf(s);
  };
  return {
    int: {
      real: Number,
      decimal: (n) => decimal(n),
      bytes: isHybrid(type) ? (n) => hybridBytes(n, type) : String,
    },
    real: {
      int: (x) => realToInt(context, x, unsigned),
      decimal: (x) => realToDecimal(context, x),
      bytes: (x) => formatReal(x),
    },
    decimal: {
      int: (d) => decimalToInt(context, d, unsigned),
      real: decimalToReal,
      bytes: displayDecimal,
    },
    time: numeral(timeDigits),
    duration: numeral((duration: number) => formatDuration(duration, type.decimal, "")),
    json: {
      real: (json) => jsonToReal(context, json),
      decimal: (json) => jsonToDecimal(context, json),
    },
    bytes: numeric
      ? { int: number, real: (s) => Number(number(s)), decimal: (s) => decimal(number(s)) }
      : {
          int: (s) => bytesToInt(context, s, unsigned),
          real: (s) => bytesToReal(context, s),
          decimal: (s) => bytesToDecimal(context, s),
        },
  };
}

function numeral<T>(digits: (value: T) => string): {
  readonly [To in "real" | "decimal"]: (value: T) => ValueOf[To];
} {
  return {
    real: (value) => Number(digits(value)),
    decimal: (value) => parseDecimal(digits(value)).value,
  };
}
