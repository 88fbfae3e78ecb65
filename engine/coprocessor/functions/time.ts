/** Functions that take dates and times apart, build them, and convert Unix times. */
import { hasSqlMode, MAX_RESULT_BYTES, resultTooLarge, SqlMode } from "../evaluation/context.ts";
import type { EvalContext } from "../evaluation/context.ts";
import type { Call, Signature, Signatures } from "../expression/expression.ts";
import { argument, binary, signature, ternary, unary } from "../expression/signature.ts";
import { wellFormed } from "../text/utf8.ts";
import {
  dateOfEpochDay,
  dayNumber,
  dayOf,
  dayOfYear,
  EPOCH_DAY_NUMBER,
  fullYear,
  hasZeroComponent,
  MAX_YEAR,
  monthOf,
  packDate,
  weekdayOf,
  weekOf,
  yearOf,
} from "../time/calendar.ts";
import { currentTime } from "../time/conversion.ts";
import {
  clampFsp,
  HOUR,
  hoursOf,
  MAX_DURATION,
  MAX_FSP,
  microsOf,
  MINUTE,
  minutesOf,
  parseFraction,
  SECOND,
  secondsOf,
} from "../time/duration.ts";
import type { Duration } from "../time/duration.ts";
import { formatWith, MAX_EXPANSION, monthName } from "../time/format.ts";
import { unitNamed, unitsBetween } from "../time/interval.ts";
import { DATE, isZeroTime, makeTime, timeAt } from "../time/time.ts";
import type { Time } from "../time/time.ts";
import { afterSkippedTime, incorrectTime, instantOf, reject } from "../time/validation.ts";
import { decimal, DECIMAL_ZERO, roundDecimal, unitsAt } from "../types/decimal.ts";
import type { Decimal } from "../types/decimal.ts";
import { ErrorCode, SqlError } from "../types/errors.ts";
import { addInts, asSigned, intOf, multiplyInts, remainderOfInts } from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import { formatReal } from "../types/real-text.ts";
import type { Bytes, Value } from "../types/value.ts";

/** 3001-01-18 23:59:59 UTC, the end of MySQL's Unix times. */
const MAX_UNIX_SECONDS = 32_536_771_199;
const FIRST_DAY_NUMBER = dayNumber(packDate(1, 1, 1));
const LAST_DAY_NUMBER = dayNumber(packDate(MAX_YEAR, 12, 31));
/** `FROM_DAYS` gives NULL from the year 10000 on, but the zero date from here on. */
const ZERO_DATE_DAY_NUMBER = 3_652_500;
const ISO_WEEKS = 3;

export const TIME_FUNCTIONS: Signatures = {
  Year: unary("time", "int", ({ ymd }) => yearOf(ymd)),
  Month: unary("time", "int", ({ ymd }) => monthOf(ymd)),
  DayOfMonth: unary("time", "int", ({ ymd }) => dayOf(ymd)),
  DayOfWeek: unary("time", "int", (time, { context }) =>
    areComplete(context, time) ? weekdayOf(time.ymd) + 1 : null,
  ),
  DayOfYear: unary("time", "int", (time, { context }) =>
    areComplete(context, time) ? dayOfYear(time.ymd) : null,
  ),
  MonthName: unary("time", "bytes", (time, { context }) =>
    isZeroTime(time) && hasSqlMode(context, SqlMode.NoZeroDate)
      ? reject(context, incorrectTime(time))
      : (monthName(time.ymd) ?? null),
  ),
  Date: unary("time", "time", (time, { context }) => {
    const mode = isZeroTime(time) ? SqlMode.NoZeroDate : SqlMode.NoZeroInDate;
    if (hasSqlMode(context, mode) && !areComplete(context, time)) return null;
    return makeTime(time.ymd, 0, DATE, 0);
  }),
  WeekOfYear: unary("time", "int", (time, { context }) => week(context, time, ISO_WEEKS)),
  // Requests do not carry `default_week_format`.
  WeekWithoutMode: unary("time", "int", (time, { context }) => week(context, time, 0)),
  WeekWithMode: signature("int", (call) => {
    const readTime = argument(call, 0, "time");
    const readMode = argument(call, 1, "int");
    return (columns, row) => {
      const time = readTime(columns, row);
      const mode = readMode(columns, row);
      const number = time && week(call.context, time, Number(remainderOfInts(mode ?? 0, 8)) & 7);
      // MySQL takes NULL for mode 0, but TiDB v8.5.8 and TiKV do not.
      return mode === null ? null : number;
    };
  }),

  Hour: clockComponent(hoursOf),
  Minute: clockComponent(minutesOf),
  Second: clockComponent(secondsOf),
  MicroSecond: clockComponent(microsOf),
  TimeToSec: unary("duration", "int", (duration) => Math.trunc(duration / SECOND) + 0),

  DateDiff: binary("time", "time", "int", (a, b, { context }) =>
    areComplete(context, a, b) ? dayNumber(a.ymd) - dayNumber(b.ymd) : null,
  ),
  TimestampDiff: ternary("bytes", "time", "time", "int", (unit, from, to, { context }) =>
    areComplete(context, from, to) ? unitsBetween(from, to, unitNamed(unit)) : null,
  ),
  PeriodAdd: binary("int", "int", "int", (period, added) => {
    const months = BigInt.asUintN(64, periodMonths(period, "period_add") + BigInt(added));
    return months === 0n
      ? 0
      : asSigned(intOf(periodYear(months / 12n) * 100n + (months % 12n) + 1n));
  }),
  PeriodDiff: binary("int", "int", "int", (a, b) =>
    intOf(periodMonths(a, "period_diff") - periodMonths(b, "period_diff")),
  ),

  DateFormatSig: binary("time", "bytes", "bytes", (time, format, { context }) => {
    // TiDB has two special cases: the format "0", and the number 0 as a date.
    if (format === "0") return format;
    if (isZeroTime(time) && time.fsp === 0) return null;
    return areComplete(context, time) ? formatted(context, time, format) : null;
  }),

  FromDays: unary("int", "time", (day) =>
    day < FIRST_DAY_NUMBER || day >= ZERO_DATE_DAY_NUMBER
      ? makeTime(0, 0, DATE, 0)
      : dateOfDay(Number(day)),
  ),
  MakeDate: binary("int", "int", "time", (year, day) => {
    if (year < 0 || year > MAX_YEAR || day < 1) return null;
    return dateOfDay(dayNumber(packDate(fullYear(Number(year)), 1, 1)) + Number(day) - 1);
  }),
  MakeTime: ternary("int", "int", "real", "duration", (hours, minutes, seconds, { type }) => {
    if (minutes < 0 || minutes >= 60 || seconds < 0 || seconds >= 60) return null;
    const fraction = parseFraction(formatReal(seconds).split(".")[1] ?? "", type.decimal);
    const whole =
      Math.abs(Number(hours)) * HOUR + Number(minutes) * MINUTE + Math.floor(seconds) * SECOND;
    return Math.min(whole + fraction, MAX_DURATION) * (hours < 0 ? -1 : 1);
  }),

  SysDateWithoutFsp: signature(
    "time",
    ({ context }) =>
      () =>
        currentTime(context, 0),
  ),
  SysDateWithFsp: unary("int", "time", (fsp, { context }) => currentTime(context, Number(fsp))),
  FromUnixTime1Arg: unary("decimal", "time", fromUnixTime),
  FromUnixTime2Arg: binary("decimal", "bytes", "bytes", (seconds, format, call) => {
    const time = fromUnixTime(seconds, call);
    return time && formatted(call.context, time, format);
  }),
  UnixTimestampInt: onError(
    0,
    unary("time", "int", (time, { context }) =>
      unixSeconds(context, afterSkippedTime(time, context.zone) ?? time),
    ),
  ),
  UnixTimestampDec: onError(
    null,
    unary("time", "decimal", (time, { context, type }) => {
      const seconds = unixSeconds(context, time);
      if (seconds === 0) return DECIMAL_ZERO;
      const micros = addInts(multiplyInts(seconds, SECOND), microsOf(time.micros));
      return roundDecimal(decimal(micros, MAX_FSP), clampFsp(type.decimal), "truncate");
    }),
  ),
};

/** Rejects each time whose month or day is zero. */
function areComplete(context: EvalContext, ...times: Time[]): boolean {
  const incomplete = times.filter(({ ymd }) => hasZeroComponent(ymd));
  for (const time of incomplete) reject(context, incorrectTime(time));
  return incomplete.length === 0;
}

function week(context: EvalContext, time: Time, mode: number): number | null {
  return areComplete(context, time) ? weekOf(time.ymd, mode).week : null;
}

function clockComponent(component: (duration: Duration) => number): Signature {
  return onError(null, unary("duration", "int", component));
}

/** For the functions that do not fail on an invalid time, even in strict mode. */
function onError(fallback: Value, inner: Signature): Signature {
  return signature(inner.kind, (call) => {
    const read = inner.build(call);
    return (columns, row) => {
      try {
        return read(columns, row);
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        return error.code === ErrorCode.TruncatedWrongValue ? fallback : null;
      }
    };
  });
}

function formatted(context: EvalContext, time: Time, format: Bytes): Bytes | null {
  if (format.length * MAX_EXPANSION > MAX_RESULT_BYTES)
    return resultTooLarge(context, "date_format");
  return formatWith(time, wellFormed(format));
}

function dateOfDay(day: number): Time | null {
  return day > LAST_DAY_NUMBER
    ? null
    : makeTime(dateOfEpochDay(day - EPOCH_DAY_NUMBER), 0, DATE, 0);
}

/** A period is `[YY]YYMM`. */
function periodMonths(period: Int, name: string): bigint {
  const digits = BigInt(asSigned(period));
  const month = digits % 100n;
  if (month < 1n || month > 12n)
    throw new SqlError(ErrorCode.IncorrectArguments, `Incorrect arguments to ${name}`);
  return periodYear(digits / 100n) * 12n + month - 1n;
}

const periodYear = (year: bigint): bigint => (year < 100n ? BigInt(fullYear(Number(year))) : year);

function fromUnixTime(seconds: Decimal, { context, type }: Call): Time | null {
  if (seconds.units < 0 || unitsAt(seconds, 0) > MAX_UNIX_SECONDS) return null;
  const fsp = type.decimal < 0 ? MAX_FSP : clampFsp(type.decimal);
  const rounded = roundDecimal(seconds, fsp);
  const micros = Number(remainderOfInts(unitsAt(rounded, MAX_FSP), SECOND));
  return timeAt(Number(unitsAt(rounded, 0)), micros, context.zone, fsp);
}

/** Zero for a time that is invalid or out of range. */
function unixSeconds(context: EvalContext, time: Time): number {
  const seconds = instantOf(time, context.zone) ?? 0;
  return seconds > 0 && seconds <= MAX_UNIX_SECONDS ? seconds : 0;
}
