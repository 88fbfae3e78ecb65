/** The counts of records and of entries. The stores count, as far as they can. */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import type { ScanOptions, SnapshotOptions } from "../reads/snapshot.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { countKeys } from "../txn/unconverted-reads.ts";
import { COUNT_KEYS, rangeAfter, type Reader } from "./batches.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import { observerOf } from "./records.ts";
import { type View, viewOf } from "./view.ts";

/** The bounds are a separate argument. */
type Options = Omit<ScanOptions, "prefix" | "start" | "end" | "after" | "keysOnly"> &
  SnapshotOptions;

/** The number of records that a scan of the range would return. */
export function countRecords(
  from: Reader | TxnClient,
  layout: Layout,
  range: KeyRange,
  options: Options = {},
): Promise<number> {
  const read = (): Promise<number> => countKeys(from, scanOf(range, options));
  return observerOf(from, layout, false)?.inTurn({ options }, read) ?? read();
}

/** The number of rows of `scanIndex`, from the entries alone. */
export async function countEntries(
  from: Reader | TxnClient,
  index: IndexLayout,
  range: KeyRange,
  options: Options = {},
): Promise<number> {
  const { reverse, limit = Infinity, pageSize = COUNT_KEYS } = options;
  const view = await viewOf(from, { index, range }, options);
  await view.confirm();
  // Only a write to a record can make an entry outdated.
  if (view.own === undefined || view.own.writes.entries(index.collection.records).next().done)
    return await view.countKeys(scanOf(range, { reverse, limit, pageSize }));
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

const scanOf = ({ start, end }: KeyRange, options: Options): ScanOptions & SnapshotOptions => ({
  ...options,
  start: keyToBytes(start),
  end: keyToBytes(start < end ? end : start),
  pageSize: options.pageSize ?? COUNT_KEYS,
});

/**
 * Whether the transaction has replaced the record of an entry in its snapshot by one without that
 * entry. The write could not delete the entry if it has read a newer record than the snapshot's.
 */
function isOutdated(view: View, entry: Pair): boolean {
  const { own, index } = view;
  if (own === undefined || own.writes.size === 0 || own.writes.overrides(entry.key)) return false;
  const record = index.recordOf(entry);
  const { found, rest } = own.writes.lookUp([record]);
  if (rest.length > 0) return false;
  return !view.hasEntry(record, entry.key, () => index.entriesOfPair(found.get(record)));
}
