/**
 * The writes of one transaction to collections.
 *
 * **Invariants.**
 * 1. A record and the changes of its entries enter the buffer together.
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
 * Writes that wait for their turn share the round trips of steps 2 to 4 (`read-ahead.ts`). A step
 * awaits nothing if it has what it needs, because the awaits would cost more than the work.
 */
import { assert } from "../../../engine/base/assert.ts";
import { hasPrefix, type Key } from "../../../engine/base/bytes.ts";
import { isAbsent } from "../arguments.ts";
import type { Pair } from "../bytes.ts";
import { Budget } from "../calls/budget.ts";
import { ClientError } from "../errors.ts";
import { CALL_RULES, isRecord, PUT_RULES } from "../options.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import { writeNow } from "../txn/buffer-write.ts";
import { commonExpiry } from "../txn/expiry.ts";
import { exactExpiryIn } from "../txn/internal-options.ts";
import type { TransactionInternals } from "../txn/internals.ts";
import type { Transaction } from "../txn/transaction.ts";
import { stepOptions } from "./batches.ts";
import { CallQueue } from "./call-queue.ts";
import { conflictOr } from "./changed-meanwhile.ts";
import type { EntryChange } from "./changes.ts";
import { mayBeDeleted, predates } from "./definition.ts";
import { duplicateError, notedError, spoiledError } from "./errors.ts";
import { checkFunction, checkSuspect, hasPassed } from "./function-check.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import { plannedChanges, ReadAhead, uniqueEntriesOf } from "./read-ahead.ts";
import type { RecordRead } from "./read-observer.ts";
import {
  changesOfWrite,
  needsOldRecord,
  problemOfWrite,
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
  readonly #t: Transaction;
  readonly #isPessimistic: boolean;
  /** The declarations whose functions have passed their check in this transaction. */
  readonly #checked = new Set<Layout>();
  /**
   * The checked declarations under which the transaction may also put records, with their stored
   * indexes.
   */
  readonly #writable = new Map<Layout, readonly StoredIndex[]>();
  #readAhead: ReadAhead | undefined;

  constructor(t: Transaction, parts: TransactionInternals) {
    this.#t = t;
    this.parts = parts;
    this.#isPessimistic = parts.options.pessimistic === true;
    this.definitions = new ReliedDefinitions(parts);
    this.replaced = new ReplacedPairs(t, parts);
    parts.beforeCommit.push(() => {
      if (this.queue.hasWrites)
        throw new ClientError("misuse", "a write to a collection is still running: await it");
    });
  }

  write(write: RecordWrite): Promise<void> {
    this.parts.cluster.options.checkInTransaction(write.options, PUT_RULES, this.parts.options);
    return this.alone(write.layout, write, () => this.#write(write, this.#waitingCalls));
  }

  readonly #waitingCalls = (): Iterable<RecordWrite | undefined> | undefined =>
    this.queue.hasWaitingCalls ? this.queue.waitingCalls() : undefined;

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
    const writes = records.map(({ key }): RecordWrite => {
      return { type: "delete", layout, key, bytes: undefined, options };
    });
    this.replaced.scanned = new Map(records.map((record) => [record.key, record]));
    try {
      for (const [i, write] of writes.entries())
        await this.#write(write, () => writes.slice(i + 1));
    } finally {
      this.replaced.scanned = undefined;
    }
  }

  /** Puts an entry of `record`, which expires with it. */
  async putEntry(index: IndexLayout, entry: Key, record: Pair): Promise<void> {
    assert(hasPrefix(entry, index.entries.start), "an entry lies in the range of its index");
    if (this.#isPessimistic) await this.#lock([entry], {});
    writeNow(this.parts, "put", entry, index.pointerTo(record.key), record.expiresAtMs);
  }

  async #write(
    write: RecordWrite,
    following: () => Iterable<RecordWrite | undefined> | undefined,
  ): Promise<void> {
    const { type, layout, key, bytes } = write;
    assert(layout.records.start <= key && key < layout.records.end, "a write is of a record");
    assert((type === "delete") === (bytes === undefined), "only a deletion has no value");
    const options = stepOptions(write.options);
    const { replaced } = this;
    let prepared = this.#readAhead?.take(write);
    replaced.fetched = prepared?.fetched;
    const stored = this.#knownIndexes(write) ?? (await this.#indexesFor(write, options));
    const others = prepared === undefined ? following() : undefined;
    const needsOld = needsOldRecord(this.parts, write, stored);
    if (others !== undefined && (needsOld || stored.length > 0 || this.#isPessimistic)) {
      this.#readAhead ??= new ReadAhead(this.parts, replaced);
      prepared = await this.#readAhead.fetch(write, others, stored, options);
    }
    let old: Pair | undefined;
    if (needsOld)
      old = replaced.isAtHand(key) ? replaced.peek(key) : await replaced.read(key, options);
    const ms = write.options.expireInMs;
    const { cluster, backoff } = this.parts;
    const expires = bytes !== undefined && !isAbsent(ms);
    const expiresAtMs =
      exactExpiryIn(write.options) ??
      (expires ? await commonExpiry(cluster.placement, backoff(options), ms!) : 0);
    const next = bytes && { key, value: bytes, expiresAtMs };
    const { written, kept, isOldWhole } =
      plannedChanges(prepared, old) ?? changesOfWrite(this.parts, write, stored, { old, next });
    let value = bytes;
    try {
      value =
        write.complete?.(type === "put" ? old?.value : undefined, this.#t, isOldWhole) ?? bytes;
    } catch (error) {
      throw await conflictOr(error, this.parts, key, options);
    }
    const unique = uniqueEntriesOf(written);
    if (unique.length >= MIN_SHARED_READS && !unique.every((entry) => replaced.isAtHand(entry))) {
      if (this.#isPessimistic) await replaced.lock(unique, options);
      await replaced.fetch(unique, options);
    }
    const entries: EntryWrite[] = [];
    for (const change of written) {
      const { index, entry } = change;
      let owner: Key | undefined;
      if (index.isUnique) {
        const found = replaced.isAtHand(entry)
          ? replaced.peek(entry)
          : await replaced.read(entry, options);
        owner = found && index.recordOf(found);
      }
      const isPlain = !index.isUnique || isUndisputed(change, key, owner, stored);
      entries.push(isPlain ? change : await this.#decide(change, key, owner, options));
    }
    if (this.#isPessimistic) await this.#lock([key, ...entries.map(({ entry }) => entry)], options);
    else if (entries.some(isLock)) {
      // Only the write of an existing record has these, and nothing refuses that any more.
      await replaced.lock(
        entries.filter(isLock).map(({ entry }) => entry),
        options,
      );
    }
    writeNow(this.parts, type, key, value, expiresAtMs);
    for (const { type: action, index, entry } of entries)
      if (action !== "lock")
        writeNow(
          this.parts,
          action,
          entry,
          action === "put" ? index.pointerTo(key) : undefined,
          expiresAtMs,
        );
    for (const { index, entry } of kept)
      this.parts.buffer.assume(entry, index.pointerTo(key), expiresAtMs);
  }

  /** Step 4. It also checks the keys that a concurrent call has read since they were locked. */
  async #lock(keys: readonly Key[], options: ReadOptions): Promise<void> {
    const { reads, backoff } = this.parts;
    await this.replaced.lock(keys, options);
    for (let key; (key = keys.find((one) => reads?.isUnchecked(one))) !== undefined;)
      await reads!.checkWrite(backoff(options), key, false);
  }

  /** The result of step 1, if an earlier write has taken it for this one. */
  #knownIndexes({ type, layout }: RecordWrite): readonly StoredIndex[] | undefined {
    if (!this.#checked.has(layout)) return undefined;
    return type === "delete" ? this.definitions.maintainedIn(layout) : this.#writable.get(layout);
  }

  /** Step 1. */
  async #indexesFor(write: RecordWrite, options: ReadOptions): Promise<readonly StoredIndex[]> {
    const { layout } = write;
    const { cluster } = this.parts;
    const earlier = this.definitions.maintainedIn(layout);
    const cached = earlier === undefined ? this.definitions.freshInCache(layout) : undefined;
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
    // A renewed definition may have a ready index that the earlier checks have left out.
    if (earlier !== undefined && all !== earlier) this.#checked.clear();
    if (write.type !== "delete") this.#writable.set(layout, all);
    if (this.#checked.has(layout)) return all;
    const checks: Promise<void>[] = [];
    // Samples of one snapshot share their records.
    let snapshot: Snapshot | undefined;
    for (const stored of all) {
      const index = layout.indexes.get(stored.name)!;
      if (isComplete(stored) && !hasPassed({ cluster, index, stored })) {
        snapshot ??= newestSnapshot(this.parts);
        checks.push(checkFunction(this.#checkOf(index, stored, options, snapshot)));
      }
    }
    // The error must not depend on which check ends first.
    if (checks.length > 0)
      for (const result of await Promise.allSettled(checks))
        if (result.status === "rejected") throw result.reason;
    this.#checked.add(layout);
    return all;
  }

  #checkOf(
    index: IndexLayout,
    stored: StoredIndex,
    given: ReadOptions,
    snapshot = newestSnapshot(this.parts),
  ): Check {
    const { cluster, signal } = this.parts;
    const options = { ...given, signal: given.signal ?? signal };
    return { cluster, index, stored, snapshot, options };
  }

  /** Checks the change of a unique entry against `owner`, the record that has the entry now. */
  async #decide(
    change: EntryChange,
    record: Key,
    owner: Key | undefined,
    options: ReadOptions,
  ): Promise<EntryWrite> {
    const { type, index, entry, isNew } = change;
    const stored = storedOf(this.definitions.maintainedIn(index.collection), index.name)!;
    const suspect = async (one: Suspect): Promise<void> => {
      this.#checked.delete(index.collection);
      if (isComplete(stored)) await checkSuspect(this.#checkOf(index, stored, options), one);
    };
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
    if (stored.spoiled !== undefined) throw spoiledError(index, stored.spoiled);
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
}

const isLock = ({ type }: EntryWrite): boolean => type === "lock";

/** Whether `#decide` would accept the change of a unique entry of `record` without any read. */
function isUndisputed(
  { index, isNew }: EntryChange,
  record: Key,
  owner: Key | undefined,
  indexes: readonly StoredIndex[],
): boolean {
  if (!isNew) return owner === record;
  const { spoiled, hasDuplicates } = storedOf(indexes, index.name)!;
  return owner === undefined && spoiled === undefined && !hasDuplicates;
}
