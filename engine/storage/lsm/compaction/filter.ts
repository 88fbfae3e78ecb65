/**
 * Compaction filters. A filtered value becomes a tombstone, so that an older value of its key in a
 * lower level does not reappear.
 */
import { unreachable } from "../../../base/assert.ts";
import type { Key } from "../../../base/bytes.ts";
import { TOMBSTONE } from "../../table/types.ts";
import type { Entry } from "../../table/types.ts";
import type { CompactionFilter } from "../types.ts";
import type { KeyspaceSafePoints } from "../../../base/keyspace.ts";

/** Filters the entries of one job, which arrive in ascending key order. */
export interface EntryFilter {
  /** Whether `value` can be dropped. Borrows it. */
  leavesOut(key: Key, value: Uint8Array): boolean;
}

/** Creates one job's GC filter for a safe point. The tree itself knows nothing of MVCC. */
export type GarbageFilter = (safePoint: bigint, keyspaces?: KeyspaceSafePoints) => EntryFilter;

/** Keeps every entry. For trees without MVCC data. */
export const KEEP_VERSIONS: GarbageFilter = () => KEEP;

const KEEP: EntryFilter = { leavesOut: () => false };

/** The filter of one job. */
export function filterOf(filter: CompactionFilter, garbage: GarbageFilter): EntryFilter {
  switch (filter.type) {
    case "none":
      return KEEP;
    case "garbage":
      return garbage(filter.safePoint, filter.keyspaces);
    default:
      return unreachable(filter);
  }
}

/** Returns `entry`, or a tombstone if the filter drops it. */
export const filtered = (filter: EntryFilter, key: Key, entry: Entry): Entry =>
  entry !== TOMBSTONE && filter.leavesOut(key, entry) ? TOMBSTONE : entry;
