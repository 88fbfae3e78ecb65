/** The state of space reclamation (docs/design/storage.md#disk-space). None of it is durable. */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import type { Version } from "../../storage/lsm/types.ts";
import type { Sample } from "../../storage/table/sampling.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import type { TableWalk } from "./table-walk.ts";

/** Times are monotonic milliseconds. */
export interface SpaceState {
  /** Undefined once the store no longer catches up (`catch-up.ts`). */
  readonly startedAt: number | undefined;
  readonly checkedAt: number;
  /** When a check last flushed the memtable or found nothing to flush. */
  readonly flushedAt: number;
  readonly pass: SamplingPass | undefined;
  /** The tables that are left for the passes of later checks. */
  readonly unsampled: TableWalk | undefined;
  /** The version at the start of the last walk. */
  readonly sampled: Version | undefined;
  /** By `idKey` of the table's number: of the tables that this walk has reached. */
  readonly samples: tree.Tree<readonly Sample[]>;
  /** The same of the walk before. Those of tables that have left the tree end here. */
  readonly earlierSamples: tree.Tree<readonly Sample[]>;
  readonly ttl: TtlScan;
}

/** The tables of one check. */
export interface SamplingPass {
  readonly tables: readonly TableMeta[];
  readonly at: number;
  /** Counts the samples of the table at `at`. */
  readonly tally: Tally;
}

/** Counts of samples, and the number of entries that the obsolete ones stand for. */
export interface Tally {
  readonly checked: number;
  readonly obsolete: number;
  readonly expired: number;
  readonly obsoleteEntries: number;
}

export interface TtlScan {
  /** Tables to scan for expired values, and where the first one continues. */
  readonly tables: readonly TableMeta[];
  readonly from: Key;
  /** The tables that the full scan has not queued yet. */
  readonly rest: TableWalk | undefined;
  /** When the last full scan began. */
  readonly fullScanAt: number;
}

export const initialSpaceState = (nowMs: number): SpaceState => ({
  startedAt: nowMs,
  checkedAt: nowMs,
  flushedAt: nowMs,
  pass: undefined,
  unsampled: undefined,
  sampled: undefined,
  samples: tree.empty(),
  earlierSamples: tree.empty(),
  ttl: { tables: [], from: EMPTY_KEY, rest: undefined, fullScanAt: nowMs },
});
