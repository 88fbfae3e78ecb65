/**
 * The writes of one transaction to collections.
 *
 * **Invariants.**
 * 1. A record and the changes of its entries are in the buffer together, or the commit is refused.
 * 2. Whoever changes the entries of a record also writes or locks the key of each old entry. A
 *    build relies on the conflict there (`maintenance.ts`).
 * 3. Whoever gives a unique value to a record writes the value's entry, so two claims conflict.
 *
 * **Steps.** Writes run one at a time, in the order of their calls. Only the last step changes the
 * buffer, so a write that fails leaves nothing behind.
 * 1. Get the stored indexes, which must stay the same until the commit, and check the program's
 *    functions against them (`function-check.ts`).
 * 2. Read the old record, and compute the changes of its entries (`changes.ts`).
 * 3. Read the unique entries among them, to see which record has each value.
 * 4. In a pessimistic transaction, lock all keys.
 * 5. Buffer the record and the changes.
 *
 * Writes that wait for their turn share the round trips of steps 2 to 4 (`read-ahead.ts`).
 */
import { assert } from "../../base/assert.ts";
import { hasPrefix, type Key, keyToBytes } from "../../base/bytes.ts";
import { isAbsent } from "../arguments.ts";
import type { Pair } from "../bytes.ts";
import { Budget } from "../calls/budget.ts";
import { ClientError } from "../errors.ts";
import { CALL_RULES, isRecord, PUT_RULES } from "../options.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import { commonExpiry } from "../txn/expiry.ts";
import { exactExpiryIn, expiringAt } from "../txn/internal-options.ts";
import type { TransactionInternals } from "../txn/internals.ts";
import type { Transaction } from "../txn/transaction.ts";
import { stepOptions } from "./batches.ts";
import { CallQueue } from "./call-queue.ts";
import type { EntryChange } from "./changes.ts";
import { mayBeDeleted, predates } from "./definition.ts";
import { duplicateError, notedError, spoiledError } from "./errors.ts";
import { checkFunction, checkSuspect, hasPassed } from "./function-check.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import { ReadAhead, uniqueEntriesOf } from "./read-ahead.ts";
import type { RecordRead } from "./read-observer.ts";
import {
  changesOfWrite,
  needsOldRecord,
  problemOfWrite,
  withUnknownFields,
  type RecordWrite,
} from "./record-write.ts";
import { newestSnapshot, ReliedDefinitions } from "./relied-definitions.ts";
import { ReplacedPairs } from "./replaced-pairs.ts";
import type { Check, Suspect } from "./samples.ts";
import { isComplete, type StoredDefinition, type StoredIndex, storedOf } from "./stored-index.ts";
import { internalsOf } from "./targets.ts";

/** A lock stands for the deletion of an entry that must stay, and conflicts as that would. */
type EntryWrite = Omit<EntryChange, "type"> & { readonly type: EntryChange["type"] | "lock" };

/** From this number on, a write fetches its unique entries together. */
const MIN_SHARED_READS = 2;

/** Each copy of the package attaches its own writer to a transaction. */
const WRITER = Symbol("writer");

type Parts = TransactionInternals & { [WRITER]?: Writer };

/** The writer that an earlier call has made. */
export const existingWriter = (t: Transaction): Writer | undefined =>
  (internalsOf(t) as Parts)[WRITER];

export function writerOf(t: Transaction): Writer {
  const parts = internalsOf(t) as Parts;
  return (parts[WRITER] ??= new Writer(t, parts));
}

export class Writer {
  readonly parts: TransactionInternals;
  readonly definitions: ReliedDefinitions;
  readonly replaced: ReplacedPairs;
  /**
   * A write has the name of its collection, `records.start`, and that of its record. For a `clear`,
   * `records.end` stands for any record.
   */
  readonly queue: CallQueue<RecordWrite> = new CallQueue();
  /** The writes go through its public methods, where a simulation records them. */
  readonly #t: Transaction;
  readonly #isPessimistic: boolean;
  /** The declarations whose functions have passed their check in this transaction. */
  readonly #checked = new Set<Layout>();
  #readAhead: ReadAhead | undefined;
  #isHalfWritten = false;

  constructor(t: Transaction, parts: TransactionInternals) {
    this.#t = t;
    this.parts = parts;
    this.#isPessimistic = parts.options.pessimistic === true;
    this.definitions = new ReliedDefinitions(parts);
    this.replaced = new ReplacedPairs(t, parts);
    parts.beforeCommit.push(() => {
      if (!this.queue.hasWrites && !this.#isHalfWritten) return;
      const state = this.#isHalfWritten ? "has failed halfway" : "is still running: await it";
      throw new ClientError("misuse", `a write to a collection ${state}`);
    });
  }

  write(write: RecordWrite): Promise<void> {
    this.parts.cluster.options.check(write.options, PUT_RULES);
    return this.alone(write.layout, write, () =>
      this.#write(write, () =>
        this.queue.hasWaitingCalls ? this.queue.waitingCalls() : undefined,
      ),
    );
  }

  /** Runs `work` after the earlier writes. `write` describes it to them, if it is of one record. */
  alone<T>(layout: Layout, write: RecordWrite | undefined, work: () => Promise<T>): Promise<T> {
    const { start, end } = layout.records;
    return this.queue.write([start, write?.key ?? end], write, work);
  }

  /** Calls `start` after the earlier writes that can change its result. */
  inTurn<T>(layout: Layout, read: RecordRead, start: () => Promise<T>): Promise<T> {
    if (!this.queue.hasWrites) return start();
    const { records } = layout;
    const names = read.keys === undefined ? [records.start] : [records.end, ...read.keys];
    return this.queue.read({ names, takesLock: read.takesLock === true }, start, () =>
      this.#budgetOfWait(read),
    );
  }

  /**
   * The writes have their own timeouts. That of the read applies only if it has keys, because a
   * read of a range also waits for writes outside that range.
   */
  #budgetOfWait({ keys, options }: RecordRead): Budget | undefined {
    const { cluster } = this.parts;
    // The read reports other options as an error in its turn.
    const { timeoutMs, signal } = isRecord(options) ? stepOptions(options) : ({} as ReadOptions);
    cluster.options.check({ timeoutMs, signal }, CALL_RULES);
    const ms = keys === undefined ? undefined : timeoutMs;
    if (isAbsent(ms) && isAbsent(signal)) return undefined;
    return new Budget(cluster.ports, ms ?? Infinity, signal);
  }

  /** Deletes records that the transaction has just read. The caller must have its turn. */
  async deleteAll(layout: Layout, records: readonly Pair[], options: ReadOptions): Promise<void> {
    const writes = records.map((record): RecordWrite => {
      this.replaced.remember(record.key, record);
      return { type: "delete", layout, key: record.key, bytes: undefined, options };
    });
    for (const [i, write] of writes.entries()) await this.#write(write, () => writes.slice(i + 1));
  }

  /** Puts an entry of `record`, which expires with it. */
  async putEntry(index: IndexLayout, entry: Key, record: Pair): Promise<void> {
    assert(hasPrefix(entry, index.entries.start), "an entry lies in the range of its index");
    await this.#t.put(
      keyToBytes(entry),
      index.pointerTo(record.key),
      expiringAt(record.expiresAtMs),
    );
  }

  async #write(
    write: RecordWrite,
    following: () => Iterable<RecordWrite | undefined> | undefined,
  ): Promise<void> {
    const { type, layout, key, bytes } = write;
    assert(layout.records.start <= key && key < layout.records.end, "a write is of a record");
    assert((type === "delete") === (bytes === undefined), "only a deletion has no value");
    const options = stepOptions(write.options);
    const fetched = (this.replaced.fetched = this.#readAhead?.take(write));
    const stored = await this.#indexesFor(write, options);
    const others = fetched === undefined ? following() : undefined;
    const needsOld = needsOldRecord(this.parts, write, stored);
    if (others !== undefined && (needsOld || stored.length > 0 || this.#isPessimistic)) {
      this.#readAhead ??= new ReadAhead(this.parts, this.replaced);
      await this.#readAhead.fetch(write, others, stored, options);
    }
    const old = needsOld ? await this.replaced.read(key, options) : undefined;
    const ms = write.options.expireInMs;
    const { cluster, backoff } = this.parts;
    const expires = bytes !== undefined && !isAbsent(ms);
    const expiresAtMs =
      exactExpiryIn(write.options) ??
      (expires ? await commonExpiry(cluster.placement, backoff(options), ms!) : 0);
    const next = bytes && { key, value: bytes, expiresAtMs };
    const changes = changesOfWrite(this.parts, write, stored, { old, next });
    const whole = withUnknownFields(write, old, next);
    const unique = uniqueEntriesOf(changes);
    if (unique.length >= MIN_SHARED_READS) {
      if (this.#isPessimistic) await this.replaced.lock(unique, options);
      await this.replaced.fetch(unique, options);
    }
    const entries: EntryWrite[] = [];
    for (const change of changes)
      entries.push(change.index.isUnique ? await this.#decide(change, key, options) : change);
    if (this.#isPessimistic)
      await this.#t.lockKeys([key, ...entries.map(({ entry }) => entry)].map(keyToBytes), options);
    await this.#buffer(write, whole, entries);
  }

  /** Step 1. */
  async #indexesFor(write: RecordWrite, options: ReadOptions): Promise<readonly StoredIndex[]> {
    const { layout } = write;
    const { cluster } = this.parts;
    const isFirst = this.definitions.maintainedIn(layout) === undefined;
    const cached = isFirst ? this.definitions.freshInCache(layout) : undefined;
    // A refusal must not rest on the cache, because a build may have cleared the mark since.
    let isCurrent = cached?.indexes!.every(({ spoiled }) => spoiled === undefined) === true;
    if (isCurrent && mayBeDeleted(cluster, cached!, this.parts.startTs)) {
      // Only an optimistic write gets a commit timestamp with the old record that it reads anyway.
      const reads = !this.#isPessimistic && needsOldRecord(this.parts, write, cached!.indexes!);
      const old = reads ? await this.replaced.read(write.key, options) : undefined;
      isCurrent = predates(old, cached!);
    }
    const problemOf = (definition: StoredDefinition) => problemOfWrite(write, definition);
    const known = isCurrent ? cached : undefined;
    const all = await this.definitions.forWrite(layout, options, problemOf, known);
    if (this.#checked.has(layout)) return all;
    for (const stored of all) {
      const index = layout.indexes.get(stored.name)!;
      if (isComplete(stored) && !hasPassed({ cluster, index, stored }))
        await checkFunction(this.#checkOf(index, stored, options));
    }
    this.#checked.add(layout);
    return all;
  }

  #checkOf(index: IndexLayout, stored: StoredIndex, given: ReadOptions): Check {
    const { cluster, signal } = this.parts;
    const options = { ...given, signal: given.signal ?? signal };
    return { cluster, index, stored, snapshot: newestSnapshot(this.parts), options };
  }

  /** Checks the change of a unique entry against the record that has the entry now. */
  async #decide(change: EntryChange, record: Key, options: ReadOptions): Promise<EntryWrite> {
    const { type, index, entry, isNew } = change;
    const stored = storedOf(this.definitions.maintainedIn(index.collection), index.name)!;
    const suspect = async (one: Suspect): Promise<void> => {
      this.#checked.delete(index.collection);
      if (isComplete(stored)) await checkSuspect(this.#checkOf(index, stored, options), one);
    };
    const found = await this.replaced.read(entry, options);
    const owner = found && index.recordOf(found);
    if (!isNew && owner !== record) await suspect({ record });
    if (owner !== undefined && owner !== record) {
      if (type === "delete") return { ...change, type: "lock" };
      if (await this.#hasEntry(change, owner, options))
        throw duplicateError(index, { entry, record, owner });
      await suspect({ record: owner, entry });
    }
    const isInForce = stored.state === "ready" || (stored.state === "building" && !index.isStaged);
    if (!isNew || !isInForce) return change;
    // In both cases another record may have the value without its entry.
    if (stored.spoiled !== undefined) throw spoiledError(index);
    if (stored.hasDuplicates && (await this.#isNoted(change, options))) throw notedError(index);
    return change;
  }

  async #isNoted({ index, entry }: EntryChange, options: ReadOptions): Promise<boolean> {
    const backoff = this.parts.backoff(options);
    return (await newestSnapshot(this.parts).getKey(backoff, index.noteOf(entry))) !== undefined;
  }

  /** False if the entry is stale, which only a write that has bypassed the collection causes. */
  async #hasEntry({ index, entry }: EntryChange, key: Key, options: ReadOptions): Promise<boolean> {
    const { buffer, backoff } = this.parts;
    // The lock of the entry is enough: the owner cannot gain or lose the value without it.
    const owner =
      this.#isPessimistic && !buffer.overrides(key)
        ? (await newestSnapshot(this.parts).getKeys(backoff(options), [key])).get(key)
        : await this.replaced.read(key, options);
    try {
      return index.entriesOfPair(owner).has(entry);
    } catch {
      // A later version has written the owner, with its entry.
      return true;
    }
  }

  async #buffer(
    { type, key, options }: RecordWrite,
    next: Pair | undefined,
    entries: readonly EntryWrite[],
  ): Promise<void> {
    const t = this.#t;
    if (next === undefined) await t.delete(keyToBytes(key), options);
    else
      await t[type === "insert" ? "insert" : "put"](keyToBytes(key), next.value, {
        ...options,
        ...expiringAt(next.expiresAtMs),
      });
    try {
      for (const { type: action, index, entry } of entries) {
        if (action === "lock") await t.lockKeys([keyToBytes(entry)]);
        else if (action === "delete") await t.delete(keyToBytes(entry));
        else await this.putEntry(index, entry, next!);
      }
    } catch (error) {
      this.#isHalfWritten = true;
      throw error;
    }
  }
}
