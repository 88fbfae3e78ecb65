/** The reads of an index. Each scans entries, and then fetches the records that they point to. */
import { type Key, keyAfter } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import type { ReadOptions, ScanOptions, SnapshotOptions } from "../reads/snapshot.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { BATCH_KEYS, rangeAfter, type Reader } from "./batches.ts";
import { FetchSize } from "./fetch-size.ts";
import type { IndexLayout } from "./layout.ts";
import { receivedRowsOf } from "./received-rows.ts";
import { type View, viewOf } from "./view.ts";

/** A record that an index lists. */
export interface Row<Value = unknown> {
  /** The key of the entry that lists it. */
  readonly entry: Key;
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
  const range = { start: key, end: keyAfter(key) };
  const view = await viewOf(from, { index, range, isLookup: true }, options);
  const entries = [...(await view.getPairs([key])).values()];
  const [row] = await rowsOf(view, entries, undefined);
  if (row === undefined) await view.requireComplete();
  return row as Row<Value> | undefined;
}

/** Yields the records of a range of entries, in batches of a few MiB. Each is for one loop. */
export async function* scanIndex<Value>(
  from: Reader | TxnClient,
  index: IndexLayout<Value>,
  range: KeyRange,
  options: Options = {},
): AsyncGenerator<Iterable<Row<Value>>, void, undefined> {
  const { reverse, pageSize = BATCH_KEYS } = options;
  const view = await viewOf(from, { index, range, readsAhead: true }, options);
  const size = new FetchSize(view.cluster, index.collection);
  const received = receivedRowsOf(view, range, reverse === true);
  for (let rest = range, left = options.limit ?? Infinity; left > 0;) {
    const limit = Math.min(left, pageSize);
    const { pairs, isFull } = await view.readBatch(rest, { reverse, limit });
    for (const part of partsOf(pairs, size)) {
      const reading = rowsOf(view, part, size) as Promise<Row<Value>[]>;
      const rows = await (received?.unlessFailed(part, reading) ?? reading);
      left -= rows.length;
      yield received?.rows(part, rows) ?? rows;
    }
    if (!isFull) {
      received?.addWholeRange();
      return;
    }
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
  const view = await viewOf(from, { index, range }, options);
  const size = new FetchSize(view.cluster, index.collection, limit);
  const rows: Row<Value>[] = [];
  for (let last: Key | undefined; ;) {
    const left = limit - rows.length;
    const rest = last === undefined ? range : rangeAfter(range, last, reverse);
    // One more entry shows whether there is a next page.
    const { pairs, isFull } = await view.readBatch(rest, { reverse, limit: left + 1 });
    const used = pairs.slice(0, left);
    for (const part of partsOf(used, size))
      rows.push(...((await rowsOf(view, part, size)) as Row<Value>[]));
    last = used.at(-1)?.key ?? last;
    if (!isFull) return { rows, last: undefined };
    if (pairs.length > left && rows.length === limit) return { rows, last };
  }
}

/** Divides entries as `size` says at each moment. No entries give one empty part. */
function* partsOf(entries: readonly Pair[], size: FetchSize): Generator<readonly Pair[], void> {
  let at = 0;
  do yield entries.slice(at, (at += size.records));
  while (at < entries.length);
}

/** Skips entries whose record a bypassing write has deleted. */
async function rowsOf(
  view: View,
  entries: readonly Pair[],
  size: FetchSize | undefined,
): Promise<Row[]> {
  const { index } = view;
  const keys = entries.map((entry) => index.recordOf(entry));
  const records = keys.length === 0 ? undefined : await view.getPairs(keys);
  await view.confirm(records);
  if (records === undefined) return [];
  size?.observe(records.values());
  const rows: Row[] = [];
  for (const [i, key] of keys.entries()) {
    const record = records.get(key);
    if (record === undefined) continue;
    view.own?.writer.replaced.remember(key, record);
    const value = index.collection.codec.decode(key, record.value, view.reader);
    const entry = entries[i]!.key;
    if (view.hasEntry(key, entry, () => index.entriesOfStored(key, value))) {
      rows.push({ entry, key, value, expiresAtMs: record.expiresAtMs });
      continue;
    }
    // The index's function also fails for a key of other types, whose entry may be right.
    index.collection.codec.checkKey(key);
    await view.suspect({ record: key, entry });
  }
  return rows;
}
