/** Reads numbers and times from text, and refuses one that would not arrive as it is written. */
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

/** By their text, of which there are a bounded number. */
const offsetsMs = new Map<string, number>();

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

/** A file has few offsets, and `Temporal` takes several times as long as `Date`. */
function offsetMsOf(zone: string): number {
  if (!offsetsMs.has(zone)) {
    try {
      const epoch = Temporal.Instant.from(`1970-01-01T00:00${/^[+-]/.test(zone) ? zone : "Z"}`);
      offsetsMs.set(zone, -epoch.epochMilliseconds);
    } catch {
      notATime();
    }
  }
  return offsetsMs.get(zone)!;
}

function inZone(local: string, timeZone: string): number {
  try {
    const options = { disambiguation: "reject" } as const;
    return Temporal.ZonedDateTime.from(`${local}[${timeZone}]`, options).epochMilliseconds;
  } catch {
    throw new BadValue(
      `occurs twice or never in ${timeZone}, whose clocks change then: write it with its offset`,
    );
  }
}

function notATime(): never {
  throw new BadValue("is not a date such as 2027-01-31 or 2027-01-31T14:30:00.000Z");
}
