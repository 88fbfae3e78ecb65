/** Changes of a time's type and precision. */
import { warn } from "../evaluation/context.ts";
import type { EvalContext } from "../evaluation/context.ts";
import { SqlError } from "../types/errors.ts";
import type { FieldType } from "../types/field-type.ts";
import { dateOfEpochDay, epochDay } from "./calendar.ts";
import { clampFsp, DAY, MAX_FSP, microsOf, roundDuration, SECOND } from "./duration.ts";
import type { Duration } from "./duration.ts";
import { DATE, DATETIME, formatTime, isZeroTime, makeTime, timeAt, TIMESTAMP } from "./time.ts";
import type { Time } from "./time.ts";
import {
  afterSkippedTime,
  checkedTime,
  fieldsOf,
  incorrect,
  instantOf,
  orNull,
} from "./validation.ts";

const TIMESTAMP_IN_DST_TRANSITION = 8179;

/** Checks the time for its new type, and rounds it. */
export function convertTime(
  context: EvalContext,
  time: Time,
  { tp, decimal }: FieldType,
): Time | null {
  if (isZeroTime(time)) return makeTime(0, 0, tp, time.fsp);
  if (time.type === tp) return roundTime(context, time, decimal);
  const next = tp === TIMESTAMP ? afterSkippedTime(time, context.zone) : undefined;
  if (next !== undefined) {
    const message = `Timestamp '${formatTime(time)}' is in a daylight saving time transition`;
    warn(context, TIMESTAMP_IN_DST_TRANSITION, message);
  }
  const checked = orNull(context, checkedTime(context, fieldsOf(next ?? time), tp, time.fsp));
  return checked && roundTime(context, checked, decimal);
}

export function roundTime(context: EvalContext, time: Time, fsp: number): Time {
  if (time.type === DATE || isZeroTime(time) || time.fsp === clampFsp(fsp)) return time;
  const carries = roundDuration(microsOf(time.micros), fsp) === SECOND;
  // The next second may be after a change of the zone's offset.
  const instant = carries ? instantOf(time, context.zone) : undefined;
  if (instant !== undefined) {
    const next = timeAt(instant, SECOND, context.zone, fsp);
    return makeTime(next.ymd, next.micros, time.type, fsp);
  }
  const micros = roundDuration(time.micros, fsp);
  if (micros < DAY) return makeTime(time.ymd, micros, time.type, fsp);
  const { code, message } = incorrect("time", formatTime(time));
  throw new SqlError(code, message);
}

/** Removes the time of day if the type is DATE. */
export const fitToType = (time: Time | null, { tp }: FieldType): Time | null =>
  time !== null && tp === DATE ? makeTime(time.ymd, 0, DATE, 0) : time;

export function currentTime({ nowMs, zone }: EvalContext, fsp: number): Time {
  return timeAt(Math.floor(nowMs / 1000), roundDuration((nowMs % 1000) * 1000, fsp), zone, fsp);
}

/** MySQL counts a TIME from the start of the current day. */
export function todayAt(context: EvalContext, duration: Duration, fsp: number): Time {
  const days = Math.floor(duration / DAY);
  const ymd = dateOfEpochDay(epochDay(currentTime(context, MAX_FSP).ymd) + days);
  return makeTime(ymd, duration - days * DAY, DATETIME, fsp);
}
