/**
 * The slices of a read that makes a backup's data file. It takes entries until the file is full,
 * and then checks the locks of the range that the file covers.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { afterVersions, decodeKey, encodeKey, keyOfVersion } from "../../mvcc/keys.ts";
import type { MvccReader } from "../../mvcc/read/reader.ts";
import { conflictOf, type Snapshot } from "../../mvcc/read/snapshot.ts";
import type { Refusal } from "../../mvcc/refusal.ts";
import { ENTRY_WORK } from "../../storage/read-budget.ts";
import { type EntryCursor, TOMBSTONE } from "../../storage/table/types.ts";
import type { MergeCursor } from "../../storage/lsm/reading/merge.ts";
import type { FileEntries } from "./entries.ts";
import { isRecordKey } from "../../mvcc/keys.ts";

const MAX_LOCKS = 256;
const LOCK_WORK = 128;

export type EntriesEnd =
  /** The next slice continues at this stored key. */
  | { readonly type: "suspended"; readonly from: Key }
  /** The next file begins at this user key. */
  | { readonly type: "full"; readonly next: Key }
  | { readonly type: "done" };

const isBefore = (cursor: EntryCursor, end: Key): boolean =>
  cursor.valid && (end === EMPTY_KEY || cursor.key < end);

/** Passes the write records of `range` to `entries`: at least one, and then while it has room. */
export function readEntries(
  writes: MergeCursor,
  { start, end }: KeyRange,
  entries: FileEntries,
): EntriesEnd {
  writes.seek(start);
  if (!isBefore(writes, end)) return { type: "done" };
  do {
    writes.drain(entries, end);
  } while (entries.hasRoom && isBefore(writes, end));
  const last = keyOfVersion(entries.storedKey);
  if (entries.isDecided && writes.valid && writes.key.startsWith(last))
    writes.seek(afterVersions(last));
  if (!isBefore(writes, end)) return { type: "done" };
  if (!entries.isFull) return { type: "suspended", from: writes.key };
  const next = decodeKey(keyOfVersion(writes.key)) ?? keyAfter(decodeKey(last) ?? EMPTY_KEY);
  return end === EMPTY_KEY || encodeKey(next) < end ? { type: "full", next } : { type: "done" };
}

export interface CheckedLocks {
  readonly conflicts: readonly Refusal[];
  /** Where the next slice continues; undefined at the end of the range. */
  readonly from: Key | undefined;
  readonly work: number;
}

/** In-memory locks are pessimistic, and block no read. */
export function checkLocks(
  locks: MergeCursor,
  { start, end }: KeyRange,
  reader: MvccReader,
  snapshot: Snapshot,
  maxWork: number,
): CheckedLocks {
  const conflicts: Refusal[] = [];
  let work = 0;
  for (locks.seek(start); isBefore(locks, end); locks.next()) {
    const { key, entry } = locks;
    if (work >= maxWork || conflicts.length === MAX_LOCKS) return { conflicts, from: key, work };
    work += LOCK_WORK;
    if (entry === TOMBSTONE || !isRecordKey("lock", key)) continue;
    work += ENTRY_WORK + entry.length;
    const [user, lock] = [reader.userKey("lock", key), reader.lockOf(key, entry)];
    if (user === undefined || lock === undefined) break;
    const conflict = conflictOf(snapshot, user, lock);
    if (conflict !== undefined) conflicts.push(conflict);
  }
  return { conflicts, from: undefined, work };
}
