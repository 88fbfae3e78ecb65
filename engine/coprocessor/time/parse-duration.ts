/** TIME values from strings and numbers. A complete date and time gives its time of day. */
import type { EvalContext } from "../evaluation/context.ts";
import { trimWhiteSpace } from "../text/utf8.ts";
import { ErrorCode } from "../types/errors.ts";
import { INT64_MAX } from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import type { Bytes } from "../types/value.ts";
import { hasZeroComponent } from "./calendar.ts";
import {
  HOUR,
  MAX_DURATION,
  MAX_FSP,
  MINUTE,
  parseFraction,
  roundDuration,
  SECOND,
} from "./duration.ts";
import type { Duration } from "./duration.ts";
import { parseTime, timeFromInt } from "./parse-time.ts";
import { DATETIME } from "./time.ts";
import { isRejection, reject, truncatedValue } from "./validation.ts";

export interface ParsedDuration {
  readonly value: Duration | null;
  /** False if text was left over or the value was out of range. */
  readonly exact: boolean;
}

const UNREADABLE: ParsedDuration = { value: null, exact: false };
const MAX_NUMBER = 838_59_59;
/** Text this long may be a date and time, so a prefix of it does not count as a duration. */
const DATETIME_LENGTH = 12;

/** `[D ]h[:m[:s]]`, and a colon that no number follows. */
const DELIMITED = /^(?:(\d+)\s+)?(\d+)(?:\s*:\s*(\d+)(?:\s*:\s*(\d+))?)?(?=(\s*:)?)/;
const DATETIME_START = /^(?:\d{12}(?:\d\d)?(?!\d)|\d+\p{P}\d+\p{P}\d+[ T])/u;

/** Reports a result that is not exact as a truncation. */
export function parseDuration(context: EvalContext, text: Bytes, fsp: number): ParsedDuration {
  const trimmed = trimWhiteSpace(text);
  let result = readDuration(trimmed, fsp);
  if (!result.exact && DATETIME_START.test(trimmed)) {
    const time = parseTime(context, trimmed, DATETIME, MAX_FSP);
    result = isRejection(time)
      ? UNREADABLE
      : { value: roundDuration(time.micros, fsp), exact: true };
  }
  if (!result.exact) reject(context, truncatedValue("time", text));
  return result;
}

export function durationFromInt(context: EvalContext, value: Int): Duration | null {
  const size = Math.abs(Number(value));
  if (size <= MAX_NUMBER) {
    const duration = clockValue(compactClock(size));
    if (duration === undefined) return reject(context, truncatedValue("time", String(size)));
    return value < 0 ? -duration : duration;
  }
  if (value >= 1e10) {
    const time = timeFromInt(context, value);
    if (!isRejection(time) && !hasZeroComponent(time.ymd)) return time.micros;
  }
  const message = `Duration value is out of range in '${value}'`;
  return reject(context, { code: ErrorCode.DataOutOfRange, message });
}

function readDuration(text: Bytes, fsp: number): ParsedDuration {
  const unsigned = text.replace(/^-\s*/, "");
  const clock = readClock(unsigned);
  const whole = clock && clockValue(clock.fields);
  if (clock === undefined || whole === undefined) return UNREADABLE;
  const [tail, fraction = ""] = /^\s*(?:\.(\d*))?/.exec(unsigned.slice(clock.length))!;
  const complete = clock.length + tail.length === unsigned.length;
  if (!complete && unsigned.length >= DATETIME_LENGTH) return UNREADABLE;
  const size = whole + parseFraction(fraction, fsp);
  const kept = Math.min(size, MAX_DURATION);
  return { value: unsigned === text ? kept : 0 - kept, exact: complete && kept === size };
}

function readClock(text: Bytes): { fields: number[]; length: number } | undefined {
  const match = DELIMITED.exec(text);
  if (match === null) return undefined;
  const [all, days, hours = "", minutes, seconds, looseColon] = match;
  const first = days ?? hours;
  if (Number(first) > 1e19 || BigInt(first) > INT64_MAX) return undefined;
  if ((days ?? minutes) === undefined || (looseColon !== undefined && seconds === undefined)) {
    const fields = [first.slice(0, -4), first.slice(-4, -2), first.slice(-2)].map(Number);
    return { fields, length: first.length };
  }
  const totalHours = Number(days ?? 0) * 24 + Number(hours);
  return { fields: [totalHours, Number(minutes ?? 0), Number(seconds ?? 0)], length: all.length };
}

const compactClock = (hhmmss: number): number[] => [
  Math.floor(hhmmss / 10_000),
  Math.floor(hhmmss / 100) % 100,
  hhmmss % 100,
];

const clockValue = ([hours = 0, minutes = 0, seconds = 0]: number[]): Duration | undefined =>
  minutes < 60 && seconds < 60 ? hours * HOUR + minutes * MINUTE + seconds * SECOND : undefined;
