/** Compares some records of a collection with their entries in a complete index. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import { LockResolver } from "../locks/resolver.ts";
import { ignoresLocks } from "../reads/internals.ts";
import { type ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import { getPairs } from "../txn/unconverted-reads.ts";
import { type Batch, BATCH_BYTES, BATCH_KEYS, readBatch, withFewEntries } from "./batches.ts";
import { stateOf } from "./connection-state.ts";
import { readDefinition } from "./definition.ts";
import type { Entries } from "./entries.ts";
import { FetchSize } from "./fetch-size.ts";
import type { IndexLayout } from "./layout.ts";
import { unlessDenied } from "./nesting.ts";
import { isComplete, type StoredIndex, storedOf } from "./stored-index.ts";

/** The comparison of a program's `index` with the `stored` one. */
export interface Check {
  readonly cluster: Cluster;
  readonly index: IndexLayout;
  readonly stored: StoredIndex;
  /** A snapshot of committed data, without the buffered writes of any transaction. */
  readonly snapshot: Snapshot;
  readonly options: ReadOptions;
}

/** A record that seems to lack an entry, or seems not to give the `entry` that points to it. */
export interface Suspect {
  readonly record: Key;
  readonly entry?: Key;
}

export interface Sample {
  /** The first suspect that `isWrong` has confirmed. */
  readonly offender: Suspect | undefined;
  readonly isEmpty: boolean;
  /** A few of the records, with the entries that the function has given them. */
  readonly witnesses: readonly Computed[];
}

/** The first records of a collection, and its last ones in descending order. They may overlap. */
export interface Ends {
  readonly first: Batch;
  readonly last: Batch;
}

export interface Computed {
  readonly record: Pair;
  readonly entries: Entries;
}

/** A sample has the first batch of records, so many last ones, and those of so many entries. */
const LAST_RECORDS = 64;
const FIRST_ENTRIES = 64;
/** Only ignored locks and noted duplicates give false suspects. */
const MAX_SUSPECTS = 16;
/** How long a read of the sample waits for locks. */
const MAX_WAIT_MS = 1000;
const MAX_WITNESSES = 8;
const MAX_WITNESS_BYTES = 4096;

/** A user whose grants cover only some records has no sample. Its calls still compare those. */
export async function compareSample(check: Check): Promise<Sample> {
  const sample = await takeSample(check).catch(unlessDenied);
  return sample ?? { offender: undefined, isEmpty: false, witnesses: [] };
}

async function takeSample(check: Check): Promise<Sample> {
  const { cluster, snapshot, options } = check;
  const timeoutMs = Math.min(MAX_WAIT_MS, (options.timeoutMs ?? Infinity) / 4);
  const { suspects, ...sample } = await suspectsIn({
    ...check,
    options: { ...options, timeoutMs },
  }).catch((error: unknown) => {
    if (!(error instanceof ClientError) || error.reason !== "timeout") throw error;
    // The lock of an unrelated record must not fail the call. The sample then misses its commit.
    return suspectsIn({ ...check, snapshot: ignoringLocks(cluster, snapshot.timestamp) });
  });
  for (const suspect of suspects.slice(0, MAX_SUSPECTS))
    if (await isWrong(check, suspect)) return { ...sample, offender: suspect };
  return { ...sample, offender: undefined };
}

async function suspectsIn(
  check: Check,
): Promise<Omit<Sample, "offender"> & { readonly suspects: readonly Suspect[] }> {
  const { index, snapshot, options } = check;
  const [listed, ends] = await Promise.all([
    readBatch(snapshot, index.entries, { ...options, limit: FIRST_ENTRIES }),
    endsOf(check),
  ]);
  const known = new Map(listed.pairs.map((pair) => [pair.key, pair]));
  const compute = async (pairs: readonly Pair[]): Promise<readonly Computed[]> => {
    const all = pairs.flatMap((record) => computedFor(index, record) ?? []);
    const wanted = all.flatMap(({ entries }) => [...entries].filter((entry) => !known.has(entry)));
    if (wanted.length > 0)
      for (const [key, pair] of await getPairs(snapshot, wanted, options)) known.set(key, pair);
    return all;
  };
  const first = withFewEntries(ends.first, [index]);
  const lastKey = first.pairs.at(-1)?.key ?? "";
  const last = withFewEntries(ends.last, [index]).pairs.filter(({ key }) => key > lastKey);
  const records = [...first.pairs, ...last];
  const computed = (
    await Promise.all([
      compute(records),
      first.isFull ? listedRecords(check, listed.pairs, records).then(compute) : [],
    ])
  ).flat();
  const entriesOf = new Map(computed.map(({ record, entries }) => [record.key, entries]));
  const suspects: Suspect[] = [
    ...computed
      .filter(({ record, entries }) =>
        [...entries].some((entry) => !pointsTo(index, known.get(entry), record.key)),
      )
      .map(({ record }) => ({ record: record.key })),
    ...listed.pairs
      .map((pair) => ({ record: index.recordOf(pair), entry: pair.key }))
      .filter(({ record, entry }) => entriesOf.get(record)?.has(entry) === false),
  ];
  return { suspects, isEmpty: records.length === 0, witnesses: witnessesAmong(computed) };
}

/** Judges a suspect in one snapshot, in which the index must be complete. */
export async function isWrong(check: Check, suspect: Suspect): Promise<boolean> {
  const { cluster, index, stored, snapshot, options } = check;
  const read = (keys: readonly Key[]) => getPairs(snapshot, keys, options);
  const record = (await read([suspect.record])).get(suspect.record);
  const entries = record && computedFor(index, record)?.entries;
  if (entries === undefined) return false;
  const extra = suspect.entry === undefined || entries.has(suspect.entry) ? [] : [suspect.entry];
  const found = await read([...entries, ...extra]);
  const isOwn = (entry: Key): boolean => pointsTo(index, found.get(entry), suspect.record);
  const missing = [...entries].filter((entry) => !isOwn(entry));
  if (!extra.some(isOwn)) {
    if (missing.length === 0) return false;
    const notes = await read(missing.map((entry) => index.noteOf(entry)));
    if (notes.size === missing.length) return false;
  }
  const definition = await readDefinition(
    cluster,
    index.collection,
    snapshot,
    snapshot.backoff(options),
  );
  const current = storedOf(definition.indexes, index.name);
  return current?.id === stored.id && isComplete(current);
}

/** Whether `index` gives the witnesses the same entries as the function that was sampled. */
export const agreesWith = (index: IndexLayout, { witnesses }: Sample): boolean =>
  witnesses.every(({ record, entries }) => {
    const own = computedFor(index, record)?.entries;
    return own?.size === entries.size && [...own].every((entry) => entries.has(entry));
  });

/** The samples of a collection's indexes share these reads, if they have the same snapshot. */
function endsOf({ cluster, index, snapshot, options }: Check): Promise<Ends> {
  const { records } = index.collection;
  const name = `${records.start} ${snapshot.timestamp} ${ignoresLocks(snapshot)}`;
  return stateOf(cluster).sampledEnds.run(snapshot.backoff(options), name, async (shared) => {
    const own = { timeoutMs: shared.timeoutMs(Infinity), signal: shared.signal };
    const [first, last] = await Promise.all([
      readBatch(snapshot, records, { ...own, limit: BATCH_KEYS }),
      readBatch(snapshot, records, { ...own, limit: LAST_RECORDS, reverse: true }),
    ]);
    return { first, last };
  });
}

/** The records of `listed` entries matter for an index that leaves most records out. */
async function listedRecords(
  { cluster, index, snapshot, options }: Check,
  listed: readonly Pair[],
  sampled: readonly Pair[],
): Promise<readonly Pair[]> {
  const layout = index.collection;
  const keys = new Set(listed.map((entry) => index.recordOf(entry)));
  for (const { key } of sampled) keys.delete(key);
  new FetchSize(cluster, layout).observe(sampled);
  const size = new FetchSize(cluster, layout, FIRST_ENTRIES);
  const pairs: Pair[] = [];
  for (let left = [...keys], bytes = 0; left.length > 0 && bytes < BATCH_BYTES;) {
    const found = [...(await getPairs(snapshot, left.splice(0, size.records), options)).values()];
    size.observe(found);
    for (const pair of found) bytes += pair.value.length;
    pairs.push(...found);
  }
  return withFewEntries({ pairs, isFull: false }, [index]).pairs;
}

/** A record that the codec rejects fails its own reads, and must not fail those of others. */
export function computedFor(index: IndexLayout, record: Pair): Computed | undefined {
  try {
    return { record, entries: index.entriesOfPair(record) };
  } catch {
    return undefined;
  }
}

/** The values are copied, because they are views of a whole reply. */
function witnessesAmong(computed: readonly Computed[]): Computed[] {
  const step = Math.ceil(computed.length / MAX_WITNESSES);
  let bytes = 0;
  return computed.flatMap(({ record, entries }, i) => {
    if (i % step !== 0) return [];
    bytes += record.value.length + [...entries].join("").length;
    if (bytes > MAX_WITNESS_BYTES) return [];
    return [{ record: { ...record, value: new Uint8Array(record.value) }, entries }];
  });
}

export const pointsTo = (index: IndexLayout, entry: Pair | undefined, record: Key): boolean =>
  entry !== undefined && index.recordOf(entry) === record;

/** The snapshot has the priority of `options`. */
export const ignoringLocks = (cluster: Cluster, timestamp: Timestamp, options?: object): Snapshot =>
  new Snapshot(cluster, new LockResolver(cluster), timestamp, {
    ...options,
    isolation: "read_committed",
  });
