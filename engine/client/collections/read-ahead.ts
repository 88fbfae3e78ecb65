/**
 * Lets the waiting writes of a transaction share their round trips. Before a write runs, this
 * fetches what it and the following ones will read. It decides nothing. Each write still makes its
 * own reads, finds their results here, and asks the stores for whatever is missing.
 *
 * A program avoids deadlocks by the order of its calls, so a pessimistic transaction must not wait
 * for a key while it holds that of a later write. A batch therefore passes no other call, and takes
 * the locks of all its records and entries without waiting, or none.
 */
import type { Key } from "../../base/bytes.ts";
import { isAbsent } from "../arguments.ts";
import type { Pair } from "../bytes.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { TransactionInternals } from "../txn/internals.ts";
import { MAX_STEP_KEYS } from "../writes/lock-batches.ts";
import type { EntryChange } from "./changes.ts";
import { FetchSize } from "./fetch-size.ts";
import { changesOfWrite, needsOldRecord, type RecordWrite } from "./record-write.ts";
import type { Fetched, ReplacedPairs } from "./replaced-pairs.ts";
import type { StoredIndex } from "./stored-index.ts";

/** Bounds the waiting calls that one batch looks at, and so the time for which it computes. */
const MAX_WRITES = 4096;
/** A write with `expireInMs` gets its time later. That time differs from any stored one. */
const LATER_EXPIRY = -1;

interface Batch {
  /** The first one runs now. */
  readonly writes: readonly RecordWrite[];
  /** The keys of the old records that the writes need. */
  readonly records: readonly Key[];
  readonly stored: readonly StoredIndex[];
  readonly size: FetchSize;
}

export class ReadAhead {
  readonly #parts: TransactionInternals;
  readonly #replaced: ReplacedPairs;
  /** The waiting writes that belong to a batch, and what was fetched for that batch. */
  readonly #batches = new Map<RecordWrite, Fetched>();
  /** By the prefix of the collection. */
  readonly #sizes = new Map<Key, FetchSize>();

  constructor(parts: TransactionInternals, replaced: ReplacedPairs) {
    this.#parts = parts;
    this.#replaced = replaced;
  }

  /** What an earlier batch has fetched for `write`, which runs now. */
  take(write: RecordWrite): Fetched | undefined {
    const fetched = this.#batches.get(write);
    this.#batches.delete(write);
    return fetched;
  }

  /** Fetches for `first`, which runs now, and for some of the calls that follow it. */
  async fetch(
    first: RecordWrite,
    following: Iterable<RecordWrite | undefined>,
    stored: readonly StoredIndex[],
    options: ReadOptions,
  ): Promise<void> {
    const size = this.#sizeFor(first);
    const writes = this.#batchOf(first, following, stored, size.records);
    if (writes.length === 1) return;
    const fetched = (this.#replaced.fetched ??= new Map());
    for (const write of writes.slice(1)) this.#batches.set(write, fetched);
    const reading = writes.filter((write) => needsOldRecord(this.#parts, write, stored));
    const batch = { writes, records: reading.map(({ key }) => key), stored, size };
    if (this.#parts.options.pessimistic === true) await this.#lock(batch, options);
    else await this.#read(batch, options);
  }

  /** Reads the old records, then the unique entries, and then the records that own those. */
  async #read({ writes, records, stored, size }: Batch, options: ReadOptions): Promise<void> {
    const replaced = this.#replaced;
    await replaced.fetch(records, options);
    if (records.length > 0) size.observe(records.map((key) => replaced.peek(key)));
    const planned = writes.flatMap((write) =>
      this.#expectedChanges(write, stored, replaced.peek(write.key)).map((change) => ({
        change,
        write,
      })),
    );
    await replaced.fetch(uniqueEntriesOf(planned.map(({ change }) => change)), options);
    const owners = planned.flatMap(({ change: { type, index, entry }, write }) => {
      const found = type === "put" && index.isUnique ? replaced.peek(entry) : undefined;
      const owner = found && index.recordOf(found);
      return owner === undefined || owner === write.key ? [] : [owner];
    });
    if (owners.length === 0) return;
    const some = owners.slice(0, size.records);
    await replaced.fetch(some, options);
    size.observe(some.map((key) => replaced.peek(key)));
  }

  /**
   * The old records name entries that must be locked with them, so it first reads them unlocked.
   */
  async #lock({ writes, records, stored, size }: Batch, options: ReadOptions): Promise<void> {
    const replaced = this.#replaced;
    await replaced.lock([writes[0]!.key], options);
    const old = await replaced.readUnlocked(records, options);
    if (records.length > 0) size.observe(old.values());
    const locked: Key[] = [];
    const read: Key[] = [];
    for (const write of writes) {
      const changes = this.#expectedChanges(write, stored, old.get(write.key));
      if (locked.length + 1 + changes.length > MAX_STEP_KEYS) {
        // The remaining writes form the next batch.
        for (const left of writes.slice(writes.indexOf(write))) this.#batches.delete(left);
        break;
      }
      // An insert that follows has entries only if the record is gone.
      if (write.type === "delete") old.set(write.key, undefined);
      locked.push(write.key, ...changes.map(({ entry }) => entry));
      if (stored.length > 0) read.push(write.key, ...uniqueEntriesOf(changes));
    }
    if (await replaced.lockIfFree(locked, options)) await replaced.fetch(read, options);
  }

  /** The first write fetches with its own options, which must not prolong the wait of another. */
  #batchOf(
    first: RecordWrite,
    following: Iterable<RecordWrite | undefined>,
    stored: readonly StoredIndex[],
    maxUnread: number,
  ): readonly RecordWrite[] {
    const isUnread = (write: RecordWrite): boolean =>
      needsOldRecord(this.#parts, write, stored) && !this.#replaced.knows(write.key);
    const isPessimistic = this.#parts.options.pessimistic === true;
    const fits = (write: RecordWrite): boolean =>
      write.layout.records.start === first.layout.records.start &&
      !this.#batches.has(write) &&
      write.options.timeoutMs === first.options.timeoutMs &&
      (!isPessimistic || write.options.signal === first.options.signal);
    const batch = [first];
    let unread = isUnread(first) ? 1 : 0;
    let seen = 0;
    for (const write of following) {
      if (++seen === MAX_WRITES) break;
      if (write !== undefined && fits(write)) {
        if (isUnread(write) && ++unread > maxUnread) break;
        batch.push(write);
      } else if (isPessimistic) break;
    }
    return batch;
  }

  /** An earlier write of the same record can change them. */
  #expectedChanges(
    write: RecordWrite,
    stored: readonly StoredIndex[],
    found: Pair | undefined,
  ): readonly EntryChange[] {
    const { layout, key, bytes, options } = write;
    if (stored.some(({ name }) => !layout.indexes.has(name))) return [];
    const old = needsOldRecord(this.#parts, write, stored) ? found : undefined;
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

/** Only the entries of unique indexes are read before they are written. */
export const uniqueEntriesOf = (changes: readonly EntryChange[]): readonly Key[] =>
  changes.filter(({ index }) => index.isUnique).map(({ entry }) => entry);
