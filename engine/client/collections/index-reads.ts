/** The reads of an index. Each scans entries, and then fetches the records that they point to. */
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Pair } from "../bytes.ts";
import type { ReadOptions, ScanOptions, SnapshotOptions } from "../reads/snapshot.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { isMigrated } from "./audit.ts";
import { BATCH_KEYS, COUNT_KEYS, rangeAfter, type Reader } from "./batches.ts";
import type { IndexLayout } from "./layout.ts";
import { changedByMigration } from "./migration-check.ts";
import { type View, viewOf } from "./view.ts";

/** A record that an index lists. */
export interface Row<Value = unknown> {
  readonly key: Key;
  readonly value: Value;
  /** 0 for never. */
  readonly expiresAtMs: number;
}

/** The bounds of a scan are a separate argument. */
type Options = Omit<ScanOptions, "prefix" | "start" | "end" | "after" | "keysOnly"> &
  SnapshotOptions;

/** The record of the entry `key` of a unique index. */
export async function getByIndex<Value>(
  from: Reader | TxnClient,
  index: IndexLayout<Value>,
  key: Key,
  options: ReadOptions & SnapshotOptions = {},
): Promise<Row<Value> | undefined> {
  const view = await viewOf(from, index, options);
  const entries = [...(await view.getPairs([key])).values()];
  return (await rowsOf(view, entries))[0] as Row<Value> | undefined;
}

/** Yields the records of a range of entries, in batches. */
export async function* scanIndex<Value>(
  from: Reader | TxnClient,
  index: IndexLayout<Value>,
  range: KeyRange,
  options: Options = {},
): AsyncGenerator<readonly Row<Value>[], void, undefined> {
  const { reverse, pageSize = BATCH_KEYS } = options;
  const view = await viewOf(from, index, options);
  for (let rest = range, left = options.limit ?? Infinity; left > 0;) {
    const limit = Math.min(left, pageSize);
    const { pairs, isFull } = await view.readBatch(rest, { reverse, limit });
    const rows = await rowsOf(view, pairs);
    left -= rows.length;
    yield rows as Row<Value>[];
    if (!isFull) return;
    rest = rangeAfter(rest, pairs.at(-1)!.key, reverse);
  }
}

/** The first `limit` rows of `scanIndex`. `last` is the key of the last entry, if more follow. */
export async function pageOfIndex<Value>(
  from: Reader | TxnClient,
  index: IndexLayout<Value>,
  range: KeyRange,
  options: Options & { readonly limit: number },
): Promise<{ readonly rows: readonly Row<Value>[]; readonly last: Key | undefined }> {
  const { reverse, limit } = options;
  const view = await viewOf(from, index, options);
  const rows: Row<Value>[] = [];
  for (let last: Key | undefined; ;) {
    const left = limit - rows.length;
    const rest = last === undefined ? range : rangeAfter(range, last, reverse);
    // One more entry shows whether there is a next page.
    const { pairs, isFull } = await view.readBatch(rest, { reverse, limit: left + 1 });
    const used = pairs.slice(0, left);
    rows.push(...((await rowsOf(view, used)) as Row<Value>[]));
    last = used.at(-1)?.key ?? last;
    if (!isFull) return { rows, last: undefined };
    if (pairs.length > left && rows.length === limit) return { rows, last };
  }
}

/** The number of rows of `scanIndex`, from the entries alone. */
export async function countEntries(
  from: Reader | TxnClient,
  index: IndexLayout,
  range: KeyRange,
  options: Options = {},
): Promise<number> {
  const { reverse, limit = Infinity, pageSize = COUNT_KEYS } = options;
  const view = await viewOf(from, index, options);
  let count = 0;
  for (let rest = range; count < limit;) {
    const step = { reverse, pageSize, limit: Math.min(limit - count, pageSize) };
    const { pairs, isFull } = await view.readBatch(rest, step);
    for (const entry of pairs) if (!isOutdated(view, entry)) count += 1;
    if (!isFull) break;
    rest = rangeAfter(rest, pairs.at(-1)!.key, reverse);
  }
  return count;
}

/**
 * Whether the transaction has replaced the record of an entry in its snapshot by one without that
 * entry. The write could not delete the entry if it has read a newer record than the snapshot's.
 */
function isOutdated({ own, index }: View, entry: Pair): boolean {
  if (own === undefined || own.writes.size === 0 || own.writes.overrides(entry.key)) return false;
  const record = index.recordOf(entry);
  const { found, rest } = own.writes.lookUp([record]);
  return rest.length === 0 && !index.entriesOfPair(found.get(record)).has(entry.key);
}

/** Skips entries that disagree with their record, which only a bypassing write leaves. */
async function rowsOf(view: View, entries: readonly Pair[]): Promise<Row[]> {
  const { index } = view;
  const keys = entries.map((entry) => index.recordOf(entry));
  if (keys.length === 0) return [];
  const records = await view.getPairs(keys);
  const rows: Row[] = [];
  for (const [i, key] of keys.entries()) {
    const record = records.get(key);
    if (record === undefined) continue;
    view.own?.writer.replaced.remember(key, record);
    const value = index.collection.codec.decode(key, record.value);
    if (index.entriesOfStored(key, value).has(entries[i]!.key))
      rows.push({ key, value, expiresAtMs: record.expiresAtMs });
    else if (view.isOfEarlierVersion && isMigrated(index, record)) throw changedByMigration(index);
  }
  return rows;
}
