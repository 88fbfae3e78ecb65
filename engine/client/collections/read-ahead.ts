/**
 * Lets the waiting writes of a transaction share their round trips. Before a write runs, this
 * fetches what it and the following ones will read: first their old records, then their unique
 * entries, and then the records that own those entries. It decides nothing. Each write still makes
 * its own reads, finds their results here, and asks the stores for whatever is missing.
 */
import type { Key } from "../../base/bytes.ts";
import { isAbsent } from "../arguments.ts";
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { TransactionParts } from "../txn/internals.ts";
import type { EntryChange } from "./changes.ts";
import { FetchSize } from "./fetch-size.ts";
import { changesOfWrite, needsOldRecord, type RecordWrite } from "./record-write.ts";
import type { Fetched, ReplacedPairs } from "./replaced-pairs.ts";
import type { StoredIndex } from "./stored-index.ts";

/** Bounds the waiting writes that one batch looks at, and so the time for which it computes. */
const MAX_WRITES = 4096;
/** A write with `expireInMs` gets its time later. That time differs from any stored one. */
const LATER_EXPIRY = -1;

export class ReadAhead {
  readonly #parts: TransactionParts;
  readonly #replaced: ReplacedPairs;
  /** The waiting writes that belong to a batch, and what was fetched for that batch. */
  readonly #batches = new Map<RecordWrite, Fetched>();
  /** By the prefix of the collection. */
  readonly #sizes = new Map<Key, FetchSize>();

  constructor(parts: TransactionParts, replaced: ReplacedPairs) {
    this.#parts = parts;
    this.#replaced = replaced;
  }

  /** What an earlier batch has fetched for `write`, which runs now. */
  take(write: RecordWrite): Fetched | undefined {
    const fetched = this.#batches.get(write);
    this.#batches.delete(write);
    return fetched;
  }

  /** Fetches for `first`, which runs now, and for some of the writes that follow it. */
  async fetch(
    first: RecordWrite,
    following: Iterable<RecordWrite>,
    stored: readonly StoredIndex[],
    options: ReadOptions,
  ): Promise<void> {
    const replaced = this.#replaced;
    const size = this.#sizeFor(first);
    const batch = this.#batchOf(first, following, stored, size.records);
    if (batch.length === 1) return;
    const fetched = (replaced.fetched ??= new Map());
    for (const write of batch.slice(1)) this.#batches.set(write, fetched);

    const keys = batch.map(({ key }) => key);
    const records = keys.filter((_, i) => needsOldRecord(this.#parts, batch[i]!, stored));
    const reading = replaced.fetch({ locked: keys, read: records }, options);
    if (await this.#timesOutForOthers(reading, [first.key])) return;
    if (records.length > 0) size.observe(records.map((key) => replaced.peek(key)));

    const planned = batch.flatMap((write) =>
      this.#expectedChanges(write, stored).map((change) => ({ change, write })),
    );
    const changes = planned.map(({ change }) => change);
    const own = planned.filter(({ write }) => write === first).map(({ change }) => change.entry);
    if (await this.#timesOutForOthers(replaced.fetchEntries(changes, options), own)) return;

    // A pessimistic transaction does not lock the owners, so it has no place for them.
    if (this.#parts.options.pessimistic === true) return;
    const owners = planned.flatMap(({ change: { type, index, entry }, write }) => {
      const found = type === "put" && index.isUnique ? replaced.peek(entry) : undefined;
      const owner = found && index.recordOf(found);
      return owner === undefined || owner === write.key ? [] : [owner];
    });
    if (owners.length === 0) return;
    const some = owners.slice(0, size.records);
    await replaced.fetch({ locked: [], read: some }, options);
    size.observe(some.map((key) => replaced.peek(key)));
  }

  /**
   * Awaits `fetching`. A pessimistic transaction locks the keys `own` of the running write first.
   * Once it has those, a timeout concerns the lock of a later write, and must fail only that write.
   */
  async #timesOutForOthers(fetching: Promise<void>, own: readonly Key[]): Promise<boolean> {
    const { options, locks } = this.#parts;
    try {
      await fetching;
      return false;
    } catch (error) {
      const isTimeout = error instanceof ClientError && error.reason === "timeout";
      if (isTimeout && options.pessimistic === true && own.every((key) => locks.has(key)))
        return true;
      throw error;
    }
  }

  /** The first write fetches with its own options, which must not prolong the wait of another. */
  #batchOf(
    first: RecordWrite,
    following: Iterable<RecordWrite>,
    stored: readonly StoredIndex[],
    maxUnread: number,
  ): readonly RecordWrite[] {
    const isUnread = (write: RecordWrite): boolean =>
      needsOldRecord(this.#parts, write, stored) && !this.#replaced.knows(write.key);
    const waitsForLocks = this.#parts.options.pessimistic === true;
    const batch = [first];
    let unread = isUnread(first) ? 1 : 0;
    let seen = 0;
    for (const write of following) {
      if (++seen === MAX_WRITES) break;
      const { layout, options } = write;
      if (layout.records.start !== first.layout.records.start || this.#batches.has(write)) continue;
      if (options.timeoutMs !== first.options.timeoutMs) continue;
      if (waitsForLocks && options.signal !== first.options.signal) continue;
      if (isUnread(write) && ++unread > maxUnread) break;
      batch.push(write);
    }
    return batch;
  }

  /** An earlier write of the same record can change them. */
  #expectedChanges(write: RecordWrite, stored: readonly StoredIndex[]): readonly EntryChange[] {
    const { layout, key, bytes, options } = write;
    if (stored.some(({ name }) => !layout.indexes.has(name))) return [];
    const old = needsOldRecord(this.#parts, write, stored) ? this.#replaced.peek(key) : undefined;
    const expiresAtMs = isAbsent(options.expireInMs) ? 0 : LATER_EXPIRY;
    const next: Pair | undefined = bytes && { key, value: bytes, expiresAtMs };
    try {
      return changesOfWrite(this.#parts, write, stored, { old, next });
    } catch {
      // The write reports the error itself, in its turn.
      return [];
    }
  }

  #sizeFor({ layout }: RecordWrite): FetchSize {
    const size =
      this.#sizes.get(layout.records.start) ?? new FetchSize(this.#parts.cluster, layout);
    this.#sizes.set(layout.records.start, size);
    return size;
  }
}
