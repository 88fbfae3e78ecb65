/** The calls of a collection on its records. With a client, a write is a transaction of its own. */
import { type Key, keyToBytes } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Pair } from "../bytes.ts";
import type { ReadOptions, ScanOptions, SnapshotOptions, Versioned } from "../reads/snapshot.ts";
import type { Transaction } from "../txn/transaction.ts";
import { type RetryOptions, type TxnClient, withoutExpiry } from "../txn/txn-client.ts";
import { scanPages } from "../txn/unconverted-reads.ts";
import type { PutOptions } from "../writes/transaction-options.ts";
import { COUNT_KEYS, inBatches, isClient, isTransaction, type Reader } from "./batches.ts";
import { stepOptions } from "./batches.ts";
import { encodeRecord } from "./changes.ts";
import type { Layout } from "./layout.ts";
import { ownRecords } from "./nesting.ts";
import type { ReadObserver } from "./read-observer.ts";
import type { RecordWrite } from "./record-write.ts";
import { newestSnapshot } from "./relied-definitions.ts";
import { internalsOf } from "./targets.ts";
import { existingWriter, writerOf } from "./writer.ts";

type Target = Transaction | TxnClient;
type WriteOptions = RetryOptions & PutOptions;

export function putRecord<Value>(
  to: Target,
  layout: Layout<Value>,
  key: Key,
  value: Value,
  options: WriteOptions = {},
): Promise<void> {
  return write(to, { type: "put", layout, key, bytes: encodeRecord(layout, key, value), options });
}

export function insertRecord<Value>(
  to: Target,
  layout: Layout<Value>,
  key: Key,
  value: Value,
  options: WriteOptions = {},
): Promise<void> {
  const bytes = encodeRecord(layout, key, value);
  return write(to, { type: "insert", layout, key, bytes, options });
}

export function deleteRecord(
  to: Target,
  layout: Layout,
  key: Key,
  options: RetryOptions = {},
): Promise<void> {
  return write(to, { type: "delete", layout, key, bytes: undefined, options });
}

/** Deletes the records of a range, and returns their number. A client uses several transactions. */
export async function clearRecords(
  to: Target,
  layout: Layout,
  range: KeyRange,
  options: RetryOptions = {},
): Promise<number> {
  internalsOf(to);
  const remove = async (t: Transaction, pairs: readonly Pair[]): Promise<number> => {
    const [writer, step] = [writerOf(t), stepOptions(options)];
    const records = await ownRecords(newestSnapshot(writer.parts), layout, pairs, step);
    await writer.deleteAll(layout, records, step);
    return records.length;
  };
  const clear = async (): Promise<number> => {
    const indexes = [...layout.indexes.values()];
    // A record that is created during a batch need not fail it.
    const retry = isClient(to)
      ? { ...options, isolation: options.isolation ?? "snapshot" }
      : options;
    let deleted = 0;
    for await (const count of inBatches(to, { ...range }, retry, remove, indexes)) deleted += count;
    return deleted;
  };
  // In a transaction, the scan and its deletions are one call in the order of the writes.
  return await (isClient(to) ? clear() : writerOf(to).alone(layout, undefined, clear));
}

/** Undefined unless `from` is a transaction. A read that remembers nothing creates no writer. */
export function observerOf(
  from: object,
  layout: Layout,
  remembers: boolean,
): ReadObserver | undefined {
  if (!isTransaction(from)) return void internalsOf(from);
  const writer = remembers ? writerOf(from) : existingWriter(from);
  if (writer === undefined) return undefined;
  return {
    inTurn: (read, start) => writer.inTurn(layout, read, start),
    remember: (key, found) => writer.replaced.remember(key, found),
  };
}

/** The stored bytes of a record. */
export async function readRecord(
  from: Reader | TxnClient,
  layout: Layout,
  key: Key,
  options: ReadOptions & SnapshotOptions = {},
): Promise<Versioned | undefined> {
  const observer = observerOf(from, layout, true);
  const read = (): Promise<Versioned | undefined> => from.getWithCommitTs(keyToBytes(key), options);
  const found = await (observer?.inTurn({ keys: [key], options }, read) ?? read());
  observer?.remember(key, found);
  return found;
}

/** The number of records that a scan of the range would return. It fetches only their keys. */
export function countRecords(
  from: Reader | TxnClient,
  layout: Layout,
  { start, end }: KeyRange,
  options: ScanOptions & SnapshotOptions = {},
): Promise<number> {
  const bounds = { start: keyToBytes(start), end: keyToBytes(start < end ? end : start) };
  const scan = { ...options, ...bounds, keysOnly: true, pageSize: options.pageSize ?? COUNT_KEYS };
  const read = async (): Promise<number> => {
    let count = 0;
    const pages = scanPages(from, scan);
    if (pages === undefined) for await (const _ of from.scan(scan)) count += 1;
    for (let page; (page = pages?.next()) !== undefined;) {
      const pairs = await page;
      if (pairs.length > 0) pages!.observeUpTo(pairs.at(-1)!.key);
      count += pairs.length;
    }
    return count;
  };
  return observerOf(from, layout, false)?.inTurn({ options }, read) ?? read();
}

function write(to: Target, given: RecordWrite & { readonly options: WriteOptions }): Promise<void> {
  if (!isClient(to)) return writerOf(to).write(given);
  const body = async (t: Transaction): Promise<void> => await writerOf(t).write(given);
  internalsOf(to);
  return to.transaction(body, withoutExpiry(given.options));
}
