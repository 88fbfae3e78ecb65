/** Which times a statement accepts, and the warnings or errors for those that it rejects. */
import { EvalFlag, hasEvalFlag, hasSqlMode, SqlMode, truncated } from "../evaluation/context.ts";
import type { EvalContext } from "../evaluation/context.ts";
import type { Warning } from "../expression/settings.ts";
import { excerpt } from "../evaluation/conversion.ts";
import { ErrorCode } from "../types/errors.ts";
import type { Bytes } from "../types/value.ts";
import {
  dayOf,
  daysInMonth,
  isCalendarDate,
  MAX_YEAR,
  monthOf,
  packDate,
  yearOf,
} from "./calendar.ts";
import {
  HOUR,
  hoursOf,
  microsOf,
  MINUTE,
  minutesOf,
  padded,
  SECOND,
  secondsOf,
} from "./duration.ts";
import { formatTime, isZeroTime, localSeconds, makeTime, timeAt, TIMESTAMP } from "./time.ts";
import type { Time } from "./time.ts";
import { skippedAt, toLocalSeconds, toUnixSeconds } from "../evaluation/zone.ts";
import type { Zone } from "../evaluation/zone.ts";

/** The statement's flags make it a warning or an error. */
export type Rejection = Warning;

/** Year, month, day, hour, minute, second and microsecond, unchecked. Missing ones are zero. */
export type Fields = readonly number[];

const DATETIME_OVERFLOW = 1441;
const MAX_TIMESTAMP_SECONDS = 0x7fff_ffff;
/** What the fields of the chunk form hold. */
const FIELD_LIMITS = [16_384, 16, 32, 32, 64, 64, SECOND];

export const incorrect = (type: string, value: Bytes): Rejection => ({
  code: ErrorCode.TruncatedWrongValue,
  message: `Incorrect ${type} value: '${excerpt(value)}'`,
});

export const truncatedValue = (type: string, value: Bytes): Rejection => ({
  code: ErrorCode.TruncatedWrongValue,
  message: `Truncated incorrect ${type} value: '${excerpt(value)}'`,
});

export const fieldOverflow = (type: string): Rejection => ({
  code: DATETIME_OVERFLOW,
  message: `Datetime function: ${type} field overflow`,
});

export const incorrectTime = (time: Time): Rejection => incorrect("datetime", formatTime(time));
export const incorrectFields = (fields: Fields): Rejection =>
  incorrect("time", `{${FIELD_LIMITS.map((_, i) => fields[i] ?? 0).join(" ")}}`);

export const isRejection = (value: object): value is Rejection => "code" in value;

export function reject(context: EvalContext, { code, message }: Rejection): null {
  truncated(context, code, message);
  return null;
}

export const orNull = (context: EvalContext, result: Time | Rejection): Time | null =>
  isRejection(result) ? reject(context, result) : result;

export const fieldsOf = ({ ymd, micros }: Time): Fields => [
  yearOf(ymd),
  monthOf(ymd),
  dayOf(ymd),
  hoursOf(micros),
  minutesOf(micros),
  secondsOf(micros),
  microsOf(micros),
];

export const isRepresentable = (fields: Fields): boolean =>
  fields.every((field, i) => field < FIELD_LIMITS[i]!);

export function checkedTime(
  context: EvalContext,
  fields: Fields,
  type: number,
  fsp: number,
): Time | Rejection {
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0, micros = 0] = fields;
  const partlyZero = (month === 0 || day === 0) && year + month + day > 0;
  if (partlyZero && !hasEvalFlag(context, EvalFlag.IgnoreZeroInDate)) {
    return incorrect("datetime", `${padded(year, 4)}-${padded(month, 2)}-${padded(day, 2)}`);
  }
  if (year > MAX_YEAR) return incorrectFields(fields);
  const lastDay = hasSqlMode(context, SqlMode.AllowInvalidDates) ? 31 : daysInMonth(year, month);
  if (month > 12 || day > lastDay) return incorrect("datetime", `${year}-${month}-${day}`);
  if (hour > 23) return incorrect("time", String(hour));
  if (minute > 59 || second > 59) return incorrect("time", String(minute > 59 ? minute : second));

  const clock = hour * HOUR + minute * MINUTE + second * SECOND + micros;
  const time = makeTime(packDate(year, month, day), clock, type, fsp);
  if (type !== TIMESTAMP || isZeroTime(time)) return time;
  const instant = instantOf(time, context.zone) ?? 0;
  return instant > 0 && instant <= MAX_TIMESTAMP_SECONDS ? time : incorrectFields(fields);
}

/** Unix seconds, unless the calendar lacks the date or the clocks of `zone` skipped the time. */
export function instantOf(time: Time, zone: Zone): number | undefined {
  if (!isCalendarDate(time.ymd)) return undefined;
  const local = localSeconds(time);
  const instant = toUnixSeconds(local, zone);
  return toLocalSeconds(instant, zone) === local ? instant : undefined;
}

/** If the clocks of `zone` skipped `time`, the time that they showed next. */
export function afterSkippedTime(time: Time, zone: Zone): Time | undefined {
  const instant = isCalendarDate(time.ymd) ? skippedAt(localSeconds(time), zone) : undefined;
  return instant === undefined ? undefined : timeAt(instant, 0, zone, 0);
}
