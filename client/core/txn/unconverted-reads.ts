/**
 * `batchGet` and `scan` for a caller that uses the engine's keys, and would only convert them to
 * bytes and back. A program's wrapper, or a reader from another copy of the package, is called
 * through its public methods instead.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { checkKeySize, type KeyValue, type Pair } from "../bytes.ts";
import {
  INTERNALS,
  type Pairs,
  type ReaderInternals,
  type StoredPair,
  userPairs,
} from "../reads/internals.ts";
import { type ReadOptions, type ScanOptions, Snapshot } from "../reads/snapshot.ts";
import type { SnapshotOptions } from "../reads/snapshot.ts";
import { type Pages, pagesOf } from "../routing/paging.ts";
import { Transaction } from "./transaction.ts";
import { TxnClient } from "./txn-client.ts";

type AnyReader = Snapshot | Transaction | TxnClient;
type Options = ReadOptions & SnapshotOptions;

const methodsOf = (name: string): readonly unknown[] =>
  [Snapshot, Transaction, TxnClient].map(({ prototype }) => Reflect.get(prototype, name));

// The methods as they were before an application could replace them.
const BATCH_GETS = methodsOf("batchGet");
const SCANS = methodsOf("scan");

/** The pairs of those keys that exist. A wrapper gives no commit timestamps. */
export async function getPairs(
  reader: AnyReader,
  keys: readonly Key[],
  options: Options,
  needCommitTs: boolean = false,
): Promise<Pairs> {
  if (!BATCH_GETS.includes(Reflect.get(reader, "batchGet"))) {
    const pairs = (await reader.batchGet(keys.map(keyToBytes), options)).map(pairOf);
    return new Map(pairs.map((pair) => [pair.key, pair]));
  }
  const source = internalsOf(reader);
  const { cluster } = source;
  let found: Pairs | undefined;
  await cluster.trace("batchGet", undefined, async () => {
    for (const key of keys) checkKeySize(key.length);
    found = await (keys.length === 1 && reader instanceof Snapshot
      ? getOne(reader, keys[0]!, options, needCommitTs)
      : source.getPairs([...new Set(keys)], options, needCommitTs));
    // The subscribers of the tracing channel get the result of the public method.
    return cluster.ports.observer?.isTraced?.() === true ? userPairs(found) : undefined;
  });
  return found!;
}

/** Returns undefined if `reader` is a wrapper, which may keep the iterator and use it too. */
export function scanPages(
  reader: AnyReader,
  options: ScanOptions & SnapshotOptions,
): Pages | undefined {
  return SCANS.includes(Reflect.get(reader, "scan")) ? pagesOf(reader.scan(options)) : undefined;
}

/** The number of pairs that a scan would return. */
export async function countKeys(
  reader: AnyReader,
  options: ScanOptions & SnapshotOptions,
): Promise<number> {
  const scan = { ...options, keysOnly: true };
  const pages = scanPages(reader, scan);
  if (pages !== undefined) return await pages.count();
  let count = 0;
  for await (const _ of reader.scan(scan)) count += 1;
  return count;
}

export const pairOf = (pair: KeyValue): Pair => ({
  expiresAtMs: 0,
  ...pair,
  key: keyFromBytes(pair.key),
});

/** A get costs the client and the store less than a batch of one key. */
async function getOne(
  snapshot: Snapshot,
  key: Key,
  options: Options,
  needCommitTs: boolean,
): Promise<Pairs> {
  const response = await snapshot.getVersion(snapshot.backoff(options), key, needCommitTs);
  const { notFound, value, expiresAtMs, commitTs } = response;
  const pairs = new Map<Key, StoredPair>();
  return notFound ? pairs : pairs.set(key, { key, value, expiresAtMs, commitTs });
}

const internalsOf = (reader: object): ReaderInternals<Options> =>
  (reader as { [INTERNALS](): ReaderInternals<Options> })[INTERNALS]();
