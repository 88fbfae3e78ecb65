/** The one syntax and meaning of a time in all commands and calls, and how one is printed. */
import { composeTimestamp, MAX_TIMESTAMP, Timestamp } from "../../engine/base/timestamp.ts";
import { PHYSICAL_COUNT, physicalOf } from "../../engine/base/timestamp.ts";

/** Below this, a number is a Unix time given by mistake. */
const MIN_TIMESTAMP = 10n ** 16n;
/** RFC 3339, also without seconds and with a space before the zone. */
const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)$/;

/** A time means the end of its millisecond, so that the time printed for a version finds it. */
export function timestampOf(text: string): Timestamp | undefined {
  const number = /^\d{1,20}$/.test(text) ? BigInt(text) : 0n;
  if (number >= MIN_TIMESTAMP && number <= MAX_TIMESTAMP) return Timestamp(number);
  const ms = millisecondsOf(text);
  if (ms === undefined || ms <= 0 || ms + 1 >= PHYSICAL_COUNT) return undefined;
  return Timestamp(composeTimestamp(ms + 1, 0) - 1n);
}

function millisecondsOf(text: string): number | undefined {
  const [, date, time, zone] = TIME.exec(text) ?? [];
  const ms = Date.parse(`${date}T${time}${zone}`);
  if (Number.isNaN(ms)) return undefined;
  // `Date.parse` takes the 31st of a shorter month for a day of the next.
  return new Date(date!).toISOString().startsWith(date!) ? ms : undefined;
}

export const timeOf = (timestamp: Timestamp): string =>
  new Date(physicalOf(timestamp)).toISOString();

export const describeTimestamp = (timestamp: Timestamp): string =>
  `${timeOf(timestamp)} (${timestamp})`;
