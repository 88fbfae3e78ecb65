/** The state of MVCC garbage collection on a store (docs/design/transactions.md). */
import type { Key } from "../../base/bytes.ts";
import type { LogIndex, RegionId } from "../../base/ids.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import type { WithinKey } from "../../mvcc/sweep.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import * as tree from "../../base/tree.ts";
import { type KeyspaceSafePoints, NO_KEYSPACE_SAFE_POINTS } from "../../base/keyspace.ts";

export interface GcState {
  /** The GC safe point. Never above the store's transaction safe point. */
  readonly safePoint: Timestamp;
  readonly keyspaces: KeyspaceSafePoints;
  /** Monotonic time of the last request for the safe points. */
  readonly polledAt: number;
  /** Points that are not enforced yet, and when PD reported them (`grace.ts`). */
  readonly announced: { readonly points: SafePoints; readonly at: number } | undefined;
  readonly round: GcRound | undefined;
  /** Probes run before the round while the store catches up after a start. */
  readonly probes: Probes | undefined;
  /** The last complete scan of each region, by `idKey`. */
  readonly scanned: tree.Tree<RegionScan>;
  /** Versions and values deleted since the store started. */
  readonly removed: number;
}

/** What PD reports: the unified points, and those of each keyspace. */
export interface SafePoints {
  readonly transaction: Timestamp;
  readonly gc: Timestamp;
  readonly keyspaceTransactions: KeyspaceSafePoints;
  readonly keyspaceGc: KeyspaceSafePoints;
}

/** Sweeps from random keys (`probes.ts`). */
export interface Probes {
  /** How many more batches may find little garbage. */
  readonly left: number;
  /** How many keys have been drawn. */
  readonly drawn: number;
  /** Where the next batch begins; undefined if a key must be drawn. */
  readonly from: Key | undefined;
  readonly hasFoundGarbage: boolean;
}

/** A scan of all regions of the store, in ascending order of id. */
export interface GcRound {
  /** Fixed for the round. */
  readonly safePoint: Timestamp;
  readonly keyspaces: KeyspaceSafePoints;
  /** Regions up to this id are done. */
  readonly done: number;
  /** The region that is partly scanned, and the key at which its scan continues. */
  readonly current: PartialScan | undefined;
  /** Holds the garbage estimate for the next region, until its scan has begun. */
  readonly estimate?: Estimate | undefined;
}

/** Counts of the samples of a region (`estimate.ts`). The others are obsolete entries. */
export interface Estimate {
  readonly region: RegionId;
  /** The applied index at the first sample. */
  readonly applied: LogIndex;
  readonly drawn: number;
  readonly live: number;
  readonly garbage: number;
  /** Undefined until the region's borders have been found in its tables. */
  readonly slices: readonly Slice[] | undefined;
  /** How many samples were drawn from small tables, after those of the region. */
  readonly searched: number;
  /** The numbers of the tables in which any sample was a deleted key or a hot row. */
  readonly urgentTables: readonly number[];
  /** Undefined while the estimate goes on. */
  readonly verdict: "sweep" | "wait" | undefined;
}

/** The slice of a table that lies in a region, in shares of the table's data. */
export interface Slice {
  readonly table: TableMeta;
  readonly from: number;
  readonly share: number;
}

export interface PartialScan extends RegionScan {
  readonly region: RegionId;
  readonly from: Key;
  readonly within: WithinKey | undefined;
  readonly urgentTables: Estimate["urgentTables"];
}

export interface RegionScan {
  /** The applied index when the scan began: it may have missed later writes. */
  readonly applied: LogIndex;
  /** The scan saw versions above the safe point, which may become garbage without a write. */
  readonly hasNewer: boolean;
  /** The tables had so little garbage that the scan left it there. */
  readonly mayWait: boolean;
  /** The earliest expiry among the values that the scan kept; 0 if none expires. */
  readonly expiresAtMs: number;
}

/**
 * A copy with the same hidden class as all others
 * (`docs/design/architecture.md#object-shapes`).
 */
export const shaped = (gc: GcState): GcState => ({
  safePoint: gc.safePoint,
  keyspaces: gc.keyspaces,
  polledAt: gc.polledAt,
  announced: gc.announced,
  round: gc.round,
  probes: gc.probes,
  scanned: gc.scanned,
  removed: gc.removed,
});

export const initialGcState = (): GcState => ({
  safePoint: ZERO_TIMESTAMP,
  keyspaces: NO_KEYSPACE_SAFE_POINTS,
  polledAt: Number.NEGATIVE_INFINITY,
  announced: undefined,
  round: undefined,
  probes: undefined,
  scanned: tree.empty(),
  removed: 0,
});
