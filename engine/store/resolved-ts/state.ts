/** The state of resolved timestamps. Times are monotonic. */
import type { Key } from "../../base/bytes.ts";
import type { LogIndex, RegionId, StoreId } from "../../base/ids.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as idMap from "../../base/id-map.ts";
import type { ResolvedTs } from "../../concurrency/resolved-ts.ts";
import type { UnchangedRegion } from "../../region/shared-ts-messages.ts";

export interface Resolver {
  /** The queue of lock scans. */
  readonly scans: readonly LockScan[];
  /** The timestamp of the last round. */
  readonly ts: Timestamp;
  /** Monotonic time at which the last timestamp was asked for. */
  readonly askedAt: number;
  /** Monotonic time at which changes are reported to PD; infinity if there are none. */
  readonly reportAt: number;
  /** The minimum and the time of the last report. */
  readonly reported: { readonly ts: Timestamp; readonly at: number } | undefined;
  /** The resolved timestamps, by region. */
  readonly resolved: idMap.IdMap<readonly ResolvedTs[]>;
  /** By the store that leads the regions, which may be this one. */
  readonly shared: ReadonlyMap<StoreId, SharedTs>;
  /** By the same stores: the replicas here whose safe ts is that store's (`minimum.ts`). */
  readonly sharers: ReadonlyMap<StoreId, idMap.IdMap<RegionId>>;
  /** The series of updates that this store sends, and the stores that have been sent one. */
  readonly series: number;
  readonly receivers: ReadonlyMap<StoreId, Receiver>;
}

/** The result of a store's updates up to `number` (`shared.ts`). */
export interface SharedTs {
  readonly start: number;
  readonly series: number;
  readonly number: number;
  readonly ts: Timestamp;
  readonly regions: idMap.IdMap<UnchangedRegion>;
  readonly receivedAt: number;
}

export interface Receiver {
  /** The sequence number of the last update. */
  readonly number: number;
  /** The epoch in which its followers support the leaders of the series; 0 for this store. */
  readonly supportEpoch: number | undefined;
}

export interface LockScan {
  readonly region: RegionId;
  readonly version: number;
  /** The commit index when leadership was confirmed. The scan starts once it is applied. */
  readonly index: LogIndex;
  /** The minimum over the locks scanned so far. */
  readonly bound: Timestamp;
  readonly from: Key;
}

export const newResolver = (): Resolver => ({
  scans: [],
  ts: ZERO_TIMESTAMP,
  askedAt: Number.NEGATIVE_INFINITY,
  reportAt: Number.POSITIVE_INFINITY,
  reported: undefined,
  resolved: idMap.empty(),
  shared: new Map(),
  sharers: new Map(),
  series: 1,
  receivers: new Map(),
});
