/**
 * Tells the entries of transactions from raw ones. With API version 1 and no TTL, both kinds share
 * the column families (docs/design/transactions.md#raw-keys-beside-transactional-ones).
 *
 * In `lock` and `write`, an entry is transactional if it has the key and the value of a record. In
 * `default` any value is possible, and raw keys may look like versions by chance. So an entry there
 * is transactional only if a lock or a write record refers to it.
 */
import { type Key, keyAfter } from "../base/bytes.ts";
import { ceilMemcomparable, decodeMemcomparable } from "../base/memcomparable.ts";
import type { KeyRange } from "../base/range.ts";
import {
  isRecordKey,
  keyOfVersion,
  timestampOfVersion,
  versionsOf,
  wholeKeysOf,
} from "../mvcc/keys.ts";
import { hasLongValue } from "../mvcc/record/fields.ts";
import { decodeLock, type Lock } from "../mvcc/record/lock.ts";
import { decodeWrite, type Write } from "../mvcc/record/write.ts";
import type { ColumnFamily } from "../storage/types.ts";
import type { KvView } from "../storage/view.ts";

/** A search of a range that has passed this many records assumes that a later one matters. */
const MAX_RECORDS = 1024;

/** `view` must have no budget. Only a key with the form of a version costs a lookup. */
export function isTransactional(
  view: KvView,
  cf: ColumnFamily,
  key: Key,
  value: Uint8Array,
): boolean {
  if (!isRecordKey(cf, key)) return false;
  return cf === "default" ? isReferredTo(view, key) : recordOf(cf, value) !== undefined;
}

/** Whether a transaction would take a raw value at `key` for its own, or lose its own to it. */
export function isReserved(view: KvView, cf: ColumnFamily, key: Key): boolean {
  if (cf === "default") return isRecordKey(cf, key) && isReferredTo(view, key);
  if (isRecordKey(cf, key)) return true;
  // The key would lie among the versions of the key that it begins with.
  const decoded = decodeMemcomparable(key);
  if (cf === "lock" || !decoded.ok) return false;
  const { lower: start, upper: end } = versionsOf(key.slice(0, decoded.end) as Key);
  return holdsTransactional(view, cf, { start, end });
}

/** Whether `range` of `cf` may have a transactional entry. Reads no long value. */
export function holdsTransactional(view: KvView, cf: ColumnFamily, range: KeyRange): boolean {
  if (cf !== "default") return !recordsIn(view, cf, range).next().done;
  let count = 0;
  for (const family of ["lock", "write"] as const) {
    for (const record of recordsIn(view, family, wholeKeysOf(range)))
      if (hasLongValue(record) || ++count === MAX_RECORDS) return true;
  }
  return false;
}

function* recordsIn(
  view: KvView,
  cf: "lock" | "write",
  { start, end }: KeyRange,
): Generator<Lock | Write> {
  const cursor = view.cursor(cf, { lower: start, upper: end });
  for (cursor.seek(start); cursor.valid;) {
    const { key } = cursor;
    const record = isRecordKey(cf, key) ? recordOf(cf, cursor.value) : undefined;
    if (record !== undefined) yield record;
    if (decodeMemcomparable(key).ok) cursor.next();
    else cursor.seek(ceilMemcomparable(key));
  }
}

function recordOf(cf: "lock" | "write", value: Uint8Array): Lock | Write | undefined {
  const decoded = cf === "lock" ? decodeLock(value) : decodeWrite(value);
  return !decoded.ok ? undefined : "lock" in decoded ? decoded.lock : decoded.write;
}

/** Whether a record has its long value at `stored`. */
function isReferredTo(view: KvView, stored: Key): boolean {
  const [key, startTs] = [keyOfVersion(stored), timestampOfVersion(stored)];
  const refers = (record: Lock | Write | undefined): boolean =>
    record !== undefined && record.startTs === startTs && hasLongValue(record);
  // A commit is not before its start, and is usually the first record from there on.
  const upper = keyAfter(stored);
  const writes = view.cursor("write", { ...versionsOf(key), upper });
  for (writes.seekBefore(upper); writes.valid; writes.previous())
    if (refers(recordOf("write", writes.value))) return true;
  const lock = view.get("lock", key);
  return lock !== undefined && refers(recordOf("lock", lock));
}
