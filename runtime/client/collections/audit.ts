/** Compares the records of a collection with the entries of an index. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Pair } from "../../../engine/client/bytes.ts";
import type { ReadOptions, Snapshot } from "../../../engine/client/reads/snapshot.ts";
import type { TxnClient } from "../../../engine/client/txn/txn-client.ts";
import { versionOf } from "../typed/version-header.ts";
import type { IndexLayout } from "./layout.ts";
import { getPairs, inBatches, type Reader } from "./reads.ts";
import type { IndexCheck, MaintenanceOptions } from "./types.ts";
import type { Duplicate } from "./writer.ts";

export interface RecordAudit {
  /** By the key of each missing entry, its record. */
  readonly missing: ReadonlyMap<Key, Pair>;
  readonly duplicates: readonly Duplicate[];
}

/** The records of one read. Their size is not known in advance. */
const RECORDS_AT_ONCE = 64;

export async function auditRecords(
  index: IndexLayout,
  reader: Reader,
  records: readonly Pair[],
  options: ReadOptions,
): Promise<RecordAudit> {
  const { collection } = index;
  const wanted = records.flatMap((record) => {
    collection.keyOf(record.key);
    const entry = index.entryOf(record.key, collection.values.decode(record.key, record.value));
    return entry === undefined ? [] : [{ entry, record }];
  });
  const found = await getPairs(
    reader,
    wanted.map(({ entry }) => entry),
    options,
  );
  const missing = new Map<Key, Pair>();
  const duplicates: Duplicate[] = [];
  for (const { entry, record } of wanted) {
    const pair = found.get(entry);
    let owner = pair && index.recordOf(pair);
    if (owner === record.key && pair?.expiresAtMs === record.expiresAtMs) continue;
    if (
      owner !== undefined &&
      !index.belongsTo(entry, (await getPairs(reader, [owner], options)).get(owner))
    )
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
  for (let at = 0; at < entries.length; at += RECORDS_AT_ONCE) {
    const part = entries.slice(at, at + RECORDS_AT_ONCE);
    const records = await getPairs(
      reader,
      part.map((entry) => index.recordOf(entry)),
      options,
    );
    for (const entry of part)
      if (!index.belongsTo(entry.key, records.get(index.recordOf(entry)))) stale.push(entry.key);
  }
  return stale;
}

export const isMigrated = ({ collection }: IndexLayout, record: Pair): boolean =>
  Math.max(1, versionOf(record.value)) < collection.version;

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

/** Each batch reads one snapshot, so concurrent writes through the collection count as nothing. */
export async function check(
  index: IndexLayout,
  from: Snapshot | TxnClient,
  { timeoutMs, signal, priority }: MaintenanceOptions,
): Promise<IndexCheck> {
  const { collection, name } = index;
  const options = { timeoutMs, signal, priority };
  const counts = { missing: 0, stale: 0, duplicates: 0 };
  const audit = (reader: Reader, batch: readonly Pair[]) =>
    auditRecords(index, reader, batch, options);
  for await (const found of inBatches(from, { ...collection.records }, options, audit)) {
    counts.missing += found.missing.size;
    counts.duplicates += found.duplicates.length;
  }
  const stale = (reader: Reader, batch: readonly Pair[]) =>
    staleEntries(index, reader, batch, options);
  for await (const keys of inBatches(from, collection.entriesOf(name), options, stale))
    counts.stale += keys.length;
  return counts;
}
