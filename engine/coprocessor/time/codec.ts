/**
 * TiDB's two 64-bit forms of a time, in bits from the most significant:
 *
 *   packed (rows, keys, datums)   date 23, hour 5, minute 6, second 6, microsecond 24
 *   chunk (chunks, JSON)          year 14, month 4, day 5, hour 5, minute 6, second 6, microsecond 20, tag 4
 *
 * The tag is 14 for a DATE; otherwise twice the precision, plus one for a TIMESTAMP. A TIMESTAMP is
 * in UTC when packed, and local in a chunk.
 */
import { dayOf, monthOf, packDate, yearOf } from "./calendar.ts";
import { hoursOf, microsOf, minutesOf, SECOND, secondsOf } from "./duration.ts";
import { convertZone, DATE, makeTime, TIMESTAMP } from "./time.ts";
import type { Time } from "./time.ts";
import { UTC } from "../evaluation/zone.ts";
import type { Zone } from "../evaluation/zone.ts";

const DATE_TAG = 14;

export const timeFromPacked = (packed: bigint, type: number, fsp: number, zone: Zone): Time =>
  timeFromPackedWords(Number(packed >> 32n), Number(packed & 0xffff_ffffn), type, fsp, zone);

export function timeFromPackedWords(
  high: number,
  low: number,
  type: number,
  fsp: number,
  zone: Zone,
): Time {
  const time = makeTime(high >>> 9, readClock(high, low) + (low & 0xff_ffff), type, fsp);
  return type === TIMESTAMP ? convertZone(time, UTC, zone) : time;
}

export function timeToPacked(time: Time, zone: Zone): bigint {
  const { ymd, micros } = time.type === TIMESTAMP ? convertZone(time, zone, UTC) : time;
  return (BigInt(ymd * 0x2_0000 + clockBits(micros)) << 24n) | BigInt(microsOf(micros));
}

/** Writes eight bytes, little-endian. */
export function writeChunkTime(time: Time, view: DataView, offset: number): void {
  const { ymd, micros, type } = time;
  const clock = clockBits(micros);
  const tag = type === DATE ? DATE_TAG : time.fsp * 2 + (type === TIMESTAMP ? 1 : 0);
  const date = (yearOf(ymd) << 9) | (monthOf(ymd) << 5) | dayOf(ymd);
  view.setInt32(offset, (clock << 24) | (microsOf(micros) << 4) | tag, true);
  view.setInt32(offset + 4, (date << 9) | (clock >>> 8), true);
}

/** Ignores the tag, which JSON does not store. */
export function readChunkTime(view: DataView, offset: number, type: number, fsp: number): Time {
  const low = view.getUint32(offset, true);
  const high = view.getUint32(offset + 4, true);
  const ymd = packDate(high >>> 18, (high >>> 14) & 15, (high >>> 9) & 31);
  return makeTime(ymd, readClock(high, low) + ((low >>> 4) & 0xf_ffff), type, fsp);
}

const clockBits = (micros: number): number =>
  (hoursOf(micros) << 12) | (minutesOf(micros) << 6) | secondsOf(micros);

function readClock(high: number, low: number): number {
  const bits = ((high & 0x1ff) << 8) | (low >>> 24);
  return ((bits >>> 12) * 3600 + ((bits >>> 6) & 63) * 60 + (bits & 63)) * SECOND;
}
