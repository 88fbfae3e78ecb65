/**
 * The transactional API: snapshots of any instant, and transactions.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { GetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isAbsent, misuse } from "../arguments.ts";
import { ClientError } from "../errors.ts";
import { Backoff } from "../calls/backoff.ts";
import { type Bytes, type BytesLike, bytesOf, keyOf, type KeyValue } from "../bytes.ts";
import type { Cluster } from "../routing/cluster.ts";
import { ClientReads } from "../commit/client-reads.ts";
import { setConnection } from "../connection.ts";
import { refuseIgnored } from "../delete-options.ts";
import { deleteRange, type DeleteRangeOptions } from "./delete-range.ts";
import { type WatchEvent, Watches, type WatchOptions } from "../feed/watch.ts";
import { enclosingReads, isNested, nestedWrite, readsAround } from "./nested-calls.ts";
import { sourceIn } from "./internal-options.ts";
import {
  BEGIN_RULES,
  CALL_RULES,
  isRecord,
  priorityOf,
  RETRY_RULES,
  SCAN_RULES,
  SNAPSHOT_RULES,
} from "../options.ts";
import { type Page, type PageRequest, scan } from "../routing/paging.ts";
import type { Signal } from "../ports.ts";
import type { ReplicaOptions } from "../routing/reading.ts";
import { LockResolver } from "../locks/resolver.ts";
import { type Body, Retrier, type RetryOptions } from "./retries.ts";
import {
  type ReadOptions,
  type ScanOptions,
  Snapshot,
  type SnapshotOptions,
  type Versioned,
  versionedOf,
} from "../reads/snapshot.ts";
import { batchGetThrough, defineInternals, type Pairs } from "../reads/internals.ts";
import { checkedTimestamp, mayBeFuture } from "../reads/timestamps.ts";
import { Transaction } from "./transaction.ts";
import type { PutOptions, TransactionOptions } from "../writes/transaction-options.ts";

export type { RetryOptions };

/** The result of a transaction's body, and when the transaction took effect. */
export interface Committed<T> {
  /** What the body has returned. */
  readonly result: T;
  /** Undefined if the transaction wrote nothing. */
  readonly commitTs: Timestamp | undefined;
}

function clientReadsOf(t: Transaction): ClientReads | undefined {
  const { reads } = Transaction.footprintOf(t);
  return reads && (reads.onClient ??= new ClientReads());
}

const resultOf = <T>(result: T): T => result;

/** A transaction would refuse the option. */
export const withoutExpiry = (options: RetryOptions & PutOptions): RetryOptions & PutOptions =>
  isRecord(options) && "expireInMs" in options ? { ...options, expireInMs: undefined } : options;

/** Snapshots and transactions. Made by `connectTxn`. */
export class TxnClient {
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #watches: Watches;
  readonly #retrier: Retrier;

  static {
    defineInternals(this.prototype, (client) => ({
      cluster: client.#cluster,
      getPairs: (...given) => client.#getPairs(...given),
    }));
  }

  /** `cluster` must be one of transactional keys. */
  constructor(cluster: Cluster, watches: Watches = new Watches(cluster)) {
    this.#watches = watches;
    this.#cluster = cluster;
    setConnection(this, cluster);
    cluster.ports.instrument?.(this);
    this.#resolver = new LockResolver(cluster);
    this.#retrier = new Retrier(cluster, this.#resolver, (options) =>
      this.#begin(options, options.signal),
    );
  }

  /** A new timestamp, which is greater than all that the cluster had issued before this call. */
  timestamp(options: ReadOptions = {}): Promise<Timestamp> {
    return this.#cluster.trace("timestamp", undefined, () => this.#timestamp(options));
  }

  /** Begins a transaction at the current time. `replicaRead` applies to reads that take no lock. */
  begin(options: TransactionOptions & ReadOptions & ReplicaOptions = {}): Promise<Transaction> {
    return this.#cluster.trace("begin", undefined, () => {
      if (!isNested(this.#cluster.ports, this, options)) return this.#begin(options, undefined);
      const outer = enclosingReads(this.#cluster, options);
      return this.#begin(options, undefined).then((t) => Transaction.markAsNested(t, outer));
    });
  }

  /**
   * The data as of `timestamp`, or as of now. `replicaRead` and `staleRead` move work from leaders
   * to followers, and do not change the result. Reads fail while `timestamp` is in the future.
   */
  snapshot(timestamp?: bigint, options: ReadOptions & SnapshotOptions = {}): Promise<Snapshot> {
    return this.#cluster.trace("snapshot", undefined, async () => {
      const snapshot = await this.#snapshot(timestamp, options);
      setConnection(snapshot, this.#cluster);
      return snapshot;
    });
  }

  /** The newest committed value. */
  get(key: BytesLike, options: ReadOptions & SnapshotOptions = {}): Promise<Bytes | undefined> {
    return this.#cluster.trace("get", key, async () => {
      const at = keyOf(key);
      const { notFound, value } = await this.#getNow(
        this.#readBackoff(options),
        at,
        options,
        false,
      );
      return notFound ? undefined : value;
    }) as Promise<Bytes | undefined>;
  }

  /** As `get`, with the timestamp of the commit that wrote the value. */
  getWithCommitTs(
    key: BytesLike,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<Versioned | undefined> {
    return this.#cluster.trace("get", key, async () => {
      const at = keyOf(key);
      return versionedOf(await this.#getNow(this.#readBackoff(options), at, options, true));
    });
  }

  /** The pairs that exist of these keys, from one new snapshot and in no particular order. */
  batchGet(
    keys: readonly BytesLike[],
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<readonly KeyValue[]> {
    return batchGetThrough(this.#cluster, keys, (unique) => this.#getPairs(unique, options));
  }

  /** The pairs of a range, from one snapshot that is taken when the loop begins. */
  scan(options: ScanOptions & SnapshotOptions = {}): AsyncGenerator<KeyValue, void, undefined> {
    let snapshot: Snapshot | undefined;
    const ask = async (request: PageRequest): Promise<Page> => {
      const backoff = this.#readBackoff(options);
      if (snapshot !== undefined) return snapshot.page(backoff, request);
      return this.#readNow(backoff, options, (first) => (snapshot = first).page(backoff, request));
    };
    const reads = enclosingReads(this.#cluster, options);
    const observe =
      reads && ((range: KeyRange) => snapshot && reads.at(snapshot.timestamp).addRange(range));
    return scan(this.#cluster, SCAN_RULES, options, ask, observe);
  }

  /** Writes one key in a transaction of its own. */
  put(key: BytesLike, value: BytesLike, options: RetryOptions & PutOptions = {}): Promise<void> {
    return this.#cluster.trace("put", key, async () => {
      this.#refuseIfNested(options);
      const pair = [bytesOf(key), bytesOf(value)] as const;
      this.#noteWrite(pair[0]);
      const retry = withoutExpiry(options);
      await this.#retrier.runWrite((t, deadline) => t.put(...pair, deadline.limit(options)), retry);
    });
  }

  /** Deletes one key in a transaction of its own. A key that does not exist is no error. */
  delete(key: BytesLike, options: RetryOptions = {}): Promise<void> {
    return this.#cluster.trace("delete", key, async () => {
      this.#refuseIfNested(options);
      refuseIgnored("delete", options, RETRY_RULES);
      const fixed = bytesOf(key);
      this.#noteWrite(fixed);
      await this.#retrier.runWrite(
        (t, deadline) => t.delete(fixed, deadline.limit(options)),
        options,
      );
    });
  }

  /**
   * Deletes the keys of a range in ascending order, in transactions of at most 2,048 keys, and
   * returns their number. A conflict halves the transaction, and `attempts` applies to single keys.
   * `timeoutMs` applies to each step of each transaction. After an error, the earlier transactions
   * stay committed: call it again.
   */
  deleteRange(options: DeleteRangeOptions): Promise<number> {
    return this.#cluster.trace("deleteRange", undefined, async () => {
      this.#refuseIfNested(options);
      const second: unknown = arguments[1];
      if (isRecord(second) && !Object.values(second).every(isAbsent))
        misuse("the options of deleteRange", "in its first argument", second);
      return await deleteRange(this.#cluster.options, options, (body, retry) =>
        this.#retrier.run(body, retry, resultOf, retry.timeoutMs ?? undefined),
      );
    });
  }

  /** The transactions that change a range, each once and in commit order. */
  watch(options: WatchOptions = {}): AsyncGenerator<WatchEvent, void, undefined> {
    return this.#watches.watch(this.#resolver, options);
  }

  /**
   * Runs `body` in a transaction and commits it; after a conflict, runs it again. Returns the
   * result of `body`. An error of `body` rolls back and is passed on. `body` must write through its
   * transaction: a write on this client is `misuse` there, and a serializable commit also checks
   * the reads on this client and in nested transactions, unless they have `separate`.
   */
  transaction<T>(
    body: (transaction: Transaction) => Promise<T>,
    options: RetryOptions = {},
  ): Promise<T> {
    return this.#cluster.trace("transaction", undefined, () =>
      this.#retrier.run(this.#tracked(body, options), options, resultOf),
    );
  }

  /** As `transaction`, and also returns the commit timestamp. */
  transactionWithCommitTs<T>(
    body: (transaction: Transaction) => Promise<T>,
    options: RetryOptions = {},
  ): Promise<Committed<T>> {
    return this.#cluster.trace("transaction", undefined, () =>
      this.#retrier.run(this.#tracked(body, options), options, (result, commitTs) => ({
        result,
        commitTs,
      })),
    );
  }

  #tracked<T>(body: Body<T>, options: RetryOptions): Body<T> {
    const { ports } = this.#cluster;
    const bodies = ports.observer?.bodies;
    if (bodies === undefined || typeof body !== "function") return body;
    const mayOnlyRead = isNested(ports, this, options);
    const outer = mayOnlyRead ? enclosingReads(this.#cluster, options) : undefined;
    return (t) => {
      const clientReads = mayOnlyRead ? () => outer : () => clientReadsOf(t);
      return bodies.run({ client: this, cluster: this.#cluster, clientReads }, () =>
        body(mayOnlyRead ? Transaction.markAsNested(t, outer) : t),
      );
    };
  }

  /** A function may return before a separate write that it has begun reaches its commit. */
  #noteWrite(key: Uint8Array): void {
    for (const reads of readsAround(this.#cluster)) reads.addSeparateWrite(keyOf(key));
  }

  #refuseIfNested(options: RetryOptions): void {
    if (isNested(this.#cluster.ports, this, options)) throw nestedWrite();
  }

  async #timestamp(options: ReadOptions): Promise<Timestamp> {
    return await this.#cluster.placement.timestamp(this.#backoff(options));
  }

  async #snapshot(
    timestamp: bigint | undefined,
    options: ReadOptions & SnapshotOptions,
  ): Promise<Snapshot> {
    this.#cluster.options.check(options, SNAPSHOT_RULES);
    const at =
      timestamp === undefined ? await this.#timestamp(options) : checkedTimestamp(timestamp);
    // A stale read needs no PD: a replica serves it only up to its safe timestamp.
    const isUnconfirmed = options.staleRead !== true && mayBeFuture(this.#cluster, at);
    return new Snapshot(this.#cluster, this.#resolver, at, options, isUnconfirmed);
  }

  #getPairs(
    keys: readonly Key[],
    options: ReadOptions & SnapshotOptions,
    needCommitTs?: boolean,
  ): Promise<Pairs> {
    const backoff = this.#readBackoff(options);
    const reads = enclosingReads(this.#cluster, options);
    return this.#readNow(backoff, options, async (now) => {
      const found = await now.getKeys(backoff, keys, needCommitTs);
      reads?.at(now.timestamp).addKeys(keys, found);
      return found;
    });
  }

  #getNow(
    backoff: Backoff,
    key: Key,
    options: SnapshotOptions,
    needCommitTs: boolean,
  ): Promise<GetResponse> {
    const reads = enclosingReads(this.#cluster, options);
    const read = (): Promise<GetResponse> =>
      this.#readNow(backoff, options, (snapshot) => {
        const reading = snapshot.getVersion(backoff, key, needCommitTs, sourceIn(options));
        if (reads === undefined) return reading;
        return reading.then((found) => {
          reads.at(snapshot.timestamp).addKey(key, found.expiresAtMs);
          return found;
        });
      });
    // A direct read does not tell its timestamp.
    const latest = reads ? undefined : this.#cluster.ports.direct?.getLatest?.(key, backoff);
    if (latest === undefined) return read();
    return Promise.resolve(latest).then((found) => {
      backoff.check();
      return found ?? read();
    });
  }

  /**
   * The timestamp and the read share one `timeoutMs`. A PD on an older copy issues timestamps that
   * stores refuse, until they have moved it ahead. So an expired read is repeated once.
   */
  async #readNow<T>(
    backoff: Backoff,
    options: SnapshotOptions,
    read: (snapshot: Snapshot) => Promise<T>,
  ): Promise<T> {
    for (let isRepeated = false; ; isRepeated = true) {
      const now = await this.#cluster.placement.timestamp(backoff);
      try {
        return await read(new Snapshot(this.#cluster, this.#resolver, now, options));
      } catch (error) {
        if (isRepeated || !(error instanceof ClientError) || error.reason !== "expired")
          throw error;
      }
    }
  }

  #readBackoff(options: ReadOptions & SnapshotOptions): Backoff {
    this.#cluster.options.check(options, SNAPSHOT_RULES);
    return this.#backoff(options);
  }

  /** `signal` ends what the transaction does, and not only its beginning. */
  async #begin(
    options: TransactionOptions & ReadOptions & ReplicaOptions,
    signal: Signal | undefined,
  ): Promise<Transaction> {
    this.#cluster.options.check(options, BEGIN_RULES);
    // Whatever its isolation, no read of a transaction passes by locks.
    const passes = options.isolation === "read_committed";
    const reading = passes ? ({ ...options, isolation: "snapshot" } as const) : options;
    const snapshot = await this.#snapshot(undefined, reading);
    return new Transaction(this.#cluster, this.#resolver, snapshot, options, signal);
  }

  #backoff(options: ReadOptions): Backoff {
    this.#cluster.options.check(options, CALL_RULES);
    const backoff = Backoff.ofCall(this.#cluster.ports, options);
    backoff.priority = priorityOf(options);
    return backoff;
  }
}
