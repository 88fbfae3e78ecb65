/** Compares the records of a collection with the entries of an index. */
import type { Key } from "../../base/bytes.ts";
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import type { Pairs } from "../reads/internals.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { getPairs } from "../txn/unconverted-reads.ts";
import { BATCH_KEYS, inBatches, isolated, readBatch, type Reader, stepOptions } from "./batches.ts";
import type { Duplicate } from "./errors.ts";
import { FetchSize } from "./fetch-size.ts";
import type { IndexLayout } from "./layout.ts";
import { internalsOf } from "./targets.ts";
import type { IndexCheck, MaintenanceOptions } from "./types.ts";

export interface RecordAudit {
  /** By the key of each missing entry, its record. */
  readonly missing: ReadonlyMap<Key, Pair>;
  readonly duplicates: readonly Duplicate[];
}

/** The counts of `check`, and the first duplicates. */
export interface IndexAudit extends Omit<IndexCheck, "duplicateRecords"> {
  readonly listed: readonly Duplicate[];
}

const MAX_LISTED_DUPLICATES = 1000;

export async function auditRecords(
  index: IndexLayout,
  reader: Reader,
  records: readonly Pair[],
  options: ReadOptions,
): Promise<RecordAudit> {
  const { codec } = index.collection;
  const wanted = records.flatMap((record) => {
    codec.checkKey(record.key);
    const entries = index.entriesOf(record.key, codec.decode(record.key, record.value));
    return Array.from(entries, (entry) => ({ entry, record }));
  });
  const read = async (keys: readonly Key[]): Promise<Pairs> =>
    keys.length === 0 ? new Map() : await getPairs(reader, keys, options);
  const found = await read(wanted.map(({ entry }) => entry));
  const missing = new Map<Key, Pair>();
  const duplicates: Duplicate[] = [];
  for (const { entry, record } of wanted) {
    const pair = found.get(entry);
    let owner = pair && index.recordOf(pair);
    if (owner === record.key && pair?.expiresAtMs === record.expiresAtMs) continue;
    // A stale entry does not make its value taken.
    if (owner !== undefined && !index.entriesOfPair((await read([owner])).get(owner)).has(entry))
      owner = undefined;
    owner ??= missing.get(entry)?.key;
    if (owner === undefined || owner === record.key) missing.set(entry, record);
    else duplicates.push({ entry, record: record.key, owner });
  }
  return { missing, duplicates };
}

/** The keys of those of `entries` that belong to no record. */
export async function staleEntries(
  index: IndexLayout,
  reader: Reader,
  entries: readonly Pair[],
  options: ReadOptions,
): Promise<Key[]> {
  const stale: Key[] = [];
  const size = new FetchSize(internalsOf(reader).cluster, index.collection);
  for (let at = 0; at < entries.length;) {
    const part = entries.slice(at, (at += size.records));
    const keys = part.map((entry) => index.recordOf(entry));
    const records = await getPairs(reader, keys, options);
    size.observe(records.values());
    const wanted = new Map([...records].map(([key, pair]) => [key, index.entriesOfPair(pair)]));
    for (const entry of part)
      if (wanted.get(index.recordOf(entry))?.has(entry.key) !== true) stale.push(entry.key);
  }
  return stale;
}

const isMigrated = ({ collection }: IndexLayout, record: Pair): boolean =>
  Math.max(1, collection.codec.versionOf(record.value)) < collection.version;

/** Whether a migration seems to change the entry of one of `records`. */
export async function changesEntries(
  index: IndexLayout,
  reader: Reader,
  records: readonly Pair[],
  options: ReadOptions,
): Promise<boolean> {
  const migrated = records.filter((record) => isMigrated(index, record));
  const { missing, duplicates } = await auditRecords(index, reader, migrated, options);
  return missing.size + duplicates.length > 0;
}

/** False also if the records or the entries need more than one batch. */
export async function isExact(
  index: IndexLayout,
  reader: Reader,
  given: ReadOptions,
): Promise<boolean> {
  const options = stepOptions(given);
  const scan = { ...options, limit: BATCH_KEYS };
  const records = await readBatch(reader, index.collection.records, scan);
  const entries = await readBatch(reader, index.entries, scan);
  if (records.isFull || entries.isFull) return false;
  try {
    const { missing, duplicates } = await auditRecords(index, reader, records.pairs, options);
    const stale = await staleEntries(index, reader, entries.pairs, options);
    return missing.size + duplicates.length + stale.length === 0;
  } catch (error) {
    if (error instanceof ClientError && error.reason === "misuse") return false;
    throw error;
  }
}

/** Each batch reads one snapshot, so concurrent writes through the collection count as nothing. */
export async function checkIndex(
  given: Snapshot | TxnClient,
  index: IndexLayout,
  { timeoutMs, signal, priority }: MaintenanceOptions = {},
): Promise<IndexAudit> {
  internalsOf(given);
  const { collection } = index;
  const from = isolated(given);
  const options = { timeoutMs, signal, priority };
  const retry = { ...options, isolation: "snapshot" } as const;
  const counts = { missing: 0, stale: 0, duplicates: 0 };
  const listed: Duplicate[] = [];
  const audit = (reader: Reader, batch: readonly Pair[]) =>
    auditRecords(index, reader, batch, options);
  for await (const found of inBatches(from, { ...collection.records }, retry, audit, [index])) {
    counts.missing += found.missing.size;
    counts.duplicates += found.duplicates.length;
    listed.push(...found.duplicates.slice(0, MAX_LISTED_DUPLICATES - listed.length));
  }
  const stale = (reader: Reader, batch: readonly Pair[]) =>
    staleEntries(index, reader, batch, options);
  for await (const keys of inBatches(from, { ...index.entries }, retry, stale))
    counts.stale += keys.length;
  return { ...counts, listed };
}
