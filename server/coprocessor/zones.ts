/**
 * Named time zones for the coprocessor, from the database that Node ships with `Intl`. A
 * look-up there is slow, so offsets are cached by day. No zone changes its offset twice in one day.
 */
import { findTransition } from "../../engine/coprocessor/evaluation/zone.ts";
import type { Zone } from "../../engine/coprocessor/evaluation/zone.ts";
import { timeZoneOffsets } from "../../runtime/time-zones.ts";

interface Transition {
  readonly at: number;
  readonly before: number;
  readonly after: number;
}

const SECONDS_PER_DAY = 86_400;
const MAX_CACHED_ZONES = 32;
/** More than the range of TIMESTAMP. */
const MAX_CACHED_DAYS = 32_768;

const zones = new Map<string, Zone>();

/** The runtime's `ZoneSource`. */
export function platformZones(name: string): Zone | undefined {
  const known = zones.get(name);
  if (known !== undefined) return known;
  const offsetAt = timeZoneOffsets(name.replace(/^posix\//, ""));
  if (offsetAt === undefined) return undefined;
  if (zones.size >= MAX_CACHED_ZONES) zones.clear();
  const zone = cachedByDay({ offsetAt });
  zones.set(name, zone);
  return zone;
}

function cachedByDay(zone: Zone): Zone {
  const days = new Map<number, number | Transition>();
  return {
    offsetAt(unixSeconds) {
      const day = Math.floor(unixSeconds / SECONDS_PER_DAY);
      let entry = days.get(day);
      if (entry === undefined) {
        const [start, end] = [day * SECONDS_PER_DAY, (day + 1) * SECONDS_PER_DAY];
        const [before, after] = [zone.offsetAt(start), zone.offsetAt(end)];
        entry = before === after ? before : { at: findTransition(zone, start, end), before, after };
        if (days.size >= MAX_CACHED_DAYS) days.clear();
        days.set(day, entry);
      }
      if (typeof entry === "number") return entry;
      return unixSeconds < entry.at ? entry.before : entry.after;
    },
  };
}
