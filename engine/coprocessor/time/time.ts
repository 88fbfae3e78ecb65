/**
 * MySQL's DATE, DATETIME and TIMESTAMP. In memory all three are wall-clock readings in the zone of
 * the request; only a stored TIMESTAMP is in UTC. Month and day may be zero.
 */
import { dateOfEpochDay, dayOf, epochDay, monthOf, yearOf } from "./calendar.ts";
import { clampFsp, formatDuration, padded, SECOND } from "./duration.ts";
import { toLocalSeconds, toUnixSeconds } from "../evaluation/zone.ts";
import type { Zone } from "../evaluation/zone.ts";

/** MySQL's type codes. */
export const TIMESTAMP = 7;
export const DATE = 10;
export const DATETIME = 12;
export type TimeType = typeof TIMESTAMP | typeof DATE | typeof DATETIME;

export interface Time {
  /** See `packDate`. */
  readonly ymd: number;
  /** The microseconds since midnight. */
  readonly micros: number;
  readonly type: TimeType;
  /** Fractional digits shown. */
  readonly fsp: number;
}

const SECONDS_PER_DAY = 86_400;

/** `type` and `fsp` may come straight from a field type. */
export function makeTime(ymd: number, micros: number, type: number, fsp: number): Time {
  if (type === DATE) return { ymd, micros, type, fsp: 0 };
  return { ymd, micros, type: type === TIMESTAMP ? type : DATETIME, fsp: clampFsp(fsp) };
}

export const isZeroTime = (time: Time): boolean => time.ymd === 0 && time.micros === 0;

export const compareTime = (a: Time, b: Time): number =>
  Math.sign(a.ymd - b.ymd || a.micros - b.micros);

/** A key for grouping. Times that compare as equal get the same key. */
export const timeKey = (time: Time): string => `${time.ymd}:${time.micros}`;

export function formatTime(time: Time): string {
  const date = formatDate(time.ymd, "-");
  return time.type === DATE ? date : `${date} ${formatDuration(time.micros, time.fsp)}`;
}

/** The value in numeric context: `YYYYMMDD[hhmmss[.fraction]]`. */
export function timeDigits(time: Time): string {
  if (isZeroTime(time)) return "0";
  const date = formatDate(time.ymd, "");
  return time.type === DATE ? date : date + formatDuration(time.micros, time.fsp, "");
}

export const localSeconds = (time: Time): number =>
  epochDay(time.ymd) * SECONDS_PER_DAY + Math.floor(time.micros / SECOND);

/** The wall clock of `zone`, `micros` after `unixSeconds`. */
export function timeAt(unixSeconds: number, micros: number, zone: Zone, fsp: number): Time {
  const carry = Math.floor(micros / SECOND);
  const seconds = toLocalSeconds(unixSeconds + carry, zone);
  const days = Math.floor(seconds / SECONDS_PER_DAY);
  const ofDay = (seconds - days * SECONDS_PER_DAY - carry) * SECOND + micros;
  return makeTime(dateOfEpochDay(days), ofDay, DATETIME, fsp);
}

export function convertZone(time: Time, from: Zone, to: Zone): Time {
  if (from === to || isZeroTime(time)) return time;
  const moved = timeAt(toUnixSeconds(localSeconds(time), from), time.micros % SECOND, to, 0);
  return makeTime(moved.ymd, moved.micros, time.type, time.fsp);
}

const formatDate = (ymd: number, separator: string): string =>
  padded(yearOf(ymd), 4) + separator + padded(monthOf(ymd), 2) + separator + padded(dayOf(ymd), 2);
