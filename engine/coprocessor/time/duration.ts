/**
 * MySQL's TIME: a signed number of microseconds. The number of fractional digits (`fsp`) belongs
 * to the field type. Rows, datums and chunks hold nanoseconds.
 */

export type Duration = number;

export const SECOND = 1_000_000;
export const MINUTE = 60_000_000;
export const HOUR = 3_600_000_000;
export const DAY = 86_400_000_000;
/** 838:59:59 */
export const MAX_DURATION: Duration = 839 * HOUR - SECOND;
export const MAX_FSP = 6;

const MICROS_PER_LAST_DIGIT = [1_000_000, 100_000, 10_000, 1000, 100, 10, 1];

export const durationFromNanos = (nanos: bigint | number): Duration =>
  Math.trunc(Number(nanos) / 1000);
export const durationToNanos = (duration: Duration): bigint => BigInt(duration) * 1000n;

export const hoursOf = (duration: Duration): number => Math.floor(Math.abs(duration) / HOUR);
export const minutesOf = (duration: Duration): number =>
  Math.floor(Math.abs(duration) / MINUTE) % 60;
export const secondsOf = (duration: Duration): number =>
  Math.floor(Math.abs(duration) / SECOND) % 60;
export const microsOf = (duration: Duration): number => Math.abs(duration) % SECOND;

/** A field type leaves its precision open with -1, which means none. */
export const clampFsp = (fsp: number): number => Math.min(Math.max(fsp, 0), MAX_FSP);

/** Halves round towards positive infinity, as in TiDB. */
export function roundDuration(duration: Duration, fsp: number): Duration {
  const step = MICROS_PER_LAST_DIGIT[clampFsp(fsp)]!;
  return Math.floor((duration + (step >> 1)) / step) * step;
}

/** The digits after a decimal point, rounded to `fsp`. The result may be a whole second. */
export function parseFraction(digits: string, fsp: number): Duration {
  const kept = clampFsp(fsp);
  const units = Number(digits.slice(0, kept).padEnd(kept, "0"));
  return (digits.charAt(kept) >= "5" ? units + 1 : units) * MICROS_PER_LAST_DIGIT[kept]!;
}

/** With an empty separator, this is the value in numeric context. */
export function formatDuration(duration: Duration, fsp: number, separator = ":"): string {
  const hours = (duration < 0 ? "-" : "") + padded(hoursOf(duration), 2);
  const rest = padded(minutesOf(duration), 2) + separator + padded(secondsOf(duration), 2);
  const fraction = fsp > 0 ? `.${padded(microsOf(duration), 6).slice(0, fsp)}` : "";
  return hours + separator + rest + fraction;
}

export const padded = (value: number, width: number): string => String(value).padStart(width, "0");
