/**
 * The transactional API: snapshots of any instant, and transactions.
 */
import { MAX_TIMESTAMP, Timestamp } from "../base/timestamp.ts";
import { listOf, misuse } from "./arguments.ts";
import { Backoff, TIMEOUT_MS } from "./backoff.ts";
import { type BytesLike, bytesOf, type KeyValue } from "./bytes.ts";
import type { Cluster } from "./cluster.ts";
import { ClientError, type FailureReason } from "./errors.ts";
import { BEGIN_RULES, CALL_RULES, RETRY_RULES, SCAN_RULES, SNAPSHOT_RULES } from "./options.ts";
import { scan } from "./paging.ts";
import type { Signal } from "./ports.ts";
import type { ReplicaOptions } from "./reading.ts";
import { LockResolver } from "./resolver.ts";
import { type ReadOptions, type ScanOptions, Snapshot, type SnapshotOptions } from "./snapshot.ts";
import { Transaction } from "./transaction.ts";
import type { TransactionOptions } from "./transaction-options.ts";
import { type WatchEvent, Watches, type WatchOptions } from "./feed/watch.ts";

/** Options of a transaction that is run again after a conflict. */
export interface RetryOptions extends TransactionOptions, ReplicaOptions {
  /**
   * The time for each beginning (default 20,000) and each commit (default 40,000). The calls of the
   * body have their own limits.
   */
  readonly timeoutMs?: number;
  /** An `AbortSignal`: ends the transaction and the body's database calls as `cancelled`. */
  readonly signal?: Signal;
  /** How often the body is run before the call rejects with its last error. Default: 16. */
  readonly attempts?: number;
}

const ATTEMPTS = 16;
/** The first pause before another attempt; it doubles. */
const PAUSE_MS = 2;
const MAX_PAUSE_MS = 500;

const COMMITTED_BY_BODY =
  "commits when the body of transaction() returns: remove the body's commit()";

/** Snapshots and transactions. Made by `connectTxn`. */
export class TxnClient {
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #watches: Watches;

  /** `cluster` must be one of transactional keys. */
  constructor(cluster: Cluster, watches: Watches = new Watches(cluster)) {
    this.#watches = watches;
    this.#cluster = cluster;
    this.#resolver = new LockResolver(cluster);
  }

  /** A timestamp greater than every one that was given before it was asked for. */
  async timestamp(options: ReadOptions = {}): Promise<Timestamp> {
    return this.#cluster.placement.timestamp(this.#backoff(options));
  }

  /** A transaction that reads as of now; `replicaRead` says whom its reads ask, locks aside. */
  begin(options: TransactionOptions & ReadOptions & ReplicaOptions = {}): Promise<Transaction> {
    return this.#begin(options, undefined);
  }

  /**
   * The data as of `timestamp`, or as of now. `replicaRead` and `staleRead` spare the leaders of
   * regions the work, and change nothing of what is read. Reads fail while `timestamp` is in the
   * future.
   */
  async snapshot(
    timestamp?: bigint,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<Snapshot> {
    this.#cluster.options.check(options, SNAPSHOT_RULES);
    if (timestamp !== undefined && !isTimestamp(timestamp)) {
      misuse("the timestamp", "a positive 64-bit bigint, as client.timestamp() returns", timestamp);
    }
    const at = timestamp === undefined ? await this.timestamp(options) : Timestamp(timestamp);
    // A stale read needs no PD: a replica serves it only up to its safe timestamp.
    const isChecked = options.staleRead !== true && this.#cluster.ports.trustsTimestamps !== true;
    const mayBeFuture = isChecked && at > this.#cluster.placement.latest && at !== MAX_TIMESTAMP;
    return new Snapshot(this.#cluster, this.#resolver, at, options, mayBeFuture);
  }

  /** The newest committed value, or undefined if there is none. */
  async get(
    key: BytesLike,
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<Uint8Array | undefined> {
    const fixed = bytesOf(key);
    return (await this.snapshot(undefined, options)).get(fixed, options);
  }

  /** The pairs that exist of these keys, from one new snapshot and in no particular order. */
  async batchGet(
    keys: readonly BytesLike[],
    options: ReadOptions & SnapshotOptions = {},
  ): Promise<readonly KeyValue[]> {
    const fixed = listOf("keys", keys).map(bytesOf);
    return (await this.snapshot(undefined, options)).batchGet(fixed, options);
  }

  /** The pairs of a range, from one snapshot that is taken when the loop begins. */
  scan(options: ScanOptions & SnapshotOptions = {}): AsyncGenerator<KeyValue, void, undefined> {
    let snapshot: Snapshot | undefined;
    return scan(this.#cluster, SCAN_RULES, options, async (request) => {
      snapshot ??= await this.snapshot(undefined, options);
      return snapshot.page(this.#backoff(options), request);
    });
  }

  /** Writes one key in a transaction of its own. */
  async put(key: BytesLike, value: BytesLike, options: RetryOptions = {}): Promise<void> {
    const pair = [bytesOf(key), bytesOf(value)] as const;
    await this.transaction((t) => t.put(...pair, options), options);
  }

  /** Deletes one key in a transaction of its own. A key that does not exist is no error. */
  async delete(key: BytesLike, options: RetryOptions = {}): Promise<void> {
    const fixed = bytesOf(key);
    await this.transaction((t) => t.delete(fixed, options), options);
  }

  /**
   * The transactions that change a range, each once and in commit order:
   * `for await (const { commitTs, changes } of client.watch({ prefix }))`.
   */
  watch(options: WatchOptions = {}): AsyncGenerator<WatchEvent, void, undefined> {
    return this.#watches.watch(this.#resolver, options);
  }

  /**
   * Runs `body` in a transaction and commits it; after a conflict, runs it again. Returns the
   * result of `body`. An error of `body` rolls back and is passed on.
   */
  async transaction<T>(
    body: (transaction: Transaction) => Promise<T>,
    options: RetryOptions = {},
  ): Promise<T> {
    if (typeof body !== "function") misuse("the body of a transaction", "a function", body);
    this.#cluster.options.check(options, RETRY_RULES);
    for (let attempt = 1; ; attempt++) {
      const transaction = await this.#begin(options, options.signal);
      try {
        const result = await body(transaction);
        const byBody = Transaction.commitOf(transaction);
        if (byBody !== undefined) this.#cluster.options.warnOnce(COMMITTED_BY_BODY);
        await (byBody ?? transaction.commit(options));
        return result;
      } catch (error) {
        await transaction.rollback(options);
        if (!mayPass(error) || (await mayHaveCommitted(transaction))) throw error;
        if (attempt >= (options.attempts ?? ATTEMPTS)) throw exhausted(error, attempt);
        await this.#pause(attempt, options);
      }
    }
  }

  /** `signal` ends what the transaction does, and not only its beginning. */
  async #begin(
    options: TransactionOptions & ReadOptions & ReplicaOptions,
    signal: Signal | undefined,
  ): Promise<Transaction> {
    this.#cluster.options.check(options, BEGIN_RULES);
    // Whatever its isolation, no read of a transaction passes by locks.
    const snapshot = await this.snapshot(undefined, { ...options, isolation: "snapshot" });
    return new Transaction(this.#cluster, this.#resolver, snapshot, options, signal);
  }

  async #pause(attempt: number, { signal }: ReadOptions): Promise<void> {
    const { clock, random } = this.#cluster.ports;
    const ms = Math.min(MAX_PAUSE_MS, PAUSE_MS * 2 ** attempt);
    await clock.sleep(ms * random.next(), signal);
  }

  #backoff(options: ReadOptions): Backoff {
    this.#cluster.options.check(options, CALL_RULES);
    const { timeoutMs, signal } = options;
    return new Backoff(this.#cluster.ports, timeoutMs ?? TIMEOUT_MS, signal);
  }
}

const isTimestamp = (value: unknown): boolean =>
  typeof value === "bigint" && value > 0n && value <= MAX_TIMESTAMP;

/** What another attempt may not meet again, as it begins later. */
const PASSING: ReadonlySet<FailureReason> = new Set(["conflict", "deadlock", "expired"]);

const mayPass = (error: unknown): error is ClientError =>
  error instanceof ClientError && PASSING.has(error.reason);

/** A body that has committed by itself and fails afterwards must not run again. */
async function mayHaveCommitted(transaction: Transaction): Promise<boolean> {
  try {
    const commit = Transaction.commitOf(transaction);
    await commit;
    return commit !== undefined;
  } catch (error) {
    return !mayPass(error);
  }
}

function exhausted(error: ClientError, attempts: number): ClientError {
  if (attempts === 1) return error;
  const hint = `gave up after ${attempts} attempts: raise the option attempts, or lock contended keys with getForUpdate`;
  return new ClientError(error.reason, `${error.message} (${hint})`, error.key);
}
