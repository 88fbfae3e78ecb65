/**
 * The messages of the resolved ts that a store's unchanged regions share.
 *
 *   shared_ts      [8, start, series, number, timestamp, [removed region, …], [added, …]]
 *     added        [region, version, index]
 *   shared_ts_gap  [9, series]
 */
import type { LogIndex, RegionId } from "../base/ids.ts";
import type { Timestamp } from "../base/timestamp.ts";
import { expectCount, expectList, expectTimestamp, expectTuple } from "../base/wire.ts";

export const SHARED_TS = 8;
export const SHARED_TS_GAP = 9;

/** A region without locks, whose log ends at `index`. */
export interface UnchangedRegion {
  readonly region: RegionId;
  readonly version: number;
  readonly index: LogIndex;
}

/** Changes the sender's set of unchanged regions. `ts` is resolved for the resulting set. */
export interface SharedTsUpdate {
  readonly type: "shared_ts";
  /** The random number of the sender's start. */
  readonly start: number;
  /** Each series begins with an empty set. It numbers its updates to each store from 1. */
  readonly series: number;
  readonly number: number;
  readonly ts: Timestamp;
  readonly removed: readonly RegionId[];
  readonly added: readonly UnchangedRegion[];
}

/** The sender has missed an update of this series, and needs a new one. */
export interface SharedTsGap {
  readonly type: "shared_ts_gap";
  readonly series: number;
}

export type SharedTsMessage = SharedTsUpdate | SharedTsGap;

export function sharedTsToTuple(m: SharedTsMessage): readonly unknown[] {
  if (m.type === "shared_ts_gap") return [SHARED_TS_GAP, m.series];
  const added = m.added.map(({ region, version, index }) => [region, version, index]);
  return [SHARED_TS, m.start, m.series, m.number, m.ts, m.removed, added];
}

export function sharedTsFromTuple(t: readonly unknown[]): SharedTsMessage {
  if (t[0] === SHARED_TS_GAP) return { type: "shared_ts_gap", series: expectCount(t[1], "series") };
  return {
    type: "shared_ts",
    start: expectCount(t[1], "start"),
    series: expectCount(t[2], "series"),
    number: expectCount(t[3], "number"),
    ts: expectTimestamp(t[4], "timestamp"),
    removed: expectList(t[5], (id, what) => expectCount(id, what) as RegionId, "removed"),
    added: expectList(t[6], unchangedRegion, "added"),
  };
}

function unchangedRegion(value: unknown, what: string): UnchangedRegion {
  const [region, version, index] = expectTuple(value, 3, what);
  return {
    region: expectCount(region, "region") as RegionId,
    version: expectCount(version, "version"),
    index: expectCount(index, "index") as LogIndex,
  };
}
