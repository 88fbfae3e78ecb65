/**
 * Lets the waiting writes of a transaction share their round trips. Before a write runs, this
 * fetches what it and the following ones will read: first their old records, then their unique
 * entries, and then the records that own those entries. It decides nothing. Each write still makes
 * its own reads, finds their results here, and asks the stores for whatever is missing.
 */
import type { Key } from "../../base/bytes.ts";
import { isAbsent } from "../arguments.ts";
import type { Pair } from "../bytes.ts";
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
    following: Iterable<RecordWrite | undefined>,
    stored: readonly StoredIndex[],
    options: ReadOptions,
  ): Promise<void> {
    const replaced = this.#replaced;
    const size = this.#sizeFor(first);
    const { batch, later } = this.#batchOf(first, following, stored, size.records);
    if (batch.length === 1) return;
    const fetched = (replaced.fetched ??= new Map());
    for (const write of batch.slice(1)) this.#batches.set(write, fetched);

    const keys = batch.map(({ key }) => key);
    const records = keys.filter((_, i) => needsOldRecord(this.#parts, batch[i]!, stored));
    const wanted = { own: [first.key], later, read: records };
    if (!(await replaced.fetch(wanted, options))) return;
    if (records.length > 0) size.observe(records.map((key) => replaced.peek(key)));

    const planned = batch.flatMap((write) =>
      this.#expectedChanges(write, stored).map((change) => ({ change, write })),
    );
    const changesOf = (isFirst: boolean): EntryChange[] =>
      planned.filter(({ write }) => (write === first) === isFirst).map(({ change }) => change);
    if (!(await replaced.fetchEntries(changesOf(true), changesOf(false), options))) return;

    // A pessimistic transaction does not lock the owners, so it has no place for them.
    if (this.#parts.options.pessimistic === true) return;
    const owners = planned.flatMap(({ change: { type, index, entry }, write }) => {
      const found = type === "put" && index.isUnique ? replaced.peek(entry) : undefined;
      const owner = found && index.recordOf(found);
      return owner === undefined || owner === write.key ? [] : [owner];
    });
    if (owners.length === 0) return;
    const some = owners.slice(0, size.records);
    await replaced.fetch({ own: [], later: [], read: some }, options);
    size.observe(some.map((key) => replaced.peek(key)));
  }

  /**
   * The first write fetches with its own options, which must not prolong the wait of another.
   * `later` also has the records of other collections between those of the batch. A pessimistic
   * transaction locks all of them, because a program avoids deadlocks by the order of its calls.
   */
  #batchOf(
    first: RecordWrite,
    following: Iterable<RecordWrite | undefined>,
    stored: readonly StoredIndex[],
    maxUnread: number,
  ): { readonly batch: readonly RecordWrite[]; readonly later: readonly Key[] } {
    const isUnread = (write: RecordWrite): boolean =>
      needsOldRecord(this.#parts, write, stored) && !this.#replaced.knows(write.key);
    const waitsForLocks = this.#parts.options.pessimistic === true;
    const hasSameOptions = ({ options }: RecordWrite): boolean =>
      options.timeoutMs === first.options.timeoutMs &&
      (!waitsForLocks || options.signal === first.options.signal);
    const batch = [first];
    const later: Key[] = [];
    let unread = isUnread(first) ? 1 : 0;
    let seen = 0;
    for (const write of following) {
      if (++seen === MAX_WRITES) break;
      if (write === undefined || !hasSameOptions(write)) {
        if (waitsForLocks) break;
        continue;
      }
      const isOwn = write.layout.records.start === first.layout.records.start;
      if (isOwn && !this.#batches.has(write)) {
        if (isUnread(write) && ++unread > maxUnread) break;
        batch.push(write);
      }
      later.push(write.key);
    }
    return { batch, later };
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
