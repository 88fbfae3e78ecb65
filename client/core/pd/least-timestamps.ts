/**
 * Finds, for each of many overlapping intervals, the least timestamp that was both requested and
 * received in it. An older open interval includes all requests of a newer one, so its minimum is
 * never greater. A reply therefore stops at the first interval whose minimum it does not lower.
 */
import { MAX_TIMESTAMP, type Timestamp } from "../../../engine/base/timestamp.ts";

/** Mutable. A closed interval keeps `older`, for the requests that are still in flight. */
export interface Interval {
  least: Timestamp;
  older: Interval | undefined;
  newer: Interval | undefined;
}

export class LeastTimestamps {
  /** A request reads this when it starts, and passes it to `record`. */
  newest: Interval | undefined;

  open(): Interval {
    const older = this.newest;
    this.newest = { least: MAX_TIMESTAMP, older, newer: undefined };
    if (older !== undefined) older.newer = this.newest;
    return this.newest;
  }

  record(newestAtRequest: Interval | undefined, issued: Timestamp): void {
    for (let one = newestAtRequest; one !== undefined && issued < one.least; one = one.older)
      one.least = issued;
  }

  /** Returns the minimum, or `MAX_TIMESTAMP` if there was no reply. Call it once per interval. */
  close({ least, older, newer }: Interval): Timestamp {
    if (older !== undefined) older.newer = newer;
    if (newer === undefined) this.newest = older;
    else newer.older = older;
    return least;
  }
}
