/**
 * Iterates over the write records of one key, newest first, and finds the version that a read sees.
 */
import { EMPTY_KEY, hasPrefix, type Key } from "../../base/bytes.ts";
import { descendingSuffix } from "../../base/memcomparable.ts";
import { composeTimestamp, maxTimestamp, type Timestamp } from "../../base/timestamp.ts";
import type { KvCursor } from "../../storage/view.ts";
import { isExpiredAt } from "../expiry.ts";
import { timestampOfVersion, versionKey, versionsOf } from "../keys.ts";
import { type Write, isBehindFence, isChange, isRewritten } from "../record/write.ts";
import type { MvccReader } from "./reader.ts";

/** This many steps of a cursor cost about as much as one seek. */
export const NEAR_STEPS = 8;

export interface Version {
  /** For a rollback record, this is the transaction's start ts. */
  readonly commitTs: Timestamp;
  readonly write: Write;
}

/** The delete that an expired put stands for. */
export const deleteOfExpired = ({ commitTs, write }: Version): Version => ({
  commitTs: maxTimestamp(commitTs, composeTimestamp(write.expiresAtMs, 0)),
  write: { ...write, type: "delete", shortValue: undefined, expiresAtMs: 0 },
});

/** Whether the put or delete that a read at `ts` finds was committed, or expired, after `after`. */
export const isChangedAfter = (
  { commitTs, write }: Version,
  after: Timestamp,
  ts: Timestamp,
): boolean => commitTs > after || (!isExpiredAt(write, after) && isExpiredAt(write, ts));

/** The commit ts of the last change below a lock or rollback record, if it is far away. */
export const farChangeOf = ({ lastChange }: Write): Timestamp | undefined =>
  lastChange.type === "at" && lastChange.versions >= NEAR_STEPS ? lastChange.commitTs : undefined;

export class Versions {
  private readonly reader: MvccReader;
  private readonly key: Key;
  /** Opened on the first call of `older`. */
  private cursor: KvCursor | undefined;
  /** The timestamp suffix of the last result, if it was found without a cursor. */
  private found: Key | undefined;

  /** `key` is encoded. The constructor reads nothing. */
  constructor(reader: MvccReader, key: Key) {
    this.reader = reader;
    this.key = key;
  }

  /** The newest write record. */
  newest(): Version | undefined {
    const { cursor } = this;
    if (cursor === undefined) return this.firstFrom(EMPTY_KEY);
    cursor.seek(this.key);
    return this.here(cursor);
  }

  /** The newest record with a commit ts at or below `timestamp`. */
  atOrBefore(timestamp: Timestamp): Version | undefined {
    const { cursor } = this;
    if (cursor === undefined) return this.firstFrom(descendingSuffix(timestamp));
    const target = versionKey(this.key, timestamp);
    if (cursor.valid && cursor.key <= target) forwardTo(cursor, target);
    else cursor.seek(target);
    return this.here(cursor);
  }

  /** The next older record after the last result. */
  older(): Version | undefined {
    const cursor = this.cursor ?? this.opened();
    if (cursor === undefined || !cursor.valid || !hasPrefix(cursor.key, this.key)) return undefined;
    cursor.next();
    return this.here(cursor);
  }

  /** The next older record after `version`, regardless of the last result. */
  before(version: Version): Version | undefined {
    this.atOrBefore(version.commitTs);
    return this.older();
  }

  /**
   * The put that a read at `timestamp` sees; undefined if the key is deleted or has no version.
   * `fence` is the snapshot's read ts, against which GC fences are checked (`isBehindFence`). The
   * caller checks whether the put has expired.
   */
  visibleAt(timestamp: Timestamp, fence: Timestamp): Version | undefined {
    const newest =
      this.cursor === undefined
        ? this.firstFrom(descendingSuffix(timestamp), endsSearch)
        : this.atOrBefore(timestamp);
    return this.visibleFrom(newest, fence);
  }

  /** As `visibleAt`, starting from `version`, which must be the last result. */
  private visibleFrom(version: Version | undefined, fence: Timestamp): Version | undefined {
    let candidate = version;
    while (candidate !== undefined) {
      const { write } = candidate;
      if (isBehindFence(write, fence) || write.type === "delete") return undefined;
      if (write.type === "put") return candidate;
      candidate = this.beyond(write);
    }
    return undefined;
  }

  /**
   * The newest put or delete at or below `timestamp`, if it was committed after `after`, or is a
   * put that has expired since.
   */
  changeBetween(after: Timestamp, timestamp: Timestamp): Version | undefined {
    let candidate = this.atOrBefore(timestamp);
    while (candidate !== undefined && candidate.commitTs > after) {
      const { write } = candidate;
      if (isBehindFence(write, timestamp)) return undefined;
      if (isChange(write)) return candidate;
      // A record also says "none" if a delete is below it.
      candidate = write.lastChange.type === "none" ? this.older() : this.beyond(write);
    }
    const put = this.visibleFrom(candidate, timestamp);
    return put !== undefined && isChangedAfter(put, after, timestamp) ? put : undefined;
  }

  /** The next candidate after a lock or rollback record, using its `lastChange` if that helps. */
  private beyond(write: Write): Version | undefined {
    if (write.lastChange.type === "none") return undefined;
    const far = farChangeOf(write);
    return far === undefined ? this.older() : this.changeAt(far);
  }

  /** The put or delete that a `lastChange` points to; undefined if GC has removed it. */
  changeAt(commitTs: Timestamp): Version | undefined {
    const stored = versionKey(this.key, commitTs);
    const record = this.reader.view.get("write", stored);
    if (record === undefined) return undefined;
    const write = this.reader.writeOf(stored, record);
    if (write === undefined) return undefined;
    if (write.type === "put" || write.type === "delete") return { commitTs, write };
    this.reader.note({ cf: "write", key: stored, reason: "contradiction", offset: 0 });
    return undefined;
  }

  /** Opens a cursor at the last result; undefined if there was none. */
  private opened(): KvCursor | undefined {
    const { found } = this;
    if (found === undefined) return undefined;
    const cursor = this.reader.view.cursor("write", versionsOf(this.key));
    cursor.seek((this.key + found) as Key);
    this.cursor = cursor;
    return cursor;
  }

  /** The first record whose timestamp suffix is at or after `suffix`. */
  private firstFrom(suffix: Key, settles?: (record: Uint8Array) => boolean): Version | undefined {
    const first = this.reader.view.first("write", this.key, suffix, settles);
    this.found = first?.rest;
    if (first === undefined) return undefined;
    const commitTs = timestampOfVersion(first.rest);
    const write = this.reader.writeOf((this.key + first.rest) as Key, first.value);
    return commitTs === undefined || write === undefined ? undefined : { commitTs, write };
  }

  private here(cursor: KvCursor): Version | undefined {
    if (!cursor.valid || !hasPrefix(cursor.key, this.key)) return undefined;
    return this.version(cursor.key, cursor.value);
  }

  private version(stored: Key, record: Uint8Array): Version | undefined {
    const commitTs = timestampOfVersion(stored);
    const write = this.reader.writeOf(stored, record);
    return commitTs === undefined || write === undefined ? undefined : { commitTs, write };
  }
}

/** Moves to the first key >= `key`. The target is usually near, so a few steps precede a seek. */
function forwardTo(cursor: KvCursor, key: Key): void {
  for (let steps = 0; steps < NEAR_STEPS && cursor.valid && cursor.key < key; steps++)
    cursor.next();
  if (cursor.valid && cursor.key < key) cursor.seek(key);
}

/**
 * True if no older memtable or table can hold a newer put or delete of the key, so a point read can
 * stop here. Commits to a key enter the log in the order of their commit ts. Rollbacks do not:
 * their own records are irrelevant to reads, but an overlapped one rewrites an old commit record at
 * any later time.
 */
const endsSearch = (record: Uint8Array): boolean => {
  const type = record[0];
  return (type === PUT || type === DELETE) && !isRewritten(record);
};

const PUT = "P".charCodeAt(0);
const DELETE = "D".charCodeAt(0);
