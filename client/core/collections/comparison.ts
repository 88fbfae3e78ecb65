/**
 * Compares all records with their entries, for a function whose text the index does not know.
 *
 * A changed function may differ in records that no sample has. But a minifier gives a function a
 * new text at each deployment, so a new text alone must refuse nothing. The definition therefore
 * lists digests of the texts that have passed a whole comparison. For any other text, the first
 * call compares a small collection at once, and the connection compares all records in the
 * background. That adds the digest, or marks the index, because the calls that were allowed in the
 * meantime may have written entries of the new function.
 */
import { keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import { TIMEOUT_MS } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { Snapshot } from "../reads/snapshot.ts";
import { type RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { countKeys, getPairs } from "../txn/unconverted-reads.ts";
import { COUNT_KEYS, readBatch, withFewEntries } from "./batches.ts";
import { changeIndex } from "./definition.ts";
import type { Entries } from "./entries.ts";
import { EntryMemory } from "./entry-memory.ts";
import { FetchSize } from "./fetch-size.ts";
import type { IndexLayout } from "./layout.ts";
import { withMark } from "./marks.ts";
import { type Check, computedFor, ignoringLocks, isWrong, pointsTo } from "./samples.ts";
import type { Suspect } from "./samples.ts";
import { CHANGED, isComplete, type StoredIndex, withFunction } from "./stored-index.ts";

/** How one comparison reads. */
interface Pass {
  readonly check: Omit<Check, "snapshot">;
  /** The snapshot of the next batch. */
  readonly snapshotOf: () => Promise<Snapshot>;
  /** Gets each batch of records or entries. The comparison ends if it returns false. */
  readonly goesOn: (pairs: readonly Pair[], areRecords: boolean) => boolean;
  /** Set if all batches have one snapshot. Equal counts then show that no entry is surplus. */
  readonly countEntries?: (limit: number) => Promise<number>;
}

/** A first call compares a collection of at most this size. That takes about 0.2 s. */
export const SMALL_RECORDS = 10_000;
const SMALL_BYTES = 16 << 20;
/** The share of the call's timeout that this may take. */
const SHARE_OF_TIMEOUT = 0.25;
const BATCH = 512;
/** No request can bound its reply in bytes, and small records may be followed by large ones. */
const MAX_FETCHED_RECORDS = 128;

/** The first mismatch in a small collection. A lock or a slow store ends the search. */
export async function compareIfSmall(check: Check): Promise<Suspect | undefined> {
  const { cluster, index, snapshot } = check;
  const { clock } = cluster.ports;
  const timeoutMs = SHARE_OF_TIMEOUT * (check.options.timeoutMs ?? TIMEOUT_MS);
  const endMs = clock.nowMs() + timeoutMs;
  const options = { ...check.options, timeoutMs };
  const reader = ignoringLocks(cluster, snapshot.timestamp);
  const count = ({ start, end }: KeyRange, limit: number): Promise<number> =>
    countKeys(reader, {
      ...options,
      start: keyToBytes(start),
      end: keyToBytes(end),
      limit,
      pageSize: COUNT_KEYS,
    });
  let bytes = 0;
  try {
    if ((await count(index.collection.records, SMALL_RECORDS + 1)) > SMALL_RECORDS)
      return undefined;
    return await firstMismatch({
      check: { ...check, options },
      snapshotOf: () => Promise.resolve(snapshot),
      countEntries: (limit) => count(index.entries, limit),
      goesOn(pairs) {
        for (const { key, value } of pairs) bytes += key.length + value.length;
        return bytes < SMALL_BYTES && clock.nowMs() < endMs;
      },
    });
  } catch (error) {
    if (error instanceof ClientError && error.reason === "timeout") return undefined;
    throw error;
  }
}

/** The first mismatch among all records and entries. `onRecords` gets the number that is done. */
export function compareAll(
  client: TxnClient,
  check: Omit<Check, "snapshot">,
  onRecords?: (done: number) => void,
): Promise<Suspect | undefined> {
  let done = 0;
  return firstMismatch({
    check,
    // A new snapshot for each batch outlasts the life time of old versions.
    snapshotOf: () => client.snapshot(undefined, check.options),
    goesOn(pairs, areRecords) {
      if (areRecords) onRecords?.((done += pairs.length));
      return true;
    },
  });
}

/** Compares all records at a low priority, and stores the result if the user may write it. */
export async function compareInBackground(
  { cluster, index, stored }: Check,
  onMismatch: (offender: Suspect) => void,
): Promise<void> {
  const client = new TxnClient(cluster);
  const options: RetryOptions = { priority: "low" };
  const offender = await compareAll(client, { cluster, index, stored, options });
  if (offender !== undefined) onMismatch(offender);
  await storeComparison(client, index, stored, offender === undefined, options);
}

/** Does nothing if the index has been repaired, marked or dropped since `compared` was read. */
export async function storeComparison(
  client: TxnClient,
  index: IndexLayout,
  compared: StoredIndex,
  hasPassed: boolean,
  options: RetryOptions,
): Promise<void> {
  const outdated = new Error("the comparison is outdated");
  await changeIndex(
    client,
    index.collection,
    { ...options, isolation: "snapshot" },
    {
      name: index.name,
      change(old, t) {
        if (old?.id !== compared.id || old.repaired !== compared.repaired || !isComplete(old))
          throw outdated;
        return hasPassed ? withFunction(old, index) : withMark(old, CHANGED, t.startTs);
      },
    },
  ).catch((error: unknown) => {
    if (error !== outdated) throw error;
  });
}

async function firstMismatch(pass: Pass): Promise<Suspect | undefined> {
  const { cluster, index, options } = pass.check;
  const memory = new EntryMemory();
  const size = new FetchSize(cluster, index.collection);
  let isEnded = false;
  let confirmed = 0;

  async function search(
    range: KeyRange,
    suspectsIn: (reader: Snapshot, pairs: readonly Pair[]) => Promise<readonly Suspect[]>,
  ): Promise<Suspect | undefined> {
    const areRecords = range === index.collection.records;
    for (let { start } = range; !isEnded;) {
      const snapshot = await pass.snapshotOf();
      // The lock of an unrelated record must not hold the search up. `isWrong` minds locks.
      const reader = ignoringLocks(cluster, snapshot.timestamp, options);
      const limit = areRecords ? BATCH : Math.min(MAX_FETCHED_RECORDS, size.records);
      const batch = await readBatch(
        reader,
        { ...range, start },
        { ...options, limit, pageSize: limit },
      );
      const { pairs, isFull } = areRecords ? withFewEntries(batch, [index]) : batch;
      if (areRecords) size.observe(pairs);
      for (const suspect of pairs.length === 0 ? [] : await suspectsIn(reader, pairs))
        if (await isWrong({ ...pass.check, snapshot }, suspect)) return suspect;
      isEnded = !pass.goesOn(pairs, areRecords);
      if (!isFull) break;
      start = keyAfter(pairs.at(-1)!.key);
    }
    return undefined;
  }

  async function lackingEntries(reader: Snapshot, records: readonly Pair[]): Promise<Suspect[]> {
    const computed = records.flatMap((record) => computedFor(index, record) ?? []);
    const found = await getPairs(
      reader,
      computed.flatMap(({ entries }) => [...entries]),
      options,
    );
    confirmed += found.size;
    return computed
      .filter(({ record, entries }) =>
        [...entries].some((entry) => !pointsTo(index, found.get(entry), record.key)),
      )
      .map(({ record }) => ({ record: record.key }));
  }

  async function surplusEntries(reader: Snapshot, entries: readonly Pair[]): Promise<Suspect[]> {
    const suspects = entries.map((pair) => ({ record: index.recordOf(pair), entry: pair.key }));
    const keys = suspects.map(({ record }) => record);
    const records = await getPairs(reader, keys, options, true);
    size.observe(records.values());
    return suspects.filter(({ record: key, entry }) => {
      const record = records.get(key);
      if (record === undefined) return false;
      // A record that the codec rejects has no known entries, so it is no suspect.
      const compute = (): Entries => computedFor(index, record)?.entries ?? new Set([entry]);
      return !memory.has(`${record.commitTs} ${key}`, entry, compute);
    });
  }

  const lacking = await search(index.collection.records, lackingEntries);
  if (lacking !== undefined || isEnded) return lacking;
  if ((await pass.countEntries?.(confirmed + 1)) === confirmed) return undefined;
  return await search(index.entries, surplusEntries);
}
