/**
 * `batchGet` and `scan` for a caller that uses the engine's keys, and would only convert them to
 * bytes and back.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { KeyBatch } from "../../../engine/client/reads/key-batch.ts";
import type { Pair } from "../../../engine/client/bytes.ts";
import {
  type ReadOptions,
  type ScanOptions,
  Snapshot,
  type SnapshotOptions,
} from "../../../engine/client/reads/snapshot.ts";
import { type Pages, pagesOf } from "../../../engine/client/routing/paging.ts";
import { Transaction } from "../../../engine/client/txn/transaction.ts";
import { TxnClient } from "../../../engine/client/txn/txn-client.ts";

const methodsOf = (name: string): readonly unknown[] =>
  [Snapshot, Transaction, TxnClient].map(({ prototype }) => Reflect.get(prototype, name));

// As they were before an application could replace them.
const BATCH_GETS = methodsOf("batchGet");
const SCANS = methodsOf("scan");

/** Returns undefined if `reader` is a wrapper, which must get bytes. */
export function batchGetKeys(
  reader: Snapshot | Transaction | TxnClient,
  keys: readonly Key[],
  options: ReadOptions & SnapshotOptions,
): Promise<ReadonlyMap<Key, Pair>> | undefined {
  if (!BATCH_GETS.includes(Reflect.get(reader, "batchGet"))) return undefined;
  return reader.batchGet(new KeyBatch(keys) as never, options) as never;
}

/** Returns undefined if `reader` is a wrapper, which may keep the iterator and use it too. */
export function scanPages(
  reader: Snapshot | Transaction | TxnClient,
  options: ScanOptions & SnapshotOptions,
): Pages | undefined {
  return SCANS.includes(Reflect.get(reader, "scan")) ? pagesOf(reader.scan(options)) : undefined;
}
