/**
 * The GC compaction filter of the `write` column family. A compaction sees only some versions of a
 * key. That suffices: a version older than a put or delete at or below the safe point is garbage,
 * whatever other tables hold.
 *
 * Two kinds of garbage are left to the sweep (`sweep.ts`), which sees all versions. The newest
 * delete or expired put may hide versions in lower levels. A put with a value in `default` must be
 * removed together with that value.
 */
import { SUFFIX_BYTES } from "../base/memcomparable.ts";
import { Timestamp } from "../base/timestamp.ts";
import type { EntryFilter } from "../storage/lsm/compaction/filter.ts";
import { type EntryBytes, KeyBytes, sharedBytes } from "../storage/table/entry-bytes.ts";
import { type GcFields, GcFilter } from "./gc.ts";
import { decodeKey, keyOfVersion, timestampOfVersion } from "./keys.ts";
import { hasLongValue } from "./record/fields.ts";
import { decodeWrite, isPlainPut } from "./record/write.ts";
import { TimestampWords } from "./timestamp-words.ts";
import {
  highestSafePoint,
  type KeyspaceSafePoints,
  NO_KEYSPACE_SAFE_POINTS,
  safePointOf,
} from "../base/keyspace.ts";

const PLAIN_PUT: GcFields = {
  type: "put",
  gcFence: undefined,
  expiresAtMs: 0,
  overlappedRollback: false,
};

/** The filter of one compaction at `safePoint`. */
export const garbageFilter = (
  safePoint: bigint,
  keyspaces: KeyspaceSafePoints = NO_KEYSPACE_SAFE_POINTS,
): EntryFilter => new VersionFilter(Timestamp(safePoint), keyspaces);

/** Most keys have one version, a plain put. It is kept without being decoded. */
class VersionFilter implements EntryFilter {
  private readonly safePoint: Timestamp;
  private readonly keyspaces: KeyspaceSafePoints;
  /** The highest of these safe points. */
  private readonly highest: TimestampWords;
  private readonly commitTs: TimestampWords = new TimestampWords();
  /** The last version that was at or below `highest`, and whether it is a put that was skipped. */
  private readonly last: KeyBytes = new KeyBytes();
  private isSkipped = false;
  /** The filter for the key of `last`; undefined once a record of that key could not be decoded. */
  private filter: GcFilter | undefined;

  constructor(safePoint: Timestamp, keyspaces: KeyspaceSafePoints) {
    this.keyspaces = keyspaces;
    this.safePoint = safePoint;
    this.highest = TimestampWords.of(highestSafePoint({ safePoint, keyspaces }));
  }

  leavesOut(entry: EntryBytes): boolean {
    const { last } = this;
    const length = entry.keyEnd - entry.keyStart;
    if (length <= SUFFIX_BYTES || this.highest.isBelow(this.commitTs.read(entry))) return false;
    const shared = sharedBytes(last, entry);
    const isSameKey = length === last.keyEnd && shared >= length - SUFFIX_BYTES;
    const skipped = isSameKey && this.isSkipped ? timestampOfVersion(last.key) : undefined;
    last.copyKey(entry, shared);
    this.isSkipped = !isSameKey && isPlainPut(entry.values, entry.valueStart, entry.valueEnd);
    if (this.isSkipped) return false;
    const stored = entry.key;
    if (!isSameKey || skipped !== undefined) {
      // Entries that are not versions of a transactional key are kept.
      const isVersion = decodeKey(keyOfVersion(stored)) !== undefined;
      const safePoint = safePointOf(stored, this.safePoint, this.keyspaces);
      this.filter = isVersion ? new GcFilter(safePoint) : undefined;
      if (skipped !== undefined) this.filter?.decide(skipped, PLAIN_PUT);
    }
    const record = entry.values.subarray(entry.valueStart, entry.valueEnd);
    return this.isGarbage(timestampOfVersion(stored)!, record);
  }

  private isGarbage(commitTs: Timestamp, record: Uint8Array): boolean {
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
