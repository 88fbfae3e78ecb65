/** The one syntax and meaning of a time in all commands. */
import { composeTimestamp, MAX_TIMESTAMP, Timestamp } from "../../engine/base/timestamp.ts";
import { PHYSICAL_COUNT } from "../../engine/base/timestamp.ts";
import { refuse } from "../../runtime/cli/numbers.ts";

/** Below this, a number is a Unix time given by mistake. */
const MIN_TIMESTAMP = 10n ** 16n;
/** RFC 3339, also without seconds and with a space before the zone. */
const TIME = /^(\d{4}-\d\d-\d\d)[T ]([\d:.]+) ?(Z|[+-]\d\d:?\d\d)$/;
const EXPECTED =
  "a time with its zone, such as 2026-03-01T12:30:00Z, or a timestamp of the cluster's oracle, such as 445644800199491586";

export const parseTimestamp = (text: string): Timestamp => timestampOf(text) ?? refuse(EXPECTED);

export const parseTimestampOrLatest = (text: string): Timestamp | "latest" =>
  text === "latest" ? text : (timestampOf(text) ?? refuse(`${EXPECTED}, or latest`));

/** A time means the end of its millisecond, so that the time printed for a version finds it. */
function timestampOf(text: string): Timestamp | undefined {
  const number = /^\d{1,20}$/.test(text) ? BigInt(text) : 0n;
  if (number >= MIN_TIMESTAMP && number <= MAX_TIMESTAMP) return Timestamp(number);
  const [, date = "", time, zone] = TIME.exec(text) ?? [];
  const ms = Date.parse(`${date}T${time}${zone}`);
  if (!(ms > 0 && ms + 1 < PHYSICAL_COUNT)) return undefined;
  // `Date.parse` takes the 31st of a shorter month for a day of the next.
  if (!new Date(date).toISOString().startsWith(date)) return undefined;
  return Timestamp(composeTimestamp(ms + 1, 0) - 1n);
}
