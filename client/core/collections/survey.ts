/**
 * Compares a whole index with its records, and reads each record only once if they agree.
 *
 * Fetching the record of each entry would read a record as often as it has entries. So the survey
 * divides the records into groups by a hash of their keys, and counts for each group the entries
 * that its records have confirmed, and those that point to them. In one snapshot the former are
 * among the latter. Therefore only a group with different counts has a stale entry.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import type { Snapshot } from "../reads/snapshot.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { auditRecords, staleEntries } from "./audit.ts";
import { inBatches, isClient, isolated, type Reader } from "./batches.ts";
import { EntryMemory, fingerprintOf } from "./entry-memory.ts";
import type { Duplicate } from "./errors.ts";
import type { IndexLayout } from "./layout.ts";
import { internalsOf } from "./targets.ts";
import type { IndexCheck, MaintenanceOptions } from "./types.ts";

/** The counts of `check`, and the first duplicates. */
export interface IndexAudit extends Omit<IndexCheck, "duplicateRecords"> {
  readonly listed: readonly Duplicate[];
}

export interface Survey extends Omit<IndexAudit, "stale"> {
  readonly records: number;
  /** Whether an entry may be stale. It is undefined if none is. */
  readonly isSuspect: ((entry: Pair) => boolean) | undefined;
}

const MAX_LISTED_DUPLICATES = 1000;
const GROUPS = 1 << 16;

/** `onRecords` gets the number of the records that are done. */
export async function surveyIndex(
  from: Snapshot | TxnClient,
  index: IndexLayout,
  { timeoutMs, signal, priority }: MaintenanceOptions,
  onRecords?: (done: number) => void,
): Promise<Survey> {
  const options = { timeoutMs, signal, priority };
  let source: Snapshot | TxnClient = isClient(from)
    ? await from.snapshot(undefined, options)
    : from;
  const snapshot = source;
  // A client outlasts the life time of old versions with a new snapshot for each batch.
  async function* pass<Result>(
    range: KeyRange,
    work: (reader: Reader, batch: readonly Pair[]) => Promise<Result>,
    indexes?: readonly IndexLayout[],
  ): AsyncGenerator<Result, void, undefined> {
    for (const cursor = { ...range }; ; source = from)
      try {
        return yield* inBatches(source, cursor, retryOf(options), work, indexes);
      } catch (error) {
        const isExpired = error instanceof ClientError && error.reason === "expired";
        if (!isExpired || source === from) throw error;
      }
  }
  /** By group: the entries that point to its records, less those that these have confirmed. */
  const surplus = new Map<number, number>();
  const add = (record: Key, count: number): void => {
    const group = groupOf(record);
    const sum = (surplus.get(group) ?? 0) + count;
    if (sum === 0) surplus.delete(group);
    else surplus.set(group, sum);
  };
  const counts = { records: 0, missing: 0, duplicates: 0 };
  const listed: Duplicate[] = [];
  const audit = async (reader: Reader, batch: readonly Pair[]) => ({
    records: batch.length,
    ...(await auditRecords(index, reader, batch, options)),
  });
  for await (const found of pass(index.collection.records, audit, [index])) {
    for (const record of found.confirmed) add(record, -1);
    counts.missing += found.missing.size;
    counts.duplicates += found.duplicates.length;
    listed.push(...found.duplicates.slice(0, MAX_LISTED_DUPLICATES - listed.length));
    counts.records += found.records;
    onRecords?.(counts.records);
  }
  if (source === snapshot)
    for await (const entries of pass(index.entries, (_, batch) => Promise.resolve(batch)))
      for (const entry of entries) add(index.recordOf(entry), 1);
  if (source !== snapshot) return { ...counts, listed, isSuspect: () => true };
  const isSuspect = (entry: Pair): boolean => surplus.has(groupOf(index.recordOf(entry)));
  return { ...counts, listed, isSuspect: surplus.size > 0 ? isSuspect : undefined };
}

/** Each batch reads one snapshot, so concurrent writes through the collection count as nothing. */
export async function checkIndex(
  given: Snapshot | TxnClient,
  index: IndexLayout,
  { timeoutMs, signal, priority }: MaintenanceOptions = {},
): Promise<IndexAudit> {
  internalsOf(given);
  const from = isolated(given);
  const options = { timeoutMs, signal, priority };
  const { missing, duplicates, listed, isSuspect } = await surveyIndex(from, index, options);
  const found = { missing, stale: 0, duplicates, listed };
  if (isSuspect === undefined) return found;
  const memory = new EntryMemory();
  const select = (reader: Reader, batch: readonly Pair[]) =>
    staleEntries(index, reader, batch.filter(isSuspect), options, memory);
  for await (const keys of inBatches(from, { ...index.entries }, retryOf(options), select))
    found.stale += keys.length;
  return found;
}

const groupOf = (record: Key): number => fingerprintOf(record) % GROUPS;

const retryOf = (options: MaintenanceOptions): RetryOptions => ({
  ...options,
  isolation: "snapshot",
});
