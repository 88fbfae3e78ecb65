/**
 * Writes the entries of a run of records in the order of the entries, without reading them first.
 * Each transaction then has adjacent keys, which mostly lie in one region and commit in one phase.
 *
 * **Invariant.** Every transaction of a run begins before the run's records are read. A writer that
 * changes a record's entries afterwards also writes or locks their keys (`writer.ts`), so a
 * transaction with an outdated entry conflicts.
 *
 * A run gives up at a conflict, and at a unique value that is taken. What it has committed is
 * right, and the caller must audit the run's records for the rest.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import { MessageTooLarge } from "../calls/call-errors.ts";
import { ClientError } from "../errors.ts";
import { expiringAt } from "../txn/internal-options.ts";
import { mayPass } from "../txn/retries.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { wantedEntries } from "./audit.ts";
import { type Cursor, inBatches, stepOptions } from "./batches.ts";
import type { IndexLayout } from "./layout.ts";

export interface Run {
  /** The run has read the records before this key. */
  readonly next: Key;
  readonly records: number;
  /** The entries that it has committed. */
  readonly added: number;
  /** False if it has given up. */
  readonly isComplete: boolean;
}

/** Adds the caller's conditions and writes to a transaction. The last one gets the run's end. */
export type Prepare = (t: Transaction, end?: Pick<Run, "next" | "records">) => Promise<void>;

interface Entry {
  readonly key: Key;
  readonly record: Key;
  readonly expiresAtMs: number;
}

/**
 * A store handles a commit in one piece, so a larger one would delay other callers. A run begins
 * its transactions first and then reads whole batches, so each commit can exceed this by its share
 * of the last batch.
 */
const COMMIT_BYTES = 64 << 10;
/** A shorter entry counts as this much, so `COMMIT_BYTES` holds 512 of them. */
const MIN_ENTRY_BYTES = 128;
/** With `COMMIT_BYTES`, this bounds the memory of a run, and the time that its sort takes. */
const MAX_COMMITS = 64;
/** A run reads at most this many batches of records. */
const MAX_BATCHES = 128;
/** The longer a run is, the likelier a writer conflicts with it. So it grows slowly after that. */
const [FIRST_GROWTH, LATER_GROWTH, SHRINKAGE] = [4, 1.25, 4];

/** The runs of one build. */
export class SortedRuns {
  readonly #client: TxnClient;
  readonly #index: IndexLayout;
  readonly #options: RetryOptions;
  /** The size of the next run. */
  #batches = 1;
  #growth = FIRST_GROWTH;
  /** The size of a batch outlasts a run. */
  #cursor: Cursor | undefined;

  constructor(client: TxnClient, index: IndexLayout, options: RetryOptions) {
    this.#client = client;
    this.#index = index;
    this.#options = options;
  }

  /** Writes the entries of the first records of `range`. */
  async write(range: KeyRange, prepare: Prepare): Promise<Run> {
    const count = Math.min(Math.floor(this.#batches), MAX_COMMITS);
    const begin = (): Promise<Transaction> => this.#client.begin(this.#options);
    // Such a transaction holds nothing before its commit, so an unused one needs no rollback.
    const transactions = await Promise.all(Array.from({ length: count }, begin));
    const read = await this.#read(range, count * COMMIT_BYTES).catch((error: unknown) => {
      if (!mayPass(error)) throw error;
    });
    if (read === undefined) return { next: range.start, records: 0, added: 0, isComplete: false };
    const { entries, timestamp, ...end } = read;
    entries.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)));
    let isComplete = entries.every(({ key }, i) => key !== entries[i + 1]?.key);
    const parts = partsOf(entries, count);
    let added = 0;
    for (const [i, part] of parts.entries()) {
      if (!isComplete) break;
      await prepare(transactions[i]!, i === parts.length - 1 ? end : undefined);
      isComplete =
        (await this.#isDefinitionOlder(timestamp)) && (await this.#commit(transactions[i]!, part));
      if (isComplete) added += part.length;
    }
    if (!isComplete) this.#growth = LATER_GROWTH;
    const next = isComplete ? this.#batches * this.#growth : this.#batches / SHRINKAGE;
    this.#batches = Math.max(1, Math.min(next, MAX_BATCHES));
    return { ...end, added, isComplete };
  }

  async #read(range: KeyRange, maxBytes: number) {
    const index = this.#index;
    const snapshot = await this.#client.snapshot(undefined, this.#options);
    const cursor = (this.#cursor = { ...this.#cursor, start: range.start, end: range.end });
    const entries: Entry[] = [];
    let [batches, records, bytes] = [0, 0, 0];
    const collect = (_: unknown, pairs: readonly Pair[]): Promise<number> => {
      for (const record of pairs)
        for (const key of wantedEntries(index, record)) {
          const entry = { key, record: record.key, expiresAtMs: record.expiresAtMs };
          entries.push(entry);
          bytes += sizeOf(entry);
        }
      return Promise.resolve(pairs.length);
    };
    const { timestamp } = snapshot;
    for await (const count of inBatches(snapshot, cursor, this.#options, collect, [index])) {
      records += count;
      if (++batches >= Math.floor(this.#batches) || bytes >= maxBytes)
        return { entries, timestamp, records, next: cursor.start };
    }
    return { entries, timestamp, records, next: range.end };
  }

  /** Whoever writes records without their entries marks the definition first. */
  async #isDefinitionOlder(timestamp: bigint): Promise<boolean> {
    const key = keyToBytes(this.#index.collection.definitionKey);
    const stored = await this.#client.getWithCommitTs(key, this.#options);
    return stored !== undefined && stored.commitTs <= timestamp;
  }

  /** False if the transaction has certainly failed, and an audit may succeed. */
  async #commit(t: Transaction, entries: readonly Entry[]): Promise<boolean> {
    const index = this.#index;
    // The entry of another index names its record, so one that exists is the same.
    const type = index.isUnique ? "insert" : "put";
    for (const { key, record, expiresAtMs } of entries)
      await t[type](keyToBytes(key), index.pointerTo(record), expiringAt(expiresAtMs));
    try {
      await t.commit(stepOptions(this.#options));
      return true;
    } catch (error) {
      const isTaken = error instanceof ClientError && error.reason === "exists";
      if (isTaken || mayPass(error) || error instanceof MessageTooLarge) return false;
      throw error;
    }
  }
}

const sizeOf = ({ key, record }: Entry): number =>
  Math.max(MIN_ENTRY_BYTES, key.length + record.length);

/** Divides `entries` into one to `maxParts` parts of about the same size. */
function partsOf(entries: readonly Entry[], maxParts: number): readonly (readonly Entry[])[] {
  const total = entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
  const partBytes = total / Math.min(maxParts, Math.ceil(total / COMMIT_BYTES));
  const parts: Entry[][] = [[]];
  let bytes = 0;
  for (const entry of entries) {
    if (bytes >= parts.length * partBytes) parts.push([]);
    parts.at(-1)!.push(entry);
    bytes += sizeOf(entry);
  }
  return parts;
}
