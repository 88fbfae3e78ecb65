/** The specifiers of `DATE_FORMAT`, with English names. */
import type { Bytes } from "../types/value.ts";
import { dayOf, dayOfYear, monthOf, weekdayOf, weekOf, yearOf } from "./calendar.ts";
import { formatDuration, hoursOf, microsOf, minutesOf, padded, secondsOf } from "./duration.ts";
import type { Time } from "./time.ts";

const MONTHS =
  "January February March April May June July August September October November December".split(
    " ",
  );
const WEEKDAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");

/** No specifier gives more bytes than this for each of its own. */
export const MAX_EXPANSION = 6;

const SPECIFIERS: Readonly<Record<string, (time: Time) => string | number>> = {
  Y: ({ ymd }) => padded(yearOf(ymd), 4),
  y: ({ ymd }) => padded(yearOf(ymd), 4).slice(2),
  M: ({ ymd }) => monthName(ymd) ?? "",
  b: ({ ymd }) => monthName(ymd)?.slice(0, 3) ?? "",
  m: ({ ymd }) => padded(monthOf(ymd), 2),
  c: ({ ymd }) => monthOf(ymd),
  D: ({ ymd }) => ordinal(dayOf(ymd)),
  d: ({ ymd }) => padded(dayOf(ymd), 2),
  e: ({ ymd }) => dayOf(ymd),
  j: ({ ymd }) => padded(dayOfYear(ymd), 3),
  W: ({ ymd }) => WEEKDAYS[weekdayOf(ymd)]!,
  a: ({ ymd }) => WEEKDAYS[weekdayOf(ymd)]!.slice(0, 3),
  w: ({ ymd }) => weekdayOf(ymd),
  U: ({ ymd }) => padded(weekOf(ymd, 0).week, 2),
  u: ({ ymd }) => padded(weekOf(ymd, 1).week, 2),
  V: ({ ymd }) => padded(weekOf(ymd, 2).week, 2),
  v: ({ ymd }) => padded(weekOf(ymd, 3).week, 2),
  // MySQL prints the year -1 as an unsigned number.
  X: ({ ymd }) => padded(weekOf(ymd, 2).year >>> 0, 4),
  x: ({ ymd }) => padded(weekOf(ymd, 3).year >>> 0, 4),
  H: ({ micros }) => padded(hoursOf(micros), 2),
  k: ({ micros }) => hoursOf(micros),
  h: ({ micros }) => padded(hour12(micros), 2),
  I: ({ micros }) => padded(hour12(micros), 2),
  l: ({ micros }) => hour12(micros),
  p: ({ micros }) => (hoursOf(micros) < 12 ? "AM" : "PM"),
  i: ({ micros }) => padded(minutesOf(micros), 2),
  S: ({ micros }) => padded(secondsOf(micros), 2),
  s: ({ micros }) => padded(secondsOf(micros), 2),
  f: ({ micros }) => padded(microsOf(micros), 6),
  T: ({ micros }) => formatDuration(micros, 0),
  r: (time) => formatWith(time, "%h:%i:%s %p"),
};

/** An unknown specifier stands for its own letter. */
export const formatWith = (time: Time, format: Bytes): Bytes =>
  format.replace(/%(.?)/gs, (_, letter: string) => String(SPECIFIERS[letter]?.(time) ?? letter));

export const monthName = (ymd: number): string | undefined => MONTHS[monthOf(ymd) - 1];

const hour12 = (micros: number): number => hoursOf(micros) % 12 || 12;

function ordinal(day: number): string {
  const suffix = day > 10 && day < 20 ? undefined : ["st", "nd", "rd"][(day % 10) - 1];
  return `${day}${suffix ?? "th"}`;
}
