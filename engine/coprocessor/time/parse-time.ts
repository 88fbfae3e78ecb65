/** Dates and times from strings and numbers, by MySQL's lenient rules as TiDB applies them. */
import { warn } from "../evaluation/context.ts";
import type { EvalContext } from "../evaluation/context.ts";
import type { Int } from "../types/integer.ts";
import type { Bytes } from "../types/value.ts";
import { fullYear } from "./calendar.ts";
import { parseFraction, SECOND } from "./duration.ts";
import { splitLiteral } from "./literal.ts";
import { DATE, DATETIME, makeTime, timeAt } from "./time.ts";
import type { Time } from "./time.ts";
import {
  checkedTime,
  fieldsOf,
  incorrect,
  incorrectFields,
  instantOf,
  isRejection,
  isRepresentable,
  truncatedValue,
} from "./validation.ts";
import type { Fields, Rejection } from "./validation.ts";
import { fixedZone } from "../evaluation/zone.ts";

interface Parsed {
  /** Up to the second. */
  readonly fields: Fields;
  readonly fraction: string;
  readonly offset: number | undefined;
}

const INCORRECT_DATETIME = 8034;

/** The ranges in which a number is a date, and what completes each to `YYYYMMDD[hhmmss]`. */
const NUMBER_FORMS = [
  { from: 101, to: 69_1231, century: 2000_0000, type: DATE },
  { from: 70_0101, to: 99_1231, century: 1900_0000, type: DATE },
  { from: 99_1232, to: 9999_1231, century: 0, type: DATE },
  { from: 101_000000, to: 69_1231_235959, century: 2000_0000_000000, type: DATETIME },
  { from: 70_0101_000000, to: 99_1231_235959, century: 1900_0000_000000, type: DATETIME },
  { from: 99_1231_235960, to: Number.MAX_SAFE_INTEGER, century: 0, type: DATETIME },
];

export function parseTime(
  context: EvalContext,
  text: Bytes,
  type: number,
  fsp: number,
): Time | Rejection {
  const { groups, fraction, offset, hasExcess } = splitLiteral(text);
  const warnOfExcess = (): void => {
    const { code, message } = truncatedValue("datetime", text);
    warn(context, code, message);
  };
  if (hasExcess) warnOfExcess();
  if (groups.length > 6) warnOfExcess();
  const [first] = groups;
  if (first === undefined || groups.length === 2) return incorrect("datetime", text);

  let fields: number[];
  if (groups.length === 1) {
    if (first.length < 5 || first.length === 13 || first.length > 14)
      return incorrect("time", text);
    fields = compactFields(first, fraction);
    if (fields.some(Number.isNaN)) warnOfExcess();
    fields = fields.map((field) => field || 0);
  } else {
    fields = groups.slice(0, 6).map((group) => (/^\d+$/.test(group) ? Number(group) : NaN));
    if (fields.some(Number.isNaN))
      return { ...incorrect("datetime", text), code: INCORRECT_DATETIME };
    const isZero = fraction === "" && fields.every((field) => field === 0);
    if (first.length <= 2 && !isZero) fields[0] = fullYear(fields[0]!);
  }
  const hasSeconds = groups.length === 1 ? first.length > 10 : groups.length > 5;
  const badOffset = offset !== undefined && (!hasSeconds || Number.isNaN(offset));
  if (badOffset || !isRepresentable(fields)) return incorrect("datetime", text);
  return assemble(context, { fields, fraction: hasSeconds ? fraction : "", offset }, type, fsp);
}

/** A DATE or a DATETIME, by the number of digits. */
export function timeFromInt(context: EvalContext, value: Int): Time | Rejection {
  if (value === 0) return makeTime(0, 0, DATE, 0);
  const form = NUMBER_FORMS.find(({ from, to }) => value >= from && value <= to);
  if (form === undefined) return incorrect("time", String(value));
  const digits = (Number(value) + form.century) * (form.type === DATE ? 1e6 : 1);
  const pairs = [1e8, 1e6, 1e4, 100, 1].map((unit) => Math.floor(digits / unit) % 100);
  const fields = [Math.floor(digits / 1e10), ...pairs];
  if (!isRepresentable(fields)) return incorrect("time", String(value));
  return checkedTime(context, fields, form.type, 0);
}

/** Parses a time from the digits of a decimal or a double. */
export function timeFromNumeral(
  context: EvalContext,
  numeral: string,
  type: number,
  fsp: number,
): Time | Rejection {
  if (numeral.startsWith("0.0")) return makeTime(0, 0, type, 0);
  const [whole = "", fraction = ""] = numeral.split(".");
  if (whole.startsWith("-")) return incorrect("datetime", numeral);
  const time = timeFromInt(context, Number(whole));
  if (isRejection(time)) return incorrect("datetime", numeral);
  const hasSeconds = whole === "0" || time.type === DATETIME;
  const fields = fieldsOf(time).slice(0, 6);
  return assemble(
    context,
    { fields, fraction: hasSeconds ? fraction : "", offset: undefined },
    type,
    fsp,
  );
}

/** `[YY]YYMMDD[hh[mm[ss]]]`. Digits after a point continue a time that lacks its seconds. */
function compactFields(digits: string, fraction: string): number[] {
  const pairs = (text: string): number[] =>
    (text.match(/..?/gs) ?? []).map((pair) => parseInt(pair, 10));
  const yearWidth = digits.length === 8 || digits.length === 14 ? 4 : 2;
  const year = Number(digits.slice(0, yearWidth));
  const fields = [yearWidth === 2 ? fullYear(year) : year, ...pairs(digits.slice(yearWidth))];
  return fields.length === 4 ? fields : [...fields, ...pairs(fraction.slice(0, 6))].slice(0, 6);
}

/** Rounds the fraction, moves the time into the request's zone and checks it. */
function assemble(
  context: EvalContext,
  { fields, fraction, offset }: Parsed,
  type: number,
  fsp: number,
): Time | Rejection {
  const micros = parseFraction(fraction, fsp);
  if (micros < SECOND && offset === undefined)
    return checkedTime(context, [...fields, micros], type, fsp);
  const written = checkedTime(context, fields, DATETIME, 0);
  const zone = offset === undefined ? context.zone : fixedZone(offset);
  const instant = isRejection(written) ? undefined : instantOf(written, zone);
  if (instant === undefined) return incorrectFields(fields);
  const local = timeAt(instant, micros, context.zone, fsp);
  return local.ymd < 0 ? incorrectFields(fields) : checkedTime(context, fieldsOf(local), type, fsp);
}
