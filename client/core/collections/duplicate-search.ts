/**
 * Finds the values that several records would have in a unique index, without writing an entry.
 *
 * A pass over the records sorts a fingerprint of each entry. If there are too many for the memory,
 * each of several passes takes a share of them. A last pass looks for the records behind the first
 * repeated fingerprints, and one snapshot confirms them, because a value may have passed from one
 * record to another between two batches.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Pair } from "../bytes.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { getPairs } from "../txn/unconverted-reads.ts";
import { inBatches, stepOptions } from "./batches.ts";
import { fingerprintOf } from "./entry-memory.ts";
import type { Duplicate } from "./errors.ts";
import type { IndexLayout } from "./layout.ts";
import { computedFor } from "./samples.ts";

export interface Duplicates {
  /** Two records for each of the first values. */
  readonly named: readonly Duplicate[];
  /** The number of values that several records have. */
  readonly values: number;
}

/** At eight bytes each, this many fingerprints take 32 MiB. */
const MAX_FINGERPRINTS = 4 << 20;
const MAX_NAMED = 20;

export async function findDuplicates(
  client: TxnClient,
  index: IndexLayout,
  options: RetryOptions,
  onRecords: (done: number) => void,
  maxFingerprints: number = MAX_FINGERPRINTS,
): Promise<Duplicates> {
  async function forEachEntry(visit: (entry: Key, record: Key) => void): Promise<void> {
    const range = { ...index.collection.records };
    const pass = (_: unknown, pairs: readonly Pair[]) => Promise.resolve(pairs);
    let done = 0;
    for await (const records of inBatches(client, range, options, pass, [index])) {
      for (const record of records)
        for (const entry of computedFor(index, record)?.entries ?? []) visit(entry, record.key);
      onRecords((done += records.length));
    }
  }

  /** By a repeated fingerprint, the first two entries that have it. */
  const candidates = new Map<number, { readonly entry: Key; readonly record: Key }[]>();
  let values = 0;
  for (let [share, shares] = [0, 1]; share < shares; share++) {
    const fingerprints: number[] = [];
    let count = 0;
    await forEachEntry((entry) => {
      const fingerprint = fingerprintOf(entry);
      if (fingerprint % shares === share && ++count <= maxFingerprints)
        fingerprints.push(fingerprint);
    });
    // Twice as many shares as needed leave room for chance. Only repeats can then overfill one.
    if (count > maxFingerprints && shares === 1) {
      [share, shares] = [-1, 2 * Math.ceil(count / maxFingerprints)];
      continue;
    }
    const sorted = Float64Array.from(fingerprints).sort();
    for (const [i, fingerprint] of sorted.entries()) {
      if (fingerprint !== sorted[i + 1] || fingerprint === sorted[i - 1]) continue;
      values += 1;
      if (candidates.size < MAX_NAMED) candidates.set(fingerprint, []);
    }
  }
  if (values === 0) return { named: [], values };

  await forEachEntry((entry, record) => {
    const found = candidates.get(fingerprintOf(entry));
    if (found !== undefined && found.length < 2) found.push({ entry, record });
  });
  const pairs = [...candidates.values()].flatMap(([first, second]): Duplicate[] =>
    first && second ? [{ entry: first.entry, owner: first.record, record: second.record }] : [],
  );
  const step = stepOptions(options);
  const keys = pairs.flatMap(({ owner, record }) => [owner, record]);
  const records = await getPairs(await client.snapshot(undefined, step), keys, step);
  const has = (key: Key, entry: Key): boolean =>
    records.has(key) && computedFor(index, records.get(key)!)?.entries.has(entry) === true;
  const named = pairs
    .filter(({ entry, owner, record }) => has(owner, entry) && has(record, entry))
    .toSorted((a, b) => (a.entry < b.entry ? -1 : 1));
  return { named, values: named.length === 0 ? 0 : values - (candidates.size - named.length) };
}
