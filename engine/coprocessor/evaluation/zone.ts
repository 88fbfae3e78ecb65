/**
 * Time zones. The engine has no zone database: the driver supplies named zones through
 * `ZoneSource`. "Local seconds" count a wall clock's reading from 1970-01-01 00:00:00.
 */

export interface Zone {
  /** Seconds east of UTC at this instant. */
  offsetAt(unixSeconds: number): number;
}

/** Finds a zone by its IANA name. */
export type ZoneSource = (name: string) => Zone | undefined;

export const UTC: Zone = { offsetAt: () => 0 };

export const fixedZone = (offsetSeconds: number): Zone =>
  offsetSeconds === 0 ? UTC : { offsetAt: () => offsetSeconds };

/** A name takes precedence over the offset. Undefined if the name is unknown. */
export function requestZone(
  name: string,
  offsetSeconds: number,
  source: ZoneSource,
): Zone | undefined {
  // TiDB sends "System" when it cannot tell the name of its machine's zone.
  if (name === "" || name === "System") return fixedZone(offsetSeconds);
  return name === "UTC" ? UTC : source(name);
}

/** If two instants have the same local time, this picks the one that TiDB picks. */
export const toUnixSeconds = (localSeconds: number, zone: Zone): number =>
  localSeconds - zone.offsetAt(localSeconds - zone.offsetAt(localSeconds));

export const toLocalSeconds = (unixSeconds: number, zone: Zone): number =>
  unixSeconds + zone.offsetAt(unixSeconds);

/** If the clocks skipped this local time, the instant at which they did. */
export function skippedAt(localSeconds: number, zone: Zone): number | undefined {
  const one = toUnixSeconds(localSeconds, zone);
  const other = localSeconds - zone.offsetAt(one);
  if (one === other) return undefined;
  return findTransition(zone, Math.min(one, other), Math.max(one, other));
}

/** The first instant after `from` with another offset. The offset at `to` must differ. */
export function findTransition(zone: Zone, from: number, to: number): number {
  const before = zone.offsetAt(from);
  let [low, high] = [from, to];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (zone.offsetAt(middle) === before) low = middle;
    else high = middle;
  }
  return high;
}
