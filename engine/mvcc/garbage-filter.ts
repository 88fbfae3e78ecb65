/**
 * The GC compaction filter of the `write` column family. A compaction sees only some versions of a
 * key. That suffices: a version older than a put or delete at or below the safe point is garbage,
 * whatever other tables hold.
 *
 * Two kinds of garbage are left to the sweep (`sweep.ts`), which sees all versions. The newest
 * delete or expired put may hide versions in lower levels. A put with a value in `default` must be
 * removed together with that value.
 */
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import { Timestamp } from "../base/timestamp.ts";
import type { EntryFilter } from "../storage/lsm/compaction/filter.ts";
import { GcFilter } from "./gc.ts";
import { decodeKey, keyOfVersion, timestampOfVersion } from "./keys.ts";
import { hasLongValue } from "./record/fields.ts";
import { decodeWrite } from "./record/write.ts";
import { type KeyspaceSafePoints, NO_KEYSPACE_SAFE_POINTS, safePointOf } from "../base/keyspace.ts";

/** The filter of one compaction at `safePoint`. */
export const garbageFilter = (
  safePoint: bigint,
  keyspaces: KeyspaceSafePoints = NO_KEYSPACE_SAFE_POINTS,
): EntryFilter => new VersionFilter(Timestamp(safePoint), keyspaces);

class VersionFilter implements EntryFilter {
  private readonly safePoint: Timestamp;
  private readonly keyspaces: KeyspaceSafePoints;
  /** The encoded key whose versions are being filtered. */
  private key: Key = EMPTY_KEY;
  /** For that key; undefined once one of its records could not be decoded. */
  private filter: GcFilter | undefined;

  constructor(safePoint: Timestamp, keyspaces: KeyspaceSafePoints) {
    this.keyspaces = keyspaces;
    this.safePoint = safePoint;
  }

  leavesOut(stored: Key, record: Uint8Array): boolean {
    const safePoint = safePointOf(stored, this.safePoint, this.keyspaces);
    const commitTs = timestampOfVersion(stored);
    if (commitTs === undefined || commitTs > safePoint) return false;
    const key = keyOfVersion(stored);
    if (key !== this.key) {
      this.key = key;
      // Entries that are not versions of a transactional key are kept.
      this.filter = decodeKey(key) === undefined ? undefined : new GcFilter(safePoint);
    }
    if (this.filter === undefined) return false;
    const decoded = decodeWrite(record);
    if (!decoded.ok) {
      this.filter = undefined;
      return false;
    }
    const verdict = this.filter.decide(commitTs, decoded.write);
    return verdict === "drop" && !hasLongValue(decoded.write);
  }
}
