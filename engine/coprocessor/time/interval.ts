/** `INTERVAL` values and their units, and arithmetic on dates. */
import { trimWhiteSpace } from "../text/utf8.ts";
import { invalid } from "../types/errors.ts";
import {
  addInts,
  clampInt64,
  divideInts,
  fitsInt64,
  intOf,
  multiplyInts,
  remainderOfInts,
} from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import type { Bytes } from "../types/value.ts";
import {
  dateOfEpochDay,
  dayNumber,
  dayOf,
  daysInMonth,
  epochDay,
  isCalendarDate,
  MAX_YEAR,
  monthOf,
  packDate,
  yearOf,
} from "./calendar.ts";
import { DAY, HOUR, MAX_DURATION, MINUTE, SECOND } from "./duration.ts";
import type { Duration } from "./duration.ts";
import { compareTime, makeTime } from "./time.ts";
import type { Time } from "./time.ts";
import {
  fieldOverflow,
  fieldsOf,
  incorrect,
  incorrectFields,
  truncatedValue,
} from "./validation.ts";
import type { Rejection } from "./validation.ts";

export interface Unit {
  readonly name: string;
  /** Whether the unit counts months. All other units count microseconds. */
  readonly inMonths: boolean;
  /** The sizes of its fields, the smallest first. */
  readonly sizes: readonly number[];
}

export interface Interval {
  /** Months or microseconds, by the unit. */
  readonly amount: Int;
  /** What was wrong with the text. `amount` is then an approximation. */
  readonly problem: Rejection | undefined;
}

const CLOCK_NAMES = ["MICROSECOND", "SECOND", "MINUTE", "HOUR", "DAY"];
const CLOCK_SIZES = [1, SECOND, MINUTE, HOUR, DAY];
/** TiDB's bound on the days of an interval. */
const MAX_DAYS = 3_650_000;
const FIRST_DAY = epochDay(packDate(0, 1, 1));
const LAST_DAY = epochDay(packDate(MAX_YEAR, 12, 31));

const UNITS: ReadonlyMap<string, Unit> = new Map(
  [
    ...CLOCK_NAMES.flatMap((largest, end) =>
      CLOCK_NAMES.slice(0, end + 1).map((smallest, start) => ({
        name: start === end ? largest : `${largest}_${smallest}`,
        inMonths: false,
        sizes: CLOCK_SIZES.slice(start, end + 1),
      })),
    ),
    { name: "WEEK", inMonths: false, sizes: [7 * DAY] },
    { name: "MONTH", inMonths: true, sizes: [1] },
    { name: "QUARTER", inMonths: true, sizes: [3] },
    { name: "YEAR", inMonths: true, sizes: [12] },
    { name: "YEAR_MONTH", inMonths: true, sizes: [1, 12] },
  ].map((unit) => [unit.name, unit]),
);

export function unitNamed(name: Bytes): Unit {
  const unit = UNITS.get(name.toUpperCase());
  if (unit === undefined) throw invalid(`invalid time unit ${name.slice(0, 32)}`);
  return unit;
}

export const isCompound = (unit: Unit): boolean => unit.sizes.length > 1;
export const hasClockField = (unit: Unit): boolean => !unit.inMonths && unit.sizes[0]! < DAY;

/** For a simple unit, `text` must be a number without an exponent. */
export const parseInterval = (text: Bytes, unit: Unit): Interval =>
  isCompound(unit) ? parseCompound(text, unit) : parseSimple(text, unit);

/** Adding months keeps the day, or takes the last of a shorter month. */
export function addInterval(time: Time, amount: Int, unit: Unit, fsp: number): Time | Rejection {
  if (!isCalendarDate(time.ymd)) return incorrectFields(fieldsOf(time));
  let { ymd, micros } = time;
  if (unit.inMonths) {
    const months = monthIndex(ymd) + Number(amount);
    const [year, month] = [Math.floor(months / 12), (months % 12) + 1];
    if (year < 0 || year > MAX_YEAR) return fieldOverflow("datetime");
    ymd = packDate(year, month, Math.min(dayOf(ymd), daysInMonth(year, month)));
  } else {
    const days = Number(divideInts(amount, DAY));
    micros += Number(remainderOfInts(amount, DAY));
    const carry = Math.floor(micros / DAY);
    const day = epochDay(ymd) + days + carry;
    if (Math.abs(days) > MAX_DAYS || day < FIRST_DAY || day > LAST_DAY)
      return fieldOverflow("datetime");
    ymd = dateOfEpochDay(day);
    micros -= carry * DAY;
  }
  return makeTime(yearOf(ymd) === 0 ? 0 : ymd, micros, time.type, fsp);
}

/** Undefined if TiDB would not add this much to a TIME. */
export function intervalAsDuration(amount: Int, unit: Unit): Duration | undefined {
  let limit = MAX_DURATION;
  if (unit.name === "MICROSECOND") limit /= 1000;
  if (unit.name === "SECOND") limit += SECOND - 1;
  return unit.inMonths || Math.abs(Number(amount)) > limit ? undefined : Number(amount);
}

/** `TIMESTAMPDIFF`: complete units only. */
export function unitsBetween(from: Time, to: Time, unit: Unit): Int {
  if (unit.inMonths) return divideInts(monthsBetween(from, to), unit.sizes[0]!);
  const days = multiplyInts(dayNumber(to.ymd) - dayNumber(from.ymd), DAY);
  return divideInts(addInts(days, to.micros - from.micros), unit.sizes[0]!);
}

function monthsBetween(from: Time, to: Time): number {
  if (compareTime(from, to) > 0) return 0 - monthsBetween(to, from);
  const incomplete = (dayOf(to.ymd) - dayOf(from.ymd) || to.micros - from.micros) < 0;
  return monthIndex(to.ymd) - monthIndex(from.ymd) - Number(incomplete);
}

const monthIndex = (ymd: number): number => yearOf(ymd) * 12 + monthOf(ymd) - 1;

function parseSimple(text: Bytes, unit: Unit): Interval {
  const [whole = "", fraction = ""] = text.split(".");
  const count = parseCount(whole);
  const sign = text.startsWith("-") ? -1 : 1;
  const size = unit.sizes[0]!;
  let problem = fitsInt64(count, false) ? undefined : incorrect("datetime", text);
  let rest = fraction >= "5" ? size : 0;
  if (unit.name === "SECOND") rest = Number(fraction.slice(0, 6).padEnd(6, "0"));
  else if (fraction !== "") problem ??= truncatedValue("INTEGER", text);
  return { amount: addInts(multiplyInts(clampInt64(count, false), size), sign * rest), problem };
}

/** The numbers in the text fill the unit's fields from the right. */
function parseCompound(text: Bytes, { sizes, inMonths }: Unit): Interval {
  const numbers: string[] = [];
  for (const [digits] of text.matchAll(/\d+/g)) {
    if (numbers.unshift(digits) > sizes.length)
      return { amount: 0, problem: incorrect("datetime", text) };
  }
  const sign = trimWhiteSpace(text).startsWith("-") ? "-" : "";
  let amount: Int = 0;
  let problem: Rejection | undefined;
  for (const [i, digits] of numbers.entries()) {
    const isFraction = !inMonths && sizes[i] === 1;
    const count = parseCount(sign + (isFraction ? digits.padEnd(6, "0") : digits));
    if (!fitsInt64(count, false)) problem = incorrect("datetime", text);
    amount = addInts(amount, multiplyInts(clampInt64(count, false), sizes[i]!));
  }
  return { amount, problem };
}

/** Exact within 64 bits. */
function parseCount(digits: string): Int {
  const rough = Number(digits);
  if (Number.isSafeInteger(rough)) return rough + 0;
  return Math.abs(rough) < 1e20 ? intOf(BigInt(digits)) : BigInt(rough < 0 ? -1e20 : 1e20);
}
