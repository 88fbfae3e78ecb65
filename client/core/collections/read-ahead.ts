/**
 * Lets the waiting writes of a transaction share their round trips. Before a write runs, this
 * fetches what it and the following ones will read. It decides nothing. Each write still makes its
 * own reads, finds their results here, and asks the stores for whatever is missing. If it replaces
 * the record that was expected, it also takes the changes of its entries from here.
 *
 * A program avoids deadlocks by the order of its calls, so a pessimistic transaction must not wait
 * for a key while it holds that of a later write. A batch therefore passes no other call, and takes
 * the locks of all its records and entries without waiting, or none.
 */
import { equalBytes, type Key } from "../../../engine/base/bytes.ts";
import { isAbsent } from "../arguments.ts";
import type { Pair } from "../bytes.ts";
import { TIMEOUT_MS } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import { TARGET_BYTES } from "../routing/reply-size.ts";
import { exactExpiryIn } from "../txn/internal-options.ts";
import type { TransactionInternals } from "../txn/internals.ts";
import { MAX_STEP_KEYS } from "../writes/lock-batches.ts";
import { type Changes, type EntryChange } from "./changes.ts";
import { FetchSize } from "./fetch-size.ts";
import { changesOfWrite, needsOldRecord, type RecordWrite } from "./record-write.ts";
import type { Fetched, ReplacedPairs } from "./replaced-pairs.ts";
import type { StoredIndex } from "./stored-index.ts";

/** Bounds the waiting calls that one batch looks at, and so the time for which it computes. */
const MAX_WRITES = 4096;
/** A batch ends after so many calls in a row that do not fit it, so that its search stays short. */
const MAX_PASSED = 64;
/** No request can bound its reply in bytes, and small records may be followed by large ones. */
const MAX_RECORDS_PER_READ = 128;
/** The share of a write's timeout that the batch may take. The write then reads for itself. */
const SHARE_OF_TIMEOUT = 0.25;
/** A write with `expireInMs` gets its time later. That time differs from any stored one. */
const LATER_EXPIRY = -1;

/** What a batch has prepared for one of its writes. */
export interface Prepared {
  readonly fetched: Fetched;
  /** The changes, if the write replaces `old`. */
  plan: { readonly old: Pair | undefined; readonly changes: Changes } | undefined;
}

interface Batch {
  /** The first one runs now. */
  readonly writes: readonly RecordWrite[];
  readonly stored: readonly StoredIndex[];
  readonly size: FetchSize;
}

export class ReadAhead {
  readonly #parts: TransactionInternals;
  readonly #replaced: ReplacedPairs;
  /** The waiting writes that belong to a batch. */
  readonly #batches = new Map<RecordWrite, Prepared>();
  /** By the prefix of the collection. */
  readonly #sizes = new Map<Key, FetchSize>();

  constructor(parts: TransactionInternals, replaced: ReplacedPairs) {
    this.#parts = parts;
    this.#replaced = replaced;
  }

  /** What a batch has prepared for `write`, which runs now. */
  take(write: RecordWrite): Prepared | undefined {
    const prepared = this.#batches.get(write);
    this.#batches.delete(write);
    return prepared;
  }

  /** Fetches for `first`, which runs now, and for some of the calls that follow it. */
  async fetch(
    first: RecordWrite,
    following: Iterable<RecordWrite | undefined>,
    stored: readonly StoredIndex[],
    options: ReadOptions,
  ): Promise<Prepared | undefined> {
    const size = this.#sizeFor(first);
    const writes = this.#batchOf(first, following, stored, size.records);
    if (writes.length === 1) return undefined;
    const fetched = (this.#replaced.fetched ??= new Map());
    let shortest = Infinity;
    for (const write of writes) {
      this.#batches.set(write, { fetched, plan: undefined });
      shortest = Math.min(shortest, write.options.timeoutMs ?? TIMEOUT_MS);
    }
    const prepared = this.#batches.get(first);
    const isPessimistic = this.#parts.options.pessimistic === true;
    const shared = { ...options, timeoutMs: Math.max(1, SHARE_OF_TIMEOUT * shortest) };
    const batch = { writes, stored, size };
    try {
      if (isPessimistic) await this.#replaced.lock([first.key], options);
      const fetching = isPessimistic ? this.#lock(batch, shared) : this.#read(batch, shared);
      await fetching.catch((error: unknown) => {
        // The lock or the store that was in the way may concern only another write.
        if (!(error instanceof ClientError) || error.reason !== "timeout") throw error;
      });
    } finally {
      this.#batches.delete(first);
    }
    return prepared;
  }

  /** Reads the old records, then the unique entries, and then the records that own those. */
  async #read(batch: Batch, options: ReadOptions): Promise<void> {
    const { stored, size } = batch;
    const replaced = this.#replaced;
    const writes = await this.#readOld(batch, async (keys) => {
      await replaced.fetch(keys, options);
      return keys.map((key) => replaced.peek(key));
    });
    const unique: Key[] = [];
    const claims: { readonly change: EntryChange; readonly record: Key }[] = [];
    for (const write of writes)
      for (const change of this.#plan(write, stored, replaced.peek(write.key))) {
        if (!change.index.isUnique) continue;
        unique.push(change.entry);
        if (change.type === "put") claims.push({ change, record: write.key });
      }
    await replaced.fetch(unique, options);
    const owners: Key[] = [];
    for (const { change, record } of claims) {
      const found = replaced.peek(change.entry);
      const owner = found && change.index.recordOf(found);
      if (owner !== undefined && owner !== record) owners.push(owner);
    }
    if (owners.length === 0) return;
    const some = owners.slice(0, Math.min(size.records, MAX_RECORDS_PER_READ));
    await replaced.fetch(some, options);
    size.observe(some.map((key) => replaced.peek(key)));
  }

  /**
   * The old records name entries that must be locked with them, so it first reads them unlocked.
   */
  async #lock(batch: Batch, options: ReadOptions): Promise<void> {
    const { stored } = batch;
    const replaced = this.#replaced;
    const old: Fetched = new Map();
    const writes = await this.#readOld(batch, async (keys) => {
      const found = await replaced.readUnlocked(keys, options);
      for (const [key, pair] of found) old.set(key, pair);
      return [...found.values()];
    });
    const locked: Key[] = [];
    const read: Key[] = [];
    for (const write of writes) {
      const changes = this.#plan(write, stored, old.get(write.key));
      if (locked.length + 1 + changes.length > MAX_STEP_KEYS) {
        // The remaining writes form the next batch.
        for (const left of writes.slice(writes.indexOf(write))) this.#batches.delete(left);
        break;
      }
      // An insert that follows has entries only if the record is gone.
      if (write.type === "delete") old.set(write.key, undefined);
      locked.push(write.key, ...changes.map(({ entry }) => entry));
      if (stored.length > 0 || needsOldRecord(this.#parts, write, stored))
        read.push(write.key, ...uniqueEntriesOf(changes));
    }
    if (await replaced.lockIfFree(locked, options)) await replaced.fetch(read, options);
  }

  /**
   * Reads the old records of the writes in steps, and ends the batch once they fill `TARGET_BYTES`.
   * Returns the writes that stay in it.
   */
  async #readOld(
    { writes, stored, size }: Batch,
    read: (keys: readonly Key[]) => Promise<readonly (Pair | undefined)[]>,
  ): Promise<readonly RecordWrite[]> {
    let [at, bytes] = [0, 0];
    while (at < writes.length && bytes < TARGET_BYTES) {
      const step = writes.slice(at, (at += MAX_RECORDS_PER_READ));
      const reading = step.filter((write) => needsOldRecord(this.#parts, write, stored));
      if (reading.length === 0) continue;
      const pairs = await read(reading.map(({ key }) => key));
      size.observe(pairs);
      for (const pair of pairs) bytes += pair?.value.length ?? 0;
    }
    for (const left of writes.slice(at)) this.#batches.delete(left);
    return writes.slice(0, at);
  }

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
      (!isPessimistic || write.options.signal === first.options.signal);
    const batch = [first];
    let unread = isUnread(first) ? 1 : 0;
    let [seen, passed] = [0, 0];
    for (const write of following) {
      if (++seen === MAX_WRITES) break;
      if (write !== undefined && fits(write)) {
        if (isUnread(write) && ++unread > maxUnread) break;
        batch.push(write);
        passed = 0;
      } else if (isPessimistic || ++passed === MAX_PASSED) break;
    }
    return batch;
  }

  /** The expected changes. An earlier write of the same record can alter them. */
  #plan(
    write: RecordWrite,
    stored: readonly StoredIndex[],
    found: Pair | undefined,
  ): readonly EntryChange[] {
    const { layout, key, bytes, options } = write;
    if (stored.some(({ name }) => !layout.indexes.has(name))) return [];
    const old = needsOldRecord(this.#parts, write, stored) ? found : undefined;
    const expiresAtMs = exactExpiryIn(options) ?? (isAbsent(options.expireInMs) ? 0 : LATER_EXPIRY);
    const next: Pair | undefined = bytes && { key, value: bytes, expiresAtMs };
    try {
      const changes = changesOfWrite(this.#parts, write, stored, { old, next });
      this.#batches.get(write)!.plan = { old, changes };
      return changes.written;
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

/** The changes that a batch has computed, if they were for `old`. */
export function plannedChanges(
  prepared: Prepared | undefined,
  old: Pair | undefined,
): Changes | undefined {
  const plan = prepared?.plan;
  if (plan === undefined || plan.old === old) return plan?.changes;
  if (plan.old === undefined || old?.expiresAtMs !== plan.old.expiresAtMs) return undefined;
  return equalBytes(plan.old.value, old.value) ? plan.changes : undefined;
}

/** Only the entries of unique indexes are read before they are written. */
export const uniqueEntriesOf = (changes: readonly EntryChange[]): readonly Key[] =>
  changes.filter(({ index }) => index.isUnique).map(({ entry }) => entry);
