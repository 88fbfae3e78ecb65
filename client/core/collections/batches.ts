/** Reads of ranges in bounded batches, and work on a range in bounded transactions. */
import { type Key, keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import { type KeyRange, within } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import { MessageTooLarge } from "../calls/call-errors.ts";
import { afterEffects } from "../errors.ts";
import { ignoresLocks } from "../reads/internals.ts";
import type { ReadOptions, ScanOptions, Snapshot } from "../reads/snapshot.ts";
import { AS_OWN_CHECK } from "../txn/internal-options.ts";
import { mayPass } from "../txn/retries.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { pairOf, scanPages } from "../txn/unconverted-reads.ts";
import type { IndexLayout } from "./layout.ts";

export type Reader = Transaction | Snapshot;

export interface Batch {
  readonly pairs: readonly Pair[];
  /** Whether more pairs may follow. */
  readonly isFull: boolean;
}

/** Mutable: the rest of a range that is read in batches. */
export interface Cursor {
  start: Key;
  readonly end: Key;
  /** The number of pairs that the next batch asks for. */
  limit?: number;
  /** Batches grow to this number of pairs. By default they stay at `BATCH_KEYS`. */
  readonly maxLimit?: number;
}

export const BATCH_KEYS = 256;
/** A count decodes nothing, so larger pages save round trips without blocking the process. */
export const COUNT_KEYS = 4096;
export const BATCH_BYTES: number = 1 << 20;
/** A batch of records ends once they have this many entries from `ofEach`. */
const BATCH_ENTRIES = 2048;

// Programs pass objects from other copies of the package, so `instanceof` would fail.
export const isClient = (from: Reader | TxnClient): from is TxnClient => "transaction" in from;
export const isTransaction = (from: object): from is Transaction => "lockKeys" in from;

/** A snapshot that ignores locks may see a record without its entries. */
export const isolated = <From extends Reader | TxnClient>(from: From): From | Snapshot =>
  ignoresLocks(from) && "at" in from ? from.at(from.timestamp) : from;

/** The options for the single steps of a call. */
export const stepOptions = (all: ReadOptions): ReadOptions => ({
  timeoutMs: all.timeoutMs,
  signal: all.signal,
});

/** The part of `range` that follows `key` in the direction of a scan. */
export const rangeAfter = (range: KeyRange, key: Key, reverse: boolean | undefined): KeyRange =>
  within(range, reverse === true ? { ...range, end: key } : { ...range, start: keyAfter(key) });

/** The first `limit` pairs of a range, or fewer if they are large. */
export async function readBatch(
  reader: Reader,
  { start, end }: KeyRange,
  options: ScanOptions,
): Promise<Batch> {
  const scan = { ...options, start: keyToBytes(start), end: keyToBytes(end) };
  const pairs: Pair[] = [];
  let bytes = 0;
  const fills = (pair: Pair): boolean =>
    pairs.push(pair) === options.limit || (bytes += pair.value.length) >= BATCH_BYTES;
  if (start >= end) return { pairs, isFull: false };
  const pages = scanPages(reader, scan);
  if (pages === undefined)
    for await (const pair of reader.scan(scan))
      if (fills(pairOf(pair))) return { pairs, isFull: true };
  for (let page; (page = pages?.next()) !== undefined;) {
    if (!(await page).some(fills)) continue;
    pages!.observeUpTo(pairs.at(-1)!.key);
    return { pairs, isFull: true };
  }
  return { pairs, isFull: false };
}

export async function firstKey(
  reader: Reader,
  range: KeyRange,
  options: ScanOptions,
): Promise<Key | undefined> {
  return (await readBatch(reader, range, { ...options, limit: 1, keysOnly: true })).pairs[0]?.key;
}

/** The part of `range` that ends with its last key. */
export async function upToLastKey(
  reader: Reader,
  range: KeyRange,
  options: ReadOptions,
): Promise<KeyRange> {
  const last = await firstKey(reader, range, { ...options, reverse: true });
  return { start: range.start, end: last === undefined ? range.start : keyAfter(last) };
}

/**
 * Yields the result of `work` for each batch of a range, up to the key that is its last now. With a
 * client, each batch is a transaction, and a conflict halves it. Between two batches, the caller
 * may advance `range.start`. If the range has records, `indexes` are those whose entries `work`
 * handles, so that the number of these has a bound too.
 */
export async function* inBatches<Given extends Reader, Result>(
  from: Given | TxnClient,
  range: Cursor,
  options: RetryOptions,
  work: (reader: Given | Transaction, pairs: readonly Pair[]) => Promise<Result>,
  indexes: readonly IndexLayout[] = [],
): AsyncGenerator<Result, void, undefined> {
  const run = <T>(retry: RetryOptions, body: (reader: Given | Transaction) => Promise<T>) =>
    isClient(from) ? from.transaction(body, { ...retry, ...AS_OWN_CHECK }) : body(from);
  const step = stepOptions(options);
  const { end } = await run(options, (reader) => upToLastKey(reader, range, step));
  for (let hasCommitted = false; range.start < end;) {
    const { limit = BATCH_KEYS, maxLimit = BATCH_KEYS } = range;
    const retry = limit > 1 ? { ...options, attempts: 1 } : options;
    const done = await run(retry, async (reader) => {
      const scan = { ...step, limit, pageSize: maxLimit };
      const batch = await readBatch(reader, { ...range, end }, scan);
      const { pairs, isFull, entries } = withFewEntries(batch, indexes);
      return {
        result: await work(reader, pairs),
        next: isFull ? keyAfter(pairs.at(-1)!.key) : end,
        fitting: fittingLike(pairs, entries),
      };
    }).catch((error: unknown) => {
      const mayHalve = mayPass(error) || error instanceof MessageTooLarge;
      if (!mayHalve || limit === 1 || !isClient(from))
        throw hasCommitted ? afterEffects(error) : error;
    });
    range.limit = done ? Math.min(2 * limit, done.fitting, maxLimit) : Math.ceil(limit / 2);
    if (!done) continue;
    hasCommitted = true;
    range.start = done.next;
    yield done.result;
  }
}

/** How many such pairs fit into a batch. A scan for more would fetch the others again later. */
function fittingLike(pairs: readonly Pair[], entries: number): number {
  const bytes = pairs.reduce((sum, { value }) => sum + value.length, 0);
  const share = Math.max(bytes / BATCH_BYTES, entries / BATCH_ENTRIES);
  return share === 0 ? Infinity : Math.ceil(pairs.length / share);
}

/** The first pairs of `batch`, and the number of their entries from `ofEach`. */
export function withFewEntries(
  batch: Batch,
  indexes: readonly IndexLayout[],
): Batch & { readonly entries: number } {
  const several = indexes.filter(({ kind }) => kind === "ofEach");
  let entries = 0;
  for (const [i, record] of several.length === 0 ? [] : batch.pairs.entries()) {
    if (entries >= BATCH_ENTRIES) return { pairs: batch.pairs.slice(0, i), isFull: true, entries };
    try {
      for (const index of several) entries += index.entriesOfPair(record).size;
    } catch {
      // The work on the batch reports a record that the codec rejects.
    }
  }
  return { ...batch, entries };
}
