/**
 * Compaction filters. A filtered value becomes a tombstone, so that an older value of its key in a
 * lower level does not reappear.
 */
import { unreachable } from "../../../base/assert.ts";
import type { EntryBytes } from "../../table/entry-bytes.ts";
import type { CompactionFilter } from "../types.ts";
import type { TableMeta } from "../../table/types.ts";
import { highestSafePoint, type KeyspaceSafePoints } from "../../../base/keyspace.ts";

/** Filters the entries of one job, which arrive in ascending key order. */
export interface EntryFilter {
  /** Whether the entry, which is no tombstone, can be dropped. */
  leavesOut(entry: EntryBytes): boolean;
}

/** Creates one job's GC filter for a safe point. The tree itself knows nothing of MVCC. */
export type GarbageFilter = (safePoint: bigint, keyspaces?: KeyspaceSafePoints) => EntryFilter;

/** The filter of one job; undefined if it keeps everything. */
export function filterOf(
  filter: CompactionFilter,
  garbage: GarbageFilter | undefined,
): EntryFilter | undefined {
  switch (filter.type) {
    case "none":
      return undefined;
    case "garbage":
      return garbage?.(filter.safePoint, filter.keyspaces);
    default:
      return unreachable(filter);
  }
}

/** False if the table's summary shows that the filter would keep all its entries. */
export function mayFilter(filter: CompactionFilter, { summary }: TableMeta): boolean {
  if (filter.type === "none") return false;
  return summary === undefined || summary.garbageTs <= highestSafePoint(filter);
}
