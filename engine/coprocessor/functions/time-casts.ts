/** Casts between times or durations and numbers, strings and each other. */
import { hasSqlMode, SqlMode } from "../evaluation/context.ts";
import { fitBytes, fitDecimal } from "../evaluation/conversion.ts";
import type { Call, Signatures } from "../expression/expression.ts";
import { argumentType, unary } from "../expression/signature.ts";
import { packDate, yearOf } from "../time/calendar.ts";
import { convertTime, fitToType, roundTime, todayAt } from "../time/conversion.ts";
import { formatDuration, MAX_FSP, roundDuration } from "../time/duration.ts";
import type { Duration } from "../time/duration.ts";
import { durationFromInt, parseDuration } from "../time/parse-duration.ts";
import { parseTime, timeFromInt, timeFromNumeral } from "../time/parse-time.ts";
import { DATE, DATETIME, formatTime, isZeroTime, makeTime, timeDigits } from "../time/time.ts";
import type { Time } from "../time/time.ts";
import { incorrectTime, orNull, reject } from "../time/validation.ts";
import { formatDecimal, parseDecimal } from "../types/decimal-text.ts";
import { MysqlType } from "../types/field-type.ts";
import { asSigned } from "../types/integer.ts";
import { formatReal } from "../types/real-text.ts";

export const TIME_CASTS: Signatures = {
  CastIntAsTime: unary("int", "time", (value, call) => {
    const { context, type } = call;
    if (argumentType(call, 0).tp === MysqlType.Year) {
      // A cast to YEAR returns any integer, and a time has 14 bits for the year.
      const year = Number(BigInt.asUintN(14, BigInt(value)));
      return makeTime(packDate(year, 0, 0), 0, value === 0 ? DATE : DATETIME, 0);
    }
    const time = orNull(context, timeFromInt(context, asSigned(value)));
    return time && fitToType(convertTime(context, time, type), type);
  }),
  CastRealAsTime: unary("real", "time", (value, call) =>
    Object.is(value, 0) ? makeTime(0, 0, DATETIME, 0) : numeralAsTime(formatReal(value), call),
  ),
  CastDecimalAsTime: unary("decimal", "time", (value, call) =>
    numeralAsTime(formatDecimal(value), call),
  ),
  CastStringAsTime: unary("bytes", "time", (text, { context, type }) => {
    const time = orNull(context, parseTime(context, text, type.tp, type.decimal));
    const forbidden = time !== null && isZeroTime(time) && hasSqlMode(context, SqlMode.NoZeroDate);
    return forbidden ? reject(context, incorrectTime(time)) : fitToType(time, type);
  }),
  CastTimeAsTime: unary("time", "time", (time, { context, type }) =>
    fitToType(convertTime(context, time, type), type),
  ),
  CastDurationAsTime: unary("duration", "time", (duration, { context, type }) =>
    convertTime(context, todayAt(context, duration, MAX_FSP), type),
  ),

  CastIntAsDuration: unary("int", "duration", (value, { context }) =>
    durationFromInt(context, asSigned(value)),
  ),
  CastRealAsDuration: unary("real", "duration", (value, call) =>
    numeralAsDuration(formatReal(value), call),
  ),
  CastDecimalAsDuration: unary("decimal", "duration", (value, call) =>
    numeralAsDuration(formatDecimal(value), call),
  ),
  CastStringAsDuration: unary(
    "bytes",
    "duration",
    (text, { context, type }) => parseDuration(context, text, type.decimal).value,
  ),
  CastTimeAsDuration: unary("time", "duration", (time, { type }) =>
    time.fsp === type.decimal ? time.micros : roundDuration(time.micros, type.decimal),
  ),
  CastDurationAsDuration: unary("duration", "duration", (duration, { type }) =>
    roundDuration(duration, type.decimal),
  ),

  CastTimeAsInt: unary("time", "int", (time, { context }) =>
    Number(timeDigits(roundTime(context, time, 0))),
  ),
  CastTimeAsReal: unary("time", "real", (time) => Number(timeDigits(time))),
  CastTimeAsDecimal: unary("time", "decimal", (time, { context, type }) =>
    fitDecimal(context, parseDecimal(timeDigits(time)).value, type),
  ),
  CastTimeAsString: unary("time", "bytes", (time, { context, type }) =>
    fitBytes(context, formatTime(time), type),
  ),

  CastDurationAsInt: unary("duration", "int", (duration, { context, type }) =>
    type.tp === MysqlType.Year
      ? yearOf(todayAt(context, duration, 0).ymd)
      : Number(formatDuration(roundDuration(duration, 0), 0, "")),
  ),
  CastDurationAsReal: unary(
    "duration",
    "real",
    (duration, call) => Number(durationText(duration, call, "")) + 0,
  ),
  CastDurationAsDecimal: unary("duration", "decimal", (duration, call) =>
    fitDecimal(call.context, parseDecimal(durationText(duration, call, "")).value, call.type),
  ),
  CastDurationAsString: unary("duration", "bytes", (duration, call) =>
    fitBytes(call.context, durationText(duration, call, ":"), call.type),
  ),
};

function numeralAsTime(numeral: string, { context, type }: Call): Time | null {
  return fitToType(orNull(context, timeFromNumeral(context, numeral, type.tp, type.decimal)), type);
}

function numeralAsDuration(numeral: string, { context, type }: Call): Duration | null {
  const { value, exact } = parseDuration(context, numeral, type.decimal);
  return exact ? value : null;
}

const durationText = (duration: Duration, call: Call, separator: string): string =>
  formatDuration(duration, argumentType(call, 0).decimal, separator);
