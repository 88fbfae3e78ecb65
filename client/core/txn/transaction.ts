/**
 * One transaction: reads of its snapshot through its own writes, which go to the stores when it
 * commits. A pessimistic one locks what it writes at once.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { isObject, listOf, whole } from "../arguments.ts";
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import { Buffer, coveredBy, expiryOf, valueOf, type Write } from "../writes/buffer.ts";
import { type Bytes, type BytesLike, keyOf, ValueCopies } from "../bytes.ts";
import { type KeyValue, withExpiry } from "../bytes.ts";
import type { Cluster } from "../routing/cluster.ts";
import { setConnection } from "../connection.ts";
import { refuseIgnored } from "../delete-options.ts";
import { ClientError } from "../errors.ts";
import { correctExpiry, expiring } from "./expiry.ts";
import type { Footprint } from "./footprint.ts";
import { guardIn, unlessAhead, viewIn } from "./internal-options.ts";
import type { TransactionInternals } from "./internals.ts";
import { Heartbeat } from "../writes/heartbeat.ts";
import { lockAll, needsPessimistic } from "./lock-keys.ts";
import { addToBuffer, writeOf } from "./buffer-write.ts";
import { nestedWrite, passingTo } from "./nested-calls.ts";
import { PessimisticLocks } from "../writes/locking.ts";
import { CALL_RULES, PUT_RULES, RETRY_RULES, SCAN_RULES } from "../options.ts";
import { isSignal, priorityOf } from "../options.ts";
import { PAGE, type Page, type PageRequest, scan } from "../routing/paging.ts";
import type { ClientReadNotes, Signal, TransactionFacts, TransactionNotes } from "../ports.ts";
import { ReadValidation } from "../commit/read-validation.ts";
import type { ReplicaOptions } from "../routing/reading.ts";
import type { LockResolver } from "../locks/resolver.ts";
import type { RetryLocks } from "../commit/retry-locks.ts";
import { SerializableReads } from "../commit/serializable.ts";
import { endOrAbort, relayOf } from "../calls/signals.ts";
import { type ReadOptions, type ScanOptions, Snapshot } from "../reads/snapshot.ts";
import { type Versioned, versionedOf } from "../reads/snapshot.ts";
import { batchGetThrough, defineInternals, type Pairs } from "../reads/internals.ts";
import { COMMIT_TIMEOUT_MS, HAS_ENDED, TransactionEnd } from "./transaction-end.ts";
import {
  isolationOf,
  type PutOptions,
  type TransactionOptions,
} from "../writes/transaction-options.ts";
import { WriteLocks } from "../writes/write-locks.ts";

/**
 * An open transaction, which `TxnClient.begin` returns and `TxnClient.transaction` passes to its
 * body. After `commit` or `rollback`, its calls fail with `misuse`, as do those that are still
 * waiting for a lock.
 */
export class Transaction {
  /** The start timestamp. The transaction's snapshot has what was committed at or below it. */
  readonly startTs: Timestamp;
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #snapshot: Snapshot;
  readonly #options: TransactionOptions & ReplicaOptions;
  /** Ends the operations that are given no signal of their own. */
  readonly #signal: Signal | undefined;
  readonly #buffer = new Buffer();
  readonly #values = new ValueCopies();
  readonly #locks: PessimisticLocks;
  /** Only in a pessimistic transaction that reads from one snapshot. */
  readonly #reads: ReadValidation | undefined;
  readonly #serializable: SerializableReads | undefined;
  #notes: TransactionNotes | undefined;
  readonly #heartbeat: Heartbeat;
  /** Only a pessimistic transaction has these. */
  readonly #writeLocks: WriteLocks | undefined;
  /** Only in an optimistic transaction that is run again after a conflict. */
  readonly #retryLocks: RetryLocks | undefined;
  /** Undefined while the transaction is open. */
  #end: TransactionEnd | undefined;
  /** Made for the end, or for a collection. */
  #internals: TransactionInternals | undefined;
  /** Set if the function of another transaction has begun this one, which then may only read. */
  #isNested = false;
  readonly #facts: TransactionFacts | undefined;

  static {
    const internalsOf = (t: Transaction): TransactionInternals => (t.#check(), t.#parts());
    defineInternals(this.prototype, internalsOf);
  }

  constructor(
    cluster: Cluster,
    resolver: LockResolver,
    snapshot: Snapshot,
    options: TransactionOptions & ReplicaOptions,
    signal?: Signal,
    retryLocks?: RetryLocks,
  ) {
    this.#cluster = cluster;
    setConnection(this, cluster);
    this.#resolver = resolver;
    this.#snapshot = snapshot;
    this.#options = options;
    this.#signal = signal ?? undefined;
    if (options.lockTtlMs !== undefined) whole("lockTtlMs", options.lockTtlMs, 1);
    this.startTs = snapshot.timestamp;
    cluster.ports.instrument?.(this, (this.#facts = { options, lockTs: retryLocks?.startTs }));
    this.#locks = new PessimisticLocks(cluster, resolver, priorityOf(options));
    if (isolationOf(options) === "serializable") {
      const isGuarded = (key: Key): boolean =>
        this.#reads?.isCurrent(key) ?? this.#buffer.get(key) !== undefined;
      this.#serializable = new SerializableReads(cluster, resolver, this.startTs, isGuarded);
      Snapshot.reportExpiries(snapshot, (this.#notes = this.#serializable));
    }
    if (options.pessimistic === true && this.#isFixed)
      this.#reads = new ReadValidation(snapshot, this.#locks, this.#buffer, this.#serializable);
    this.#heartbeat = new Heartbeat(cluster, this.startTs, options);
    this.#retryLocks = retryLocks;
    if (retryLocks !== undefined || options.pessimistic === true) this.#asHolder(snapshot);
    if (options.pessimistic !== true) return;
    this.#writeLocks = new WriteLocks({
      startTs: this.startTs,
      locks: this.#locks,
      heartbeat: this.#heartbeat,
      buffer: this.#buffer,
      isPushable: this.#serializable === undefined,
      signal: this.#signal,
      checkOpen: () => this.#check(),
    });
  }

  /** The result of the transaction's commit, if one was begun. For `TxnClient.transaction`. */
  static commitOf(transaction: Transaction): Promise<Timestamp | undefined> | undefined {
    return transaction.#end?.result;
  }

  /** A put that keeps the time of expiry of a copied value; 0 for never. */
  static putUntil(t: Transaction, key: Key, value: Uint8Array, expiresAtMs: number): Promise<void> {
    return t.#write(key, { type: "put", value, expiresAtMs }, {});
  }

  static markAsNested(t: Transaction, outer: ClientReadNotes | undefined): Transaction {
    t.#isNested = true;
    t.#notes = outer && passingTo(outer, t.startTs);
    Snapshot.reportExpiries(t.#snapshot, t.#notes);
    return t;
  }

  static footprintOf(t: Transaction): Footprint {
    return { writes: t.#buffer, reads: t.#serializable, locked: t.#retryLocks?.keys ?? [] };
  }

  /** The value as the transaction sees it: its own write, or the snapshot's. */
  get(key: BytesLike, options: ReadOptions = {}): Promise<Bytes | undefined> {
    return this.#cluster.trace("get", key, async () => {
      this.#check();
      const at = keyOf(key);
      const own = this.#buffer.get(at);
      if (own !== undefined && own.type !== "lock") return valueOf(own);
      const backoff = this.#backoff(options);
      const snapshot = this.#isFixed ? this.#snapshot : await this.#snapshotNow(backoff, options);
      this.#noteRead(at);
      return await snapshot.getKey(backoff, at);
    }) as Promise<Bytes | undefined>;
  }

  /** As `get`, with the timestamp of the commit that wrote the value. */
  getWithCommitTs(key: BytesLike, options: ReadOptions = {}): Promise<Versioned | undefined> {
    return this.#cluster.trace("get", key, async () => {
      this.#check();
      const at = keyOf(key);
      const own = this.#buffer.get(at);
      if (own !== undefined && own.type !== "lock") {
        const value = valueOf(own) as Bytes | undefined;
        return value && withExpiry({ value, commitTs: 0n }, expiryOf(own));
      }
      const backoff = this.#backoff(options);
      const snapshot = this.#isFixed ? this.#snapshot : await this.#snapshotNow(backoff, options);
      this.#noteRead(at);
      return versionedOf(await snapshot.getVersion(backoff, at, true));
    });
  }

  /**
   * Locks the key and returns its newest value. No other transaction can change it until this one
   * ends. Requires a pessimistic transaction.
   */
  async getForUpdate(key: BytesLike, options: ReadOptions = {}): Promise<Bytes | undefined> {
    this.#check();
    const at = keyOf(key);
    this.#cluster.options.check(options, CALL_RULES);
    await this.#lock(at, options);
    if (this.#locks.lacksValue(at))
      await this.#locks.loadValue(this.#backoff(options), this.#snapshot, at);
    const value = this.#locks.lockedValue(at);
    const own = this.#buffer.get(at);
    if (own !== undefined && own.type !== "lock") return valueOf(own) as Bytes | undefined;
    this.#serializable?.addExpiry(at, this.#locks.lockedExpiry(at));
    return value?.slice();
  }

  /** The pairs of those keys that exist, as the transaction sees them, in no particular order. */
  batchGet(keys: readonly BytesLike[], options: ReadOptions = {}): Promise<readonly KeyValue[]> {
    return batchGetThrough(this.#cluster, keys, (unique) => this.#getPairs(unique, options));
  }

  /** The pairs of a range, with the writes that the transaction made before the loop began. */
  scan(options: ScanOptions = {}): AsyncGenerator<KeyValue, void, undefined> {
    let snapshot = this.#isFixed ? this.#snapshot : undefined;
    let writes: Buffer | undefined;
    const ask = async (request: PageRequest): Promise<Page> => {
      this.#check();
      const backoff = this.#backoff(options);
      writes ??= viewIn(options)?.writes ?? this.#buffer.copy();
      snapshot ??= await this.#snapshotNow(backoff, options);
      const asked = writes.requestFor(request, options.pageSize ?? PAGE);
      const page = await snapshot.page(backoff, asked);
      const merged = writes.over(page, request, options.limit ?? Infinity, asked);
      this.#reads?.addRange(coveredBy(request, merged.next), writes);
      return merged;
    };
    const observe = unlessAhead(options, this.#notes)?.addRange;
    return scan(this.#cluster, SCAN_RULES, options, ask, observe);
  }

  /** Writes at the commit. A pessimistic transaction locks the key now, which can fail. */
  async put(key: BytesLike, value: BytesLike, options: PutOptions = {}): Promise<void> {
    await this.#write(keyOf(key), writeOf("put", this.#values.of(value)), options);
  }

  /**
   * As `put`, but fails with `exists` if the key exists. It fails at once if the transaction has
   * put the key or is pessimistic, and otherwise at the commit.
   */
  async insert(key: BytesLike, value: BytesLike, options: PutOptions = {}): Promise<void> {
    await this.#write(keyOf(key), writeOf("insert", this.#values.of(value)), options);
  }

  /** As `put`; a key that is not there is no error. */
  async delete(key: BytesLike, options: ReadOptions = {}): Promise<void> {
    refuseIgnored("delete", options, RETRY_RULES);
    await this.#write(keyOf(key), { type: "delete" }, options);
  }

  /**
   * Makes the commit fail if another transaction changes these keys before it. A pessimistic
   * transaction locks them now instead, and other writers wait. An earlier change then conflicts
   * only if the transaction reads the key without `getForUpdate`.
   */
  async lockKeys(keys: readonly BytesLike[], options: ReadOptions = {}): Promise<void> {
    const backoff = this.#backoff(options);
    const all = listOf("keys", keys).map(keyOf);
    const lockOne = (key: Key): Promise<void> =>
      this.#write(key, { type: "lock" }, options, backoff);
    await lockAll(this.#parts(), all, lockOne, backoff, options);
  }

  /**
   * Commits all writes atomically. Returns the commit timestamp, or undefined if there were no
   * writes. Rejects with `undetermined` if the outcome is unknown. After any other error, such as
   * `conflict` or `exists`, nothing was written.
   */
  commit(options: ReadOptions = {}): Promise<Timestamp | undefined> {
    return this.#cluster.trace("commit", undefined, async () => {
      this.#check();
      if (this.#isNested && this.#buffer.size > 0) throw nestedWrite();
      for (const check of this.#parts().beforeCommit) check();
      const backoff = this.#backoff(options, COMMIT_TIMEOUT_MS);
      return await this.#close().commit(backoff);
    });
  }

  /**
   * Discards the writes. Resolves when the locks are removed, or at the `signal`; the removal then
   * continues in the background. Never rejects.
   */
  async rollback(options: Pick<ReadOptions, "signal"> = {}): Promise<void> {
    if (this.#end !== undefined) return;
    const removal = this.#close().rollback();
    const signal =
      isObject(options) && isSignal(options.signal)
        ? relayOf(this.#cluster.ports, options.signal)
        : undefined;
    if (signal === undefined) await removal;
    else await endOrAbort(removal, signal);
  }

  /** For `await using`: rolls back unless the transaction has ended. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.rollback();
  }

  /** Resolves when the transaction's background work, such as removing its locks, has ended. */
  settled(): Promise<void> {
    return this.#end?.background ?? Promise.resolve();
  }

  #check(): void {
    if (this.#end !== undefined) throw new ClientError("misuse", HAS_ENDED);
  }

  async #getPairs(keys: readonly Key[], options: ReadOptions, withTs?: boolean): Promise<Pairs> {
    this.#check();
    const backoff = this.#backoff(options);
    const { found, rest } = (viewIn(options)?.writes ?? this.#buffer).lookUp(keys);
    const snapshot = this.#isFixed ? this.#snapshot : await this.#snapshotNow(backoff, options);
    for (const key of rest) this.#noteRead(key, options);
    const read = await snapshot.getKeys(backoff, rest, withTs);
    return found.size === 0 ? read : new Map([...found, ...read]);
  }

  #noteRead(key: Key, options?: ReadOptions): void {
    this.#reads?.addKey(key);
    unlessAhead(options, this.#notes)?.addKey(key);
  }

  /** All steps of one call share its `backoff`. */
  async #write(key: Key, given: Write, options: PutOptions, backoff?: Backoff): Promise<void> {
    if (this.#isNested) throw nestedWrite();
    const rules = "value" in given ? PUT_RULES : CALL_RULES;
    this.#cluster.options.checkInTransaction(options, rules, this.#options);
    if (this.#options.pessimistic === true) {
      this.#check();
      backoff ??= this.#backoff(options, TIMEOUT_MS, rules);
      await this.#lock(key, backoff.limit(options));
      await this.#reads?.checkWrite(backoff, key, given.type === "lock");
    }
    this.#check();
    const { placement } = this.#cluster;
    const { write, ms } = expiring(placement, given, options);
    addToBuffer(this.#parts(), key, write);
    const guarding = guardIn(options)?.(this.#parts(), key);
    if (guarding !== undefined) await guarding;
    if (ms === undefined) return;
    backoff ??= this.#backoff(options, TIMEOUT_MS, rules);
    await correctExpiry(placement, backoff, this.#buffer, key, ms);
  }

  #lock(key: Key, options: ReadOptions): Promise<Uint8Array | undefined> {
    const locks = this.#writeLocks;
    if (this.#isNested) throw nestedWrite();
    if (locks === undefined) throw needsPessimistic();
    return this.#cluster.trace("lock", keyToBytes(key), () => locks.lock(key, options));
  }

  #close(): TransactionEnd {
    return (this.#end = new TransactionEnd(this.#cluster, this.#resolver, this.#parts()));
  }

  #parts(): TransactionInternals {
    return (this.#internals ??= {
      cluster: this.#cluster,
      startTs: this.startTs,
      options: this.#options,
      signal: this.#signal,
      buffer: this.#buffer,
      locks: this.#locks,
      heartbeat: this.#heartbeat,
      reads: this.#reads,
      serializable: this.#serializable,
      writeLocks: this.#writeLocks,
      retryLocks: this.#retryLocks,
      conditions: [],
      beforeCommit: [],
      facts: this.#facts,
      notes: this.#notes,
      isNested: () => this.#isNested,
      checkOpen: () => this.#check(),
      backoff: (options) => this.#backoff(options),
      getPairs: (...given) => this.#getPairs(...given),
      snapshotAt: (timestamp) => this.#snapshotAt(timestamp),
    });
  }

  #backoff(options: ReadOptions, budgetMs: number = TIMEOUT_MS, rules = CALL_RULES): Backoff {
    this.#cluster.options.checkInTransaction(options, rules, this.#options);
    const signal = options.signal ?? this.#signal;
    const backoff = Backoff.ofCall(this.#cluster.ports, options, signal, budgetMs);
    backoff.priority = priorityOf(this.#options);
    return backoff;
  }

  /** Whether all reads are of one instant. */
  get #isFixed(): boolean {
    return this.#options.isolation !== "read_committed";
  }

  async #snapshotNow(backoff: Backoff, options: ReadOptions): Promise<Snapshot> {
    const earlier = viewIn(options)?.timestamp;
    const timestamp = earlier ?? (await this.#cluster.placement.timestamp(backoff));
    return Snapshot.reportExpiries(this.#snapshotAt(timestamp), this.#notes);
  }

  #snapshotAt(timestamp: Timestamp): Snapshot {
    const options = { ...this.#options, isolation: "snapshot" } as const;
    return this.#asHolder(new Snapshot(this.#cluster, this.#resolver, timestamp, options));
  }

  /** A commit that a read waits for may itself be waiting for a lock of this transaction. */
  #asHolder(snapshot: Snapshot): Snapshot {
    return Snapshot.readAs(snapshot, () =>
      this.#writeLocks?.primary === undefined ? this.#retryLocks?.startTs : this.startTs,
    );
  }
}
