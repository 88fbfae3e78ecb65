/** Compares the records of a collection with the entries of an index. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import type { Pairs } from "../reads/internals.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import { getPairs } from "../txn/unconverted-reads.ts";
import { BATCH_KEYS, readBatch, type Reader, stepOptions } from "./batches.ts";
import type { Entries } from "./entries.ts";
import { EntryMemory } from "./entry-memory.ts";
import type { Duplicate } from "./errors.ts";
import { FetchSize } from "./fetch-size.ts";
import type { IndexLayout } from "./layout.ts";
import { internalsOf } from "./targets.ts";

export interface RecordAudit {
  /** By the key of each missing entry, its record. */
  readonly missing: ReadonlyMap<Key, Pair>;
  readonly duplicates: readonly Duplicate[];
  /** The key of a record, once for each of its entries that exists and points to it. */
  readonly confirmed: readonly Key[];
}

/** Throws if the codec or the index rejects the record. */
export function wantedEntries(index: IndexLayout, { key, value }: Pair): Entries {
  const { codec } = index.collection;
  codec.checkKey(key);
  return index.entriesOf(key, codec.decode(key, value));
}

export async function auditRecords(
  index: IndexLayout,
  reader: Reader,
  records: readonly Pair[],
  options: ReadOptions,
): Promise<RecordAudit> {
  const wanted = records.flatMap((record) =>
    Array.from(wantedEntries(index, record), (entry) => ({ entry, record })),
  );
  const read = async (keys: readonly Key[]): Promise<Pairs> =>
    keys.length === 0 ? new Map() : await getPairs(reader, keys, options);
  const found = await read(wanted.map(({ entry }) => entry));
  const missing = new Map<Key, Pair>();
  const duplicates: Duplicate[] = [];
  const confirmed: Key[] = [];
  for (const { entry, record } of wanted) {
    const pair = found.get(entry);
    let owner = pair && index.recordOf(pair);
    if (owner === record.key) confirmed.push(owner);
    if (owner === record.key && pair?.expiresAtMs === record.expiresAtMs) continue;
    // A stale entry does not make its value taken.
    if (owner !== undefined && !index.entriesOfPair((await read([owner])).get(owner)).has(entry))
      owner = undefined;
    owner ??= missing.get(entry)?.key;
    if (owner === undefined || owner === record.key) missing.set(entry, record);
    else duplicates.push({ entry, record: record.key, owner });
  }
  return { missing, duplicates, confirmed };
}

/** The keys of those of `entries` that belong to no record. */
export async function staleEntries(
  index: IndexLayout,
  reader: Reader,
  entries: readonly Pair[],
  options: ReadOptions,
  memory: EntryMemory = new EntryMemory(),
): Promise<Key[]> {
  const stale: Key[] = [];
  const size = new FetchSize(internalsOf(reader).cluster, index.collection);
  for (let at = 0; at < entries.length;) {
    const part = entries.slice(at, (at += size.records));
    const keys = part.map((entry) => index.recordOf(entry));
    const records = await getPairs(reader, keys, options, true);
    size.observe(records.values());
    for (const [i, { key: entry }] of part.entries()) {
      const record = records.get(keys[i]!);
      // A record may change between two batches, so the memory needs to know its version.
      const compute = (): Entries => index.entriesOfPair(record);
      const isWanted = record?.commitTs
        ? memory.has(`${record.commitTs} ${record.key}`, entry, compute)
        : compute().has(entry);
      if (!isWanted) stale.push(entry);
    }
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
