/**
 * The pessimistic locks that `TxnClient.transaction` takes on contended keys before it runs the
 * body again. The body reads at the for-update ts of the last lock, so it sees the newest values of
 * those keys. The commit uses the start ts of the locks, and the stores check the other written
 * keys against the for-update ts.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { isExpiredAt } from "../../../engine/mvcc/expiry.ts";
import { TIMEOUT_MS } from "../calls/backoff.ts";
import type { Buffer } from "../writes/buffer.ts";
import { cleanUp } from "./clean-ups.ts";
import type { Cluster } from "../routing/cluster.ts";
import { Heartbeat } from "../writes/heartbeat.ts";
import { existsError } from "../locks/key-errors.ts";
import { PessimisticLocks } from "../writes/locking.ts";
import type { LockResolver } from "../locks/resolver.ts";
import { priorityOf } from "../options.ts";
import { Ending } from "../calls/signals.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import { isolationOf, type TransactionOptions } from "../writes/transaction-options.ts";

export class RetryLocks {
  readonly startTs: Timestamp;
  /**
   * In ascending order, so that two holders never wait for each other. The first is the primary.
   */
  readonly keys: readonly Key[];
  readonly locks: PessimisticLocks;
  readonly heartbeat: Heartbeat;
  /** True if the locks were released because the body took too long. */
  hasExpired: boolean = false;
  readonly #cluster: Cluster;
  readonly #options: TransactionOptions & ReadOptions;
  /** Aborted when the locks are released, or a commit has taken them over. */
  readonly #ended = new Ending();
  #released: Promise<void> = Promise.resolve();

  constructor(
    cluster: Cluster,
    resolver: LockResolver,
    startTs: Timestamp,
    keys: Iterable<Key>,
    options: TransactionOptions & ReadOptions,
  ) {
    this.startTs = startTs;
    this.keys = [...keys].sort((a, b) => (a < b ? -1 : 1));
    this.heartbeat = new Heartbeat(cluster, startTs, options);
    this.#cluster = cluster;
    this.locks = new PessimisticLocks(cluster, resolver, priorityOf(options));
    this.#options = options;
  }

  /** No locked key has a version above it. */
  get readTs(): Timestamp {
    return this.locks.forUpdateTs;
  }

  /**
   * Locks the keys, and releases them after `holdMs` unless the commit has begun: the body may be
   * waiting for another transaction that writes one of them.
   */
  async acquire(holdMs: number): Promise<void> {
    const { startTs, heartbeat } = this;
    const { signal } = this.#options;
    const primary = this.keys[0] as Key;
    const isPushable = isolationOf(this.#options) !== "serializable";
    const holder = { startTs, primary, ttlMs: () => heartbeat.ttlMs(), isPushable };
    for (const key of this.keys) {
      await this.locks.lock(holder, key, this.#options, signal);
      heartbeat.start(primary, true);
    }
    void this.#expire(holdMs);
  }

  /** True if the locks are still held. The commit then releases them. */
  takeOver(): boolean {
    const isHeld = !this.#ended.aborted;
    this.#ended.abort();
    return isHeld;
  }

  /** Throws `exists`. A store does not check that when it prewrites a locked key. */
  checkInserts(buffer: Buffer): void {
    for (const key of this.keys) {
      const type = buffer.get(key)?.type;
      const isInserted = type === "insert" || type === "absent";
      if (!isInserted || this.locks.lockedValue(key) === undefined) continue;
      const expiresAtMs = this.locks.lockedExpiry(key);
      if (!isExpiredAt({ expiresAtMs }, this.readTs)) throw existsError(key);
    }
  }

  /** Never rejects. What it leaves behind expires with its time to live. */
  release(): Promise<void> {
    if (!this.takeOver()) return this.#released;
    this.heartbeat.stop();
    this.#released = cleanUp(this.#cluster.ports, TIMEOUT_MS, (backoff) =>
      this.locks.release(backoff, this.startTs),
    );
    return this.#released;
  }

  async #expire(holdMs: number): Promise<void> {
    await this.#cluster.ports.clock.sleep(holdMs, this.#ended);
    this.hasExpired = !this.#ended.aborted;
    await this.release();
  }
}
