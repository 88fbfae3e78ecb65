/**
 * `batchGet` for a caller that has the engine's keys, and would only convert them to bytes and
 * back.
 */
import type { Key } from "../../base/bytes.ts";
import { KeyBatch } from "../reads/key-batch.ts";
import type { Pair } from "../bytes.ts";
import { type ReadOptions, Snapshot, type SnapshotOptions } from "../reads/snapshot.ts";
import { Transaction } from "./transaction.ts";
import { TxnClient } from "./txn-client.ts";

/** As they were before an application could replace them. */
const METHODS: readonly unknown[] = [Snapshot, Transaction, TxnClient].map(({ prototype }) =>
  Reflect.get(prototype, "batchGet"),
);

/** Returns undefined if `reader` is a wrapper, which must get bytes. */
export function batchGetKeys(
  reader: Snapshot | Transaction | TxnClient,
  keys: readonly Key[],
  options: ReadOptions & SnapshotOptions,
): Promise<ReadonlyMap<Key, Pair>> | undefined {
  if (!METHODS.includes(Reflect.get(reader, "batchGet"))) return undefined;
  return reader.batchGet(new KeyBatch(keys) as never, options) as never;
}
