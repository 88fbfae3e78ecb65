/** Reads numbers and times from text, and refuses one that would not arrive as it is written. */
import { type OffsetAt, offsetSeconds, timeZoneOffsets } from "../../runtime/time-zones.ts";
import { isDate } from "./tagged-json.ts";

/** What the user has allowed or stated. */
export interface Reading {
  readonly timeZone?: string | undefined;
  readonly roundTimes?: boolean | undefined;
  readonly roundNumbers?: boolean | undefined;
}

/** A value that cannot be converted. The message is a predicate, such as "is not a number". */
export class BadValue extends Error {
  /** Names an option of `ctl import`. */
  readonly remedy: string | undefined;

  constructor(problem: string, remedy?: string) {
    super(problem);
    this.remedy = remedy;
  }
}

/** No exponent: a spreadsheet saves a long integer with one, and without its last digits. */
export const INTEGER: RegExp = /^([+-]?\d+)(?:\.0*)?$/;
/** The day, the time without its fraction, the fraction and the zone. */
export const TIME: RegExp = new RegExp(
  String.raw`^((?:\d{4}|[+-]\d{6})-\d\d-\d\d)[T ](\d\d:\d\d(?::[0-5]\d)?)` +
    String.raw`(?:[.,](\d+))? ?(Z|UTC|GMT|[+-][\d:]{2,8})?$`,
  "i",
);
export const TOO_LONG = "has more digits than a number holds";
/** Every decimal with so many significant digits has a double of its own. */
const DOUBLE_DIGITS = 15;
/** The limit of `toExponential`. */
const MAX_PRINTED_DIGITS = 101;

const SECONDS_PER_DAY = 86_400;
/** By their names, of which a command has one. */
const zones = new Map<string, OffsetAt>();

const significantDigits = (text: string): string =>
  /[1-9](?:\d*[1-9])?/.exec(text.split(/e/i)[0]!.replace(".", ""))?.[0] ?? "";

/** Whether the double of this decimal prints as it, in its shortest form or with as many digits. */
export function keepsDigits(text: string): boolean {
  const number = Number(text);
  if (!Number.isFinite(number)) return false;
  if (String(number) === text) return true;
  const integer = INTEGER.exec(text)?.[1];
  if (integer !== undefined)
    return String(number) === integer || BigInt(number) === BigInt(integer);
  const digits = significantDigits(text);
  return (
    digits === significantDigits(String(number)) ||
    (digits.length <= MAX_PRINTED_DIGITS &&
      digits === significantDigits(number.toExponential(digits.length - 1)))
  );
}

/** `text` is a decimal. An integer is never rounded, because it may be an id. */
export function exactNumber(text: string, { roundNumbers }: Reading): number {
  const number = Number(text);
  if (!Number.isFinite(number)) throw new BadValue("is too large for a number");
  if ((text.length <= DOUBLE_DIGITS && number !== 0) || keepsDigits(text)) return number;
  if (INTEGER.test(text)) throw new BadValue(`${TOO_LONG}: use a bigint or a string`);
  if (roundNumbers === true) return number;
  throw new BadValue(TOO_LONG, "use a string, or add --round-numbers");
}

/** pandas writes a column of integers with NULLs as floats, which rounds long ones. */
export function exactInteger(text: string): bigint {
  const digits = INTEGER.exec(text)?.[1];
  if (digits !== undefined && (digits === text || Number.isSafeInteger(Number(digits))))
    return BigInt(digits);
  throw new BadValue(
    /^[+-]?\d+(\.0*$|(\.\d+)?e)/i.test(text)
      ? "is not an integer, but a float that may have lost digits: save it as an integer"
      : `is not an integer${/\d/.test(text) ? ": save all its digits, without units and separators" : ""}`,
  );
}

/** ISO 8601, also with a space before the time or the zone. A day alone is midnight in UTC. */
export function exactTime(text: string, { timeZone, roundTimes }: Reading): Date {
  if (isDate(text)) return new Date(text);
  const [, day, time, fraction = "", zone] = TIME.exec(text) ?? [];
  const local = `${day}T${time}`;
  if (!isDate(`${local}Z`) || (fraction !== "" && time!.length < "00:00:00".length)) notATime();
  const isTooFine = /[1-9]/.test(fraction.slice(3)) && roundTimes !== true;
  if (zone === undefined && timeZone === undefined) {
    const more = isTooFine ? ", and --round-times for its fraction of a millisecond" : "";
    throw new BadValue(
      "has no time zone",
      `add --time-zone UTC or the name of another zone${more}`,
    );
  }
  if (isTooFine)
    throw new BadValue("is finer than the milliseconds that a Date holds", "add --round-times");
  const ms = Math.round(Number(fraction.padEnd(4, "0").slice(0, 4)) / 10);
  return new Date(
    (zone === undefined ? inZone(local, timeZone!) : Date.parse(`${local}Z`) - offsetMsOf(zone)) +
      ms,
  );
}

const offsetMsOf = (zone: string): number =>
  /^[+-]/.test(zone) ? 1000 * (offsetSeconds(zone) ?? notATime()) : 0;

/** The time has the offset of the day before or of the day after. */
function inZone(local: string, timeZone: string): number {
  const offsetAt = zones.getOrInsertComputed(timeZone, () => timeZoneOffsets(timeZone)!);
  const shown = Date.parse(`${local}Z`) / 1000;
  const around = [shown - SECONDS_PER_DAY, shown + SECONDS_PER_DAY];
  if (around.some((time) => Number.isNaN(new Date(1000 * time).getTime()))) notATime();
  const fitting = [...new Set(around.map(offsetAt))].filter((one) => offsetAt(shown - one) === one);
  if (fitting.length === 1) return 1000 * (shown - fitting[0]!);
  throw new BadValue(
    `occurs twice or never in ${timeZone}, whose clocks change then: write it with its offset`,
  );
}

function notATime(): never {
  throw new BadValue("is not a date such as 2027-01-31 or 2027-01-31T14:30:00.000Z");
}
