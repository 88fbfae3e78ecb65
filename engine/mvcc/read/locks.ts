/** Scans the locks of a range in key order. */
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Lock } from "../record/lock.ts";
import type { MvccReader } from "./reader.ts";
import { isRecordKey } from "../keys.ts";

export interface LockedKey {
  /** Encoded. */
  readonly key: Key;
  readonly lock: Lock;
}

/**
 * The locks in the encoded range [start, end) with a `wanted` holder. An empty end is unbounded.
 */
export function* scanLocks(
  reader: MvccReader,
  { start, end }: KeyRange,
  wanted: (lock: Lock) => boolean,
): IterableIterator<LockedKey> {
  const cursor = reader.view.cursor("lock", { lower: start, upper: end });
  for (cursor.seek(start); cursor.valid; cursor.next()) {
    if (!isRecordKey("lock", cursor.key)) continue;
    const lock = reader.lockOf(cursor.key, cursor.value);
    if (lock === undefined) return;
    if (wanted(lock) || lock.sharedWith?.some(wanted) === true) yield { key: cursor.key, lock };
  }
}
