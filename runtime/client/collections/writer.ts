/**
 * The writes of one transaction to collections. They run one at a time, and each makes all its
 * reads, locks and checks before it writes anything, so one that fails leaves nothing behind.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { isAbsent, misuse } from "../../../engine/client/arguments.ts";
import { keyText, type Pair } from "../../../engine/client/bytes.ts";
import { causedBy, ClientError } from "../../../engine/client/errors.ts";
import { PUT_RULES } from "../../../engine/client/options.ts";
import type { ReadOptions, Snapshot, Versioned } from "../../../engine/client/reads/snapshot.ts";
import { commonExpiry } from "../../../engine/client/txn/expiry.ts";
import { EXPIRES_AT, INTERNALS } from "../../../engine/client/txn/internals.ts";
import type { TransactionInternals } from "../../../engine/client/txn/internals.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import { TxnClient } from "../../../engine/client/txn/txn-client.ts";
import { type Buffer, expiryOf } from "../../../engine/client/writes/buffer.ts";
import type { PutOptions } from "../../../engine/client/writes/transaction-options.ts";
import { versionOf } from "../typed/version-header.ts";
import { cachedDefinition, changeIndex, type Definition, mismatchOf } from "./definition.ts";
import { LEASE_TIMESTAMPS, readDefinition, type StoredIndex, type Waiting } from "./definition.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import { checkMigration } from "./migration-check.ts";
import { stepOptions } from "./reads.ts";

/** The records that a transaction remembers, so that a write need not read them again. */
const MAX_REMEMBERED = 1024;
const MAX_REMEMBERED_BYTES = 4 << 20;

/** A put or an insert of a record, or without `bytes` its deletion. */
export type Write = { readonly key: Key; readonly bytes?: Uint8Array; readonly isInsert?: boolean };

/** What a write does to one entry. A lock makes it conflict with a build of that entry. */
type Change = readonly [entry: Key, action: Uint8Array | "delete" | "lock"];

const writers = new WeakMap<TransactionInternals, Writer>();
const waitingCalls = new WeakMap<object, Waiting>();

export const isTransaction = (target: object): target is Transaction => "lockKeys" in target;

export function writerOf(t: Transaction): Writer {
  const method: unknown = Reflect.get(t, INTERNALS);
  if (typeof method !== "function")
    misuse("the first argument", "a transaction or client of a release that has collections", t);
  const internals = method.call(t) as TransactionInternals;
  let writer = writers.get(internals);
  if (writer === undefined) writers.set(internals, (writer = new Writer(t, internals)));
  return writer;
}

export const expiringAt = (expiresAtMs: number): PutOptions =>
  ({ [EXPIRES_AT]: expiresAtMs }) as PutOptions;

export class Writer {
  readonly internals: TransactionInternals;
  /** The definitions under which it writes, by their keys. */
  readonly definitions: Map<Key, Definition> = new Map();
  /** The indexes that must still be ready when a serializable transaction commits. */
  readonly readIndexes: Set<IndexLayout> = new Set();
  readonly #t: Transaction;
  readonly #isPessimistic: boolean;
  readonly #remembered = new Map<Key, Pair | undefined>();
  #rememberedBytes = 0;
  #last: Promise<unknown> | undefined;
  #running = 0;
  #isHalfWritten = false;

  constructor(t: Transaction, internals: TransactionInternals) {
    this.#t = t;
    this.internals = internals;
    this.#isPessimistic = internals.options.pessimistic === true;
    internals.beforeCommit.push(() => {
      if (this.#running === 0 && !this.#isHalfWritten) return;
      const state = this.#isHalfWritten ? "has failed halfway" : "is still running: await it";
      throw new ClientError("misuse", `a write to a collection ${state}`);
    });
  }

  /** The commit of an optimistic transaction fails if a key that it writes has changed since. */
  readonly remember = (
    key: Key,
    found: Omit<Versioned<Uint8Array>, "commitTs"> | undefined,
  ): void => {
    if (this.#isPessimistic) return;
    this.#rememberedBytes += found?.value.length ?? 0;
    if (this.#remembered.size === MAX_REMEMBERED || this.#rememberedBytes > MAX_REMEMBERED_BYTES) {
      this.#remembered.clear();
      this.#rememberedBytes = 0;
    }
    const value = found && new Uint8Array(found.value);
    this.#remembered.set(key, value && { key, value, expiresAtMs: found?.expiresAtMs ?? 0 });
  };

  /**
   * The stored indexes, which must be the same at the commit. `problemOf` refuses them, but never
   * those of the cache: a change that has ended before the transaction began counts.
   */
  async indexesOf(
    layout: Layout,
    options: ReadOptions,
    problemOf: (indexes: readonly StoredIndex[]) => string | undefined,
  ): Promise<readonly StoredIndex[]> {
    const { cluster, conditions, snapshotAt } = this.internals;
    const pinned = this.definitions.get(layout.records.end);
    const cached = cachedDefinition(cluster, layout);
    // Half of a lease is left for the commit.
    const isFresh = cached && cluster.placement.latest - cached.readTs < LEASE_TIMESTAMPS / 2n;
    const isUsable = pinned === undefined && isFresh && problemOf(cached.indexes!) === undefined;
    const definition = pinned ?? (isUsable ? cached : await this.#load(layout, options));
    const indexes = definition.indexes!;
    const problem = problemOf(indexes);
    if (problem !== undefined) throw new ClientError("refused", problem);
    if (pinned !== undefined) return indexes;
    this.definitions.set(layout.records.end, definition);
    conditions.push({
      lease: definition,
      async validate(own, commitTs) {
        const current = await readDefinition(cluster, layout, snapshotAt(commitTs), own);
        if (idsOf(current.indexes) === idsOf(indexes)) return current;
        throw new ClientError(
          "conflict",
          `the indexes of ${layout.title} have changed during the transaction`,
        );
      },
    });
    return indexes;
  }

  /** A copy of the buffer that has no part of a write. */
  async writesSoFar(): Promise<Buffer> {
    while (this.#running > 0) await this.#last?.catch(() => undefined);
    return this.internals.buffer.copy();
  }

  async write(layout: Layout, write: Write, options: PutOptions): Promise<void> {
    this.internals.cluster.options.check(options, PUT_RULES);
    const run = (): Promise<void> => this.#write(layout, write, options);
    const done = this.#running++ === 0 ? run() : this.#last!.then(run, run);
    this.#last = done;
    try {
      await done;
    } finally {
      this.#running -= 1;
    }
  }

  async #write(layout: Layout, { key, bytes, isInsert }: Write, given: PutOptions): Promise<void> {
    const t = this.#t;
    const { cluster, backoff, buffer, reads } = this.internals;
    const options = stepOptions(given);
    const stored = await this.indexesOf(layout, options, (all) => firstMismatch(layout, all));
    const ms = bytes === undefined ? undefined : given.expireInMs;
    // An optimistic insert fails at the commit if the record exists.
    const needsOld =
      stored.length > 0 && (!isInsert || this.#isPessimistic || buffer.overrides(key));
    const old = needsOld ? await this.#read(key, options) : undefined;
    const expiresAtMs = isAbsent(ms)
      ? 0
      : await commonExpiry(cluster.placement, backoff(options), ms!);
    const changes: Change[] = [];
    if (stored.length > 0 && !(isInsert && old !== undefined)) {
      const before = old && layout.values.decode(key, old.value);
      const after = bytes && layout.values.decode(key, bytes);
      // A pessimistic transaction's snapshot may lack the entries of the value that it has locked.
      const keepsEntries =
        reads === undefined &&
        old?.expiresAtMs === expiresAtMs &&
        bytes !== undefined &&
        versionOf(old.value) === versionOf(bytes);
      for (const one of stored) {
        const index = layout.indexes.get(one.name)!;
        const from = old && index.entryOfStored(key, before);
        const to = bytes && index.entryOf(key, after);
        if (from === to && keepsEntries) continue;
        if (from !== undefined && from !== to)
          changes.push([
            from,
            index.isUnique ? await this.#release(index, from, key, options) : "delete",
          ]);
        if (to !== undefined && index.isUnique) {
          // An older record with the same value may have its entry under another key.
          if (one.state === "ready" && one.version < layout.version)
            await checkMigration(cluster, index, one, this.#newest(), options);
          await this.#claim(index, to, key, options);
        }
        if (to !== undefined) changes.push([to, index.pointerTo(key)]);
      }
    }
    if (this.#isPessimistic)
      await t.lockKeys([key, ...changes.map(([entry]) => entry)].map(keyToBytes), options);
    const expiry = expiringAt(expiresAtMs);
    if (bytes === undefined) await t.delete(keyToBytes(key), given);
    else await t[isInsert ? "insert" : "put"](keyToBytes(key), bytes, { ...given, ...expiry });
    try {
      for (const [entry, action] of changes) {
        if (action === "lock") await t.lockKeys([keyToBytes(entry)]);
        else if (action === "delete") await t.delete(keyToBytes(entry));
        else await t.put(keyToBytes(entry), action, expiry);
      }
    } catch (error) {
      this.#isHalfWritten = true;
      throw error;
    }
  }

  /** An entry that points to another record stays. */
  async #release(
    index: IndexLayout,
    entry: Key,
    record: Key,
    options: ReadOptions,
  ): Promise<Change[1]> {
    const found = await this.#read(entry, options);
    return found === undefined || index.recordOf(found) === record ? "delete" : "lock";
  }

  /** Throws if another record has the unique value. A stale entry does not count. */
  async #claim(index: IndexLayout, entry: Key, record: Key, options: ReadOptions): Promise<void> {
    const found = await this.#read(entry, options);
    const owner = found && index.recordOf(found);
    if (owner === undefined || owner === record) return;
    const { buffer, backoff } = this.internals;
    // The lock of the entry is enough: the owner cannot gain or lose the value without it.
    const other =
      this.#isPessimistic && !buffer.overrides(owner)
        ? (await this.#newest().getKeys(backoff(options), [owner])).get(owner)
        : await this.#read(owner, options);
    let isTaken = true;
    try {
      isTaken = index.belongsTo(entry, other);
    } catch {
      // A later version has written the owner, with its entry.
    }
    if (isTaken) throw duplicateError(index, { entry, record, owner });
  }

  /** The pair that a write of `key` replaces. */
  async #read(key: Key, options: ReadOptions): Promise<Pair | undefined> {
    const { buffer, locks } = this.internals;
    const own = buffer.get(key);
    if (own !== undefined && own.type !== "lock")
      return "value" in own
        ? { key, value: own.value.slice(), expiresAtMs: expiryOf(own) }
        : undefined;
    if (this.#isPessimistic) {
      const value = await this.#t.getForUpdate(keyToBytes(key), options);
      return value && { key, value, expiresAtMs: locks.lockedExpiry(key) };
    }
    if (this.#remembered.has(key)) return this.#remembered.get(key);
    const found = await this.#t.getWithCommitTs(keyToBytes(key), options);
    return found && { key, value: found.value, expiresAtMs: found.expiresAtMs ?? 0 };
  }

  /** It follows the transaction's start and all its locks, and needs no call to PD. */
  #newest(): Snapshot {
    return this.internals.snapshotAt(Timestamp(this.internals.cluster.placement.latest));
  }

  /** Creates a missing definition in another transaction, so that first writers do not conflict. */
  async #load(layout: Layout, options: ReadOptions): Promise<Definition> {
    const { cluster, backoff } = this.internals;
    const signal = options.signal ?? this.internals.signal;
    const waiting = waitingCalls.get(cluster) ?? new Set();
    const call = { layout };
    waitingCalls.set(cluster, waiting.add(call));
    try {
      for (;;) {
        const definition = await readDefinition(cluster, layout, this.#newest(), backoff(options));
        if (definition.indexes !== undefined) return definition;
        await changeIndex(new TxnClient(cluster), layout, { ...options, signal }, { waiting });
        await cluster.placement.timestamp(backoff(options));
      }
    } catch (error) {
      if (!(error instanceof ClientError) || error.reason !== "undetermined") throw error;
      // The caller's transaction has certainly not committed.
      const text = `the definition of ${layout.title} could not be stored in time`;
      throw causedBy(signal, new ClientError(signal?.aborted ? "cancelled" : "timeout", text));
    } finally {
      waiting.delete(call);
    }
  }
}

const idsOf = (indexes: Definition["indexes"]): string | undefined =>
  indexes
    ?.map(({ id, name }) => `${id} ${name}`)
    .toSorted((a, b) => (a < b ? -1 : 1))
    .join();

function firstMismatch(layout: Layout, indexes: readonly StoredIndex[]): string | undefined {
  let problem: string | undefined;
  for (const stored of indexes) problem ??= mismatchOf(layout, stored);
  return problem;
}

/** `record` has the unique value of `entry`, which belongs to `owner`. */
export type Duplicate = Readonly<Record<"entry" | "record" | "owner", Key>>;

export function duplicateError(
  index: IndexLayout,
  { entry, record, owner }: Duplicate,
  remedy: string = "",
): ClientError {
  const text = `${keyText(record)} has the same value as ${keyText(owner)} in the unique ${index.title}`;
  return new ClientError("exists", text + remedy, keyToBytes(entry));
}
