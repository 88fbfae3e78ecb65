/**
 * Data without what is garbage at a safe point. Each store collects by itself, so replicas are
 * equal in what remains, and only in that (docs/design/transactions.md, "Garbage").
 */
import { EMPTY_KEY, type Key } from "../../engine/base/bytes.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { GcFilter } from "../../engine/mvcc/gc.ts";
import { decodeKey, keyOfVersion, timestampOfVersion, versionKey } from "../../engine/mvcc/keys.ts";
import { hasLongValue } from "../../engine/mvcc/record/fields.ts";
import { decodeWrite } from "../../engine/mvcc/record/write.ts";
import type { KvCursor, KvView } from "../../engine/storage/view.ts";
import { entries } from "./records.ts";

/** Which entries of [start, end) nobody who reads at `safePoint` or later misses. */
export function garbageOf(view: KvView, start: Key, end: Key, safePoint: Timestamp): Garbage {
  const write = new Set<Key>();
  const values = new Set<Key>();
  if (safePoint === 0n) return { write, default: values, lock: NOTHING };

  let key: Key = EMPTY_KEY;
  let filter: GcFilter | undefined;
  for (const [stored, record] of entries(view, "write", { startKey: start, endKey: end })) {
    const commitTs = timestampOfVersion(stored);
    const here = keyOfVersion(stored);
    if (here !== key) {
      key = here;
      filter = decodeKey(key) === undefined ? undefined : new GcFilter(safePoint);
    }
    const decoded = decodeWrite(record);
    if (commitTs === undefined || filter === undefined || !decoded.ok) continue;
    if (filter.decide(commitTs, decoded.write) === "keep") continue;
    write.add(stored);
    if (hasLongValue(decoded.write)) values.add(versionKey(key, decoded.write.startTs));
  }
  return { write, default: values, lock: NOTHING };
}

/** Keys as they are stored, by family. */
export interface Garbage {
  readonly write: ReadonlySet<Key>;
  readonly default: ReadonlySet<Key>;
  readonly lock: ReadonlySet<Key>;
}

const NOTHING: ReadonlySet<Key> = new Set();

/** Moves `cursor` on to the next entry that is not among `garbage`, if it stands at one. */
export function passGarbage(cursor: KvCursor, garbage: ReadonlySet<Key>): void {
  if (garbage.size === 0) return;
  while (cursor.valid && garbage.has(cursor.key)) cursor.next();
}
