/** The calls of a collection on its records. With a client, a write is a transaction of its own. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { ReadOptions, SnapshotOptions, Versioned } from "../reads/snapshot.ts";
import type { Transaction } from "../txn/transaction.ts";
import { type RetryOptions, type TxnClient, withoutExpiry } from "../txn/txn-client.ts";
import type { PutOptions } from "../writes/transaction-options.ts";
import { isClient, isTransaction, type Reader } from "./batches.ts";
import { encodeForPut } from "./changes.ts";
import type { Layout } from "./layout.ts";
import type { ReadObserver } from "./read-observer.ts";
import type { RecordWrite } from "./record-write.ts";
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
  const { bytes, complete } = encodeForPut(layout, key, value);
  return write(to, { type: "put", layout, key, bytes, complete, options });
}

export function insertRecord<Value>(
  to: Target,
  layout: Layout<Value>,
  key: Key,
  value: Value,
  options: WriteOptions = {},
): Promise<void> {
  const { bytes, complete } = encodeForPut(layout, key, value);
  return write(to, { type: "insert", layout, key, bytes, complete, options });
}

export function deleteRecord(
  to: Target,
  layout: Layout,
  key: Key,
  options: RetryOptions = {},
): Promise<void> {
  return write(to, { type: "delete", layout, key, bytes: undefined, options });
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

function write(to: Target, given: RecordWrite & { readonly options: WriteOptions }): Promise<void> {
  if (!isClient(to)) return writerOf(to).write(given);
  const body = async (t: Transaction): Promise<void> => await writerOf(t).write(given);
  internalsOf(to);
  return to.transaction(body, withoutExpiry(given.options));
}
