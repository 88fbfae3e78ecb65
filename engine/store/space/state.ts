/** The state of space reclamation (docs/design/017-space.md). None of it is durable. */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import type { Version } from "../../storage/lsm/types.ts";
import type { Sample } from "../../storage/table/sampling.ts";
import type { TableMeta } from "../../storage/table/types.ts";

/** Times are monotonic milliseconds. */
export interface SpaceState {
  /** Undefined once the store no longer catches up (`catch-up.ts`). */
  readonly startedAt: number | undefined;
  readonly checkedAt: number;
  /** When a check last flushed the memtable or found nothing to flush. */
  readonly flushedAt: number;
  readonly pass: SamplingPass | undefined;
  /** The version at the start of the last pass. */
  readonly sampled: Version | undefined;
  /** By `idKey` of the table's number. */
  readonly samples: tree.Tree<readonly Sample[]>;
  readonly ttl: TtlScan;
}

/** One pass over all tables. */
export interface SamplingPass {
  readonly tables: readonly TableMeta[];
  readonly at: number;
  /** Of the table at `at`. */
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
  /** When all tables were last queued. */
  readonly fullScanAt: number;
}

export const initialSpaceState = (nowMs: number): SpaceState => ({
  startedAt: nowMs,
  checkedAt: nowMs,
  flushedAt: nowMs,
  pass: undefined,
  sampled: undefined,
  samples: tree.empty(),
  ttl: { tables: [], from: EMPTY_KEY, fullScanAt: nowMs },
});
