/** Conversions among numbers and strings, with the warnings and errors that TiDB raises. */
import {
  characterCount,
  characterOffset,
  characterSize,
  textOf,
  trimWhiteSpace,
} from "../text/utf8.ts";
import { decimalFromReal, displayDecimal, parseDecimal } from "../types/decimal-text.ts";
import {
  DECIMAL_ZERO,
  compareDecimals,
  decimalLimit,
  integerDigits,
  roundDecimal,
  MAX_DIGITS,
} from "../types/decimal.ts";
import type { Decimal } from "../types/decimal.ts";
import { ErrorCode, SqlError, invalid, outOfRange } from "../types/errors.ts";
import { MysqlType, isBinaryString, isUnsigned } from "../types/field-type.ts";
import type { FieldType } from "../types/field-type.ts";
import {
  INT64_MAX,
  asUnsigned,
  clampInt64,
  fitsInt64,
  intOf,
  intOfReal,
} from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import { roundHalfEven } from "../types/real-text.ts";
import type { Bytes } from "../types/value.ts";
import {
  EvalFlag,
  MAX_RESULT_BYTES,
  hasEvalFlag,
  resultTooLarge,
  truncated,
  warn,
} from "./context.ts";
import type { EvalContext } from "./context.ts";

const MAX_FLOAT = 3.4028234663852886e38;

/** Reads the leading digits; a fraction counts as truncated, as in CAST. */
export const bytesToInt = (context: EvalContext, s: Bytes, unsigned: boolean): Int =>
  clampInt64(parseInteger(context, trimWhiteSpace(s), unsigned), unsigned);

/** Like `bytesToInt` for a trimmed string, but a reported overflow is not clamped. */
export function parseInteger(context: EvalContext, s: Bytes, unsigned: boolean): Int {
  const [head, sign = "", digits = "0"] = /^([+-]?)0*(\d+)/.exec(s) ?? [];
  const value =
    digits.length < 16 ? Number(sign + digits) + 0 : intOf(BigInt(sign + digits.slice(0, 21)));
  if (head !== s) wrongValue(context, "INTEGER", s);
  if (!fitsInt64(value, unsigned))
    overflowed(context, "INTEGER", s, unsigned ? "BIGINT UNSIGNED" : "BIGINT");
  return value;
}

export function bytesToReal(context: EvalContext, bytes: Bytes): number {
  const s = trimWhiteSpace(bytes);
  const head = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/i.exec(s)?.[0] ?? "";
  const rest = s.slice(head.length);
  const tolerated = head !== "" && rest[0] === "\0";
  if (rest !== "" && !tolerated) wrongValue(context, "DOUBLE", s);
  const value = Number(head);
  if (Number.isFinite(value)) return value;
  wrongValue(context, "DOUBLE", s);
  return Math.sign(value) * Number.MAX_VALUE;
}

export function bytesToDecimal(context: EvalContext, bytes: Bytes): Decimal {
  const s = trimWhiteSpace(bytes);
  const { value, status } = parseDecimal(s);
  if (status === "overflow") report(context, outOfRange("DECIMAL", excerpt(s)));
  else if (status !== "ok") wrongValue(context, "DECIMAL", s);
  return value;
}

export function realToInt(context: EvalContext, x: number, unsigned: boolean): Int {
  const rounded = roundHalfEven(x);
  const value = intOfReal(Math.max(-1e20, Math.min(1e20, rounded || 0)));
  if (fitsInt64(value, unsigned)) return value;
  // The greatest BIGINT is this double after rounding.
  if (!unsigned && rounded === 2 ** 63) return INT64_MAX;
  report(context, constantOverflow(rounded, "bigint"));
  const wraps = unsigned && value < 0 && !hasEvalFlag(context, EvalFlag.InInsert);
  return wraps ? asUnsigned(clampInt64(value, false)) : clampInt64(value, unsigned);
}

export function realToDecimal(context: EvalContext, x: number): Decimal {
  const { value, status } = decimalFromReal(x);
  if (status === "overflow" || status === "invalid")
    overflowed(context, "DECIMAL", String(x), "DECIMAL");
  return value;
}

export function decimalToInt(context: EvalContext, d: Decimal, unsigned: boolean): Int {
  const { units } = roundDecimal(d, 0);
  if (!fitsInt64(units, unsigned)) overflowed(context, "DECIMAL", displayDecimal(d), "BIGINT");
  return clampInt64(units, unsigned);
}

/** Rounds and clamps to the precision, scale and sign of `type`. */
export function fitDecimal(context: EvalContext, d: Decimal, type: FieldType): Decimal {
  const { flen, decimal: scale } = type;
  let result = d;
  if (flen >= 0 && scale >= 0) {
    if (scale > MAX_DIGITS) throw invalid(`a decimal cannot have the scale ${scale}`);
    if (flen < scale) {
      throw new SqlError(
        ErrorCode.ScaleAbovePrecision,
        "For float(M,D), double(M,D) or decimal(M,D), M must be >= D (column '').",
      );
    }
    if (d.scale !== scale) result = roundDecimal(d, scale);
    const roomy = typeof result.units === "number" && flen >= 16;
    if (!roomy && integerDigits(result) > flen - scale) {
      report(context, outOfRange("DECIMAL", `(${flen}, ${scale})`));
      result = decimalLimit(d.units < 0, flen, scale);
    } else if (d.scale > scale && compareDecimals(d, result) !== 0) {
      warn(context, ErrorCode.TruncatedWrongValue, wrongValueMessage("DECIMAL", displayDecimal(d)));
    }
  }
  return result.units < 0 && isUnsigned(type) ? DECIMAL_ZERO : result;
}

/** Rounds to the scale of `type`. A value outside its range is an error in every SQL mode. */
export function fitReal(x: number, type: FieldType): number {
  let result = x;
  if (type.flen >= 0 && type.decimal >= 0) {
    const power = (n: number): number => Number(`1e${n}`);
    const scaled = x * power(type.decimal);
    if (Number.isFinite(scaled)) result = roundHalfEven(scaled) / power(type.decimal);
    if (Math.abs(result) > power(type.flen - type.decimal) - power(-type.decimal))
      throw outOfRange("DOUBLE", "");
  }
  const float = type.tp === MysqlType.Float;
  if ((result < 0 && isUnsigned(type)) || (float && Math.abs(result) > MAX_FLOAT)) {
    throw constantOverflow(result, float ? "float" : "double");
  }
  return result;
}

/** Cuts to the length of `type`, and pads BINARY(n). */
export function fitBytes(context: EvalContext, s: Bytes, type: FieldType): Bytes | null {
  const { tp, flen } = type;
  if (flen < 0) return s;
  if (s.length <= flen) {
    if (tp !== MysqlType.String || !isBinaryString(type)) return s;
    if (flen > MAX_RESULT_BYTES) return resultTooLarge(context, "cast_as_binary");
    context.budget.charge(flen);
    return s.padEnd(flen, "\0");
  }
  const binary = type.charset === "binary";
  const blob = tp >= MysqlType.TinyBlob && tp <= MysqlType.Blob;
  const end = binary ? flen : blob ? boundaryBefore(s, flen) : characterOffset(s, flen);
  if (end === s.length) return s;
  const lengths = `field len ${flen}, data len ${binary || blob ? s.length : characterCount(s)}`;
  const blank = !binary && !/[^ \t\n\r]/.test(s.slice(end));
  if (blank && tp === MysqlType.Varchar)
    warn(context, ErrorCode.DataTruncated, `Data truncated, ${lengths}`);
  else if (!blank || tp !== MysqlType.String)
    truncated(context, ErrorCode.DataTooLong, `Data Too Long, ${lengths}`);
  return s.slice(0, end);
}

/** The start of a value, as text for a message. */
export const excerpt = (s: Bytes): string => textOf(s.slice(0, characterOffset(s, 128)));

function boundaryBefore(s: Bytes, limit: number): number {
  let at = 0;
  while (at + characterSize(s, at) <= limit) at += characterSize(s, at);
  return at;
}

const wrongValueMessage = (typeName: string, s: Bytes): string =>
  `Truncated incorrect ${typeName} value: '${excerpt(s)}'`;

function wrongValue(context: EvalContext, typeName: string, s: Bytes): void {
  truncated(context, ErrorCode.TruncatedWrongValue, wrongValueMessage(typeName, s));
}

/** An overflow has one code as an error and another as a warning. */
function overflowed(context: EvalContext, source: string, s: Bytes, target: string): void {
  if (!hasEvalFlag(context, EvalFlag.IgnoreTruncate | EvalFlag.TruncateAsWarning))
    throw outOfRange(target, excerpt(s));
  wrongValue(context, source, s);
}

function constantOverflow(x: number, typeName: string): SqlError {
  const text = Math.abs(x) < 1e6 ? String(x) : x.toExponential().replace(/\+(\d)$/, "+0$1");
  return new SqlError(ErrorCode.DataOutOfRange, `constant ${text} overflows ${typeName}`);
}

function report(context: EvalContext, error: SqlError): void {
  truncated(context, error.code, error.message);
}
