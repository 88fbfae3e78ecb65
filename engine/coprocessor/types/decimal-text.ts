/** Decimals to and from text and doubles. */
import {
  DECIMAL_ZERO,
  MAX_DIGITS,
  MAX_WORDS,
  WORD_DIGITS,
  availableScale,
  decimal,
  decimalLimit,
  powerOfTen,
  roundDecimal,
  trimDecimal,
  unitsAt,
  wordsFor,
} from "./decimal.ts";
import type { Decimal } from "./decimal.ts";
import { absInt, intOf } from "./integer.ts";

export interface ParsedDecimal {
  readonly value: Decimal;
  readonly status: "ok" | "truncated" | "overflow" | "invalid";
}

/** Formats a decimal with all `scale` fraction digits. */
export function formatDecimal(d: Decimal): string {
  if (d.scale === 0) return String(d.units);
  const digits = String(absInt(d.units)).padStart(d.scale + 1, "0");
  return `${d.units < 0 ? "-" : ""}${digits.slice(0, -d.scale)}.${digits.slice(-d.scale)}`;
}

/** Rounded to `resultScale`, as a user sees it. */
export const displayDecimal = (d: Decimal): string => formatDecimal(roundDecimal(d, d.resultScale));

export function decimalToReal(d: Decimal): number {
  const shown = d.resultScale < d.scale ? roundDecimal(d, d.resultScale) : d;
  const divisor = powerOfTen(shown.scale);
  if (typeof shown.units === "number" && typeof divisor === "number") return shown.units / divisor;
  return Number(formatDecimal(shown));
}

export const decimalFromReal = (value: number): ParsedDecimal => parseDecimal(String(value));

/** Reads the longest prefix that is a number. */
export function parseDecimal(text: string): ParsedDecimal {
  const [head = "", sign = "", whole = "", fraction = ""] =
    /^[ \t]*([+-]?)(\d*)(?:\.(\d*))?/.exec(text) ?? [];
  if (whole === "" && fraction === "") return { value: DECIMAL_ZERO, status: "invalid" };
  const kept = fraction.slice(0, Math.max(0, MAX_WORDS - wordsFor(whole.length)) * WORD_DIGITS);
  const value = decimal(intOf(BigInt(sign + whole.slice(-MAX_DIGITS) + kept)), kept.length);
  const status = whole.length > MAX_DIGITS ? "overflow" : kept === fraction ? "ok" : "truncated";

  const rest = text.slice(head.length);
  if (/^[\t-\r ]*$/.test(rest)) return { value, status };
  const exponent = /^e[\t-\r ]*([+-]?\d+)[\t-\r ]*/i.exec(rest);
  if (exponent === null) return { value, status: "truncated" };
  if (status === "overflow") return { value, status };
  const shifted = shift(value, Number(exponent[1]));
  if (shifted.status !== "ok") return shifted;
  return { value: shifted.value, status: exponent[0] === rest ? status : "truncated" };
}

function shift(d: Decimal, exponent: number): ParsedDecimal {
  if (exponent === 0) return { value: d, status: "ok" };
  // Beyond this distance every value overflows or rounds to zero.
  const far = 3 * MAX_DIGITS;
  const moved = decimal(d.units, d.scale - Math.max(-far, Math.min(far, exponent)));
  const value = moved.scale < 0 ? decimal(unitsAt(moved, 0)) : trimDecimal(moved);
  const scale = availableScale(value);
  if (scale < 0) return { value: decimalLimit(d.units < 0, MAX_DIGITS, 0), status: "overflow" };
  if (value.scale <= scale) return { value, status: "ok" };
  return {
    value: unitsAt(value, scale) === 0 ? DECIMAL_ZERO : roundDecimal(value, scale),
    status: "truncated",
  };
}
