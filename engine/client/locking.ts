/**
 * The locks that a pessimistic transaction takes before it writes.
 */
import type { Key } from "../base/bytes.ts";
import { type Timestamp, maxTimestamp, ZERO_TIMESTAMP } from "../base/timestamp.ts";
import {
  Mutation,
  Op,
  PessimisticLockRequest,
  PessimisticRollbackRequest,
} from "../protocol/gen/kvrpcpb.ts";
import { Backoff } from "./backoff.ts";
import { type Cluster, REPEATABLE } from "./cluster.ts";
import { describeLock, keyFailure } from "./key-errors.ts";
import { sendAll } from "./batches.ts";
import { queueTimeMs } from "./lock-waits.ts";
import type { Signal } from "./ports.ts";
import type { LockResolver } from "./resolver.ts";
import { eitherOf, Ending } from "./signals.ts";

/** As `wait_timeout`, where 0 is the store's default. */
const NO_WAIT = -1n;

/** What a key held when it was locked. */
export interface LockedValue {
  /** Undefined where there was nothing. */
  readonly value: Uint8Array | undefined;
  /** 0 for never. */
  readonly expiresAtMs: number;
}

export interface Holder {
  readonly startTs: Timestamp;
  readonly primary: Key;
  /** Milliseconds since `startTs` that the locks live unless they are kept alive. */
  readonly ttlMs: () => number;
  /** Whether readers may raise its commit timestamp. The prewritten lock inherits this. */
  readonly isPushable: boolean;
}

export class PessimisticLocks {
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  /** What each key held when it was locked, and holds as long as its lock is not lost. */
  readonly #held = new Map<Key, LockedValue>();
  /** Keys for which a lock was asked and not given: a call may be on its way still. */
  readonly #doubtful = new Set<Key>();
  /** Locks that are being waited for, and what ends that. */
  readonly #waiting = new Set<Promise<LockedValue>>();
  readonly #ending = new Ending();
  /** Of the newest lock: what is read under a lock is as of then. */
  #forUpdateTs: Timestamp = ZERO_TIMESTAMP;
  /** Of the newest lock that was asked for. */
  #askedTs: Timestamp = ZERO_TIMESTAMP;

  constructor(cluster: Cluster, resolver: LockResolver) {
    this.#cluster = cluster;
    this.#resolver = resolver;
  }

  get forUpdateTs(): Timestamp {
    return this.#forUpdateTs;
  }

  has(key: Key): boolean {
    return this.#held.has(key);
  }

  /** What a held key had when it was locked. */
  lockedValue(key: Key): Uint8Array | undefined {
    return this.#held.get(key)?.value;
  }

  /** When that value expires; 0 for never. */
  lockedExpiry(key: Key): number {
    return this.#held.get(key)?.expiresAtMs ?? 0;
  }

  /**
   * Locks `key` for `holder` and says what it holds now. Waits for others until it is out of time,
   * ended, or aborted; throws `deadlock` where they wait for this one.
   *
   * A key is locked once: if its lock were lost and others have written, a second one would hide
   * that from the prewrite, which looks for it.
   */
  async lock(
    holder: Holder,
    key: Key,
    timeoutMs: number,
    signal: Signal | undefined,
  ): Promise<LockedValue> {
    const held = this.#held.get(key);
    if (held !== undefined) return held;
    const backoff = new Backoff(this.#cluster.ports, timeoutMs, eitherOf(this.#ending, signal));
    const waiting = this.#ask(backoff, holder, key);
    this.#waiting.add(waiting);
    try {
      return await waiting;
    } finally {
      this.#waiting.delete(waiting);
    }
  }

  /** Ends whatever waits for a lock. Once it has resolved, none is asked for any more. */
  async end(): Promise<void> {
    this.#ending.abort();
    await Promise.allSettled(this.#waiting);
  }

  async #ask(
    backoff: Backoff,
    { startTs, primary, ttlMs, isPushable }: Holder,
    key: Key,
  ): Promise<LockedValue> {
    this.#doubtful.add(key);
    const { clock } = this.#cluster.ports;
    // A store lets a request wait also for a dead lock, so it waits only once it has seen the lock.
    for (let waitMs = 0; ;) {
      const now = await this.#cluster.placement.timestamp(backoff);
      const forUpdateTs = maxTimestamp(now, this.#forUpdateTs);
      this.#askedTs = maxTimestamp(this.#askedTs, forUpdateTs);
      const sentMs = clock.nowMs();
      const response = await this.#cluster.send(backoff, key, REPEATABLE, (context) => ({
        method: "KvPessimisticLock",
        request: PessimisticLockRequest.make({
          context,
          mutations: [Mutation.make({ op: Op.PessimisticLock, key })],
          primaryLock: primary,
          startVersion: startTs,
          lockTtl: ttlMs(),
          forUpdateTs,
          isFirstLock: this.#held.size === 0,
          waitTimeout: waitMs > 0 ? BigInt(waitMs) : NO_WAIT,
          returnValues: true,
          minCommitTs: isPushable ? forUpdateTs + 1n : ZERO_TIMESTAMP,
        }),
      }));
      const [error] = response.errors;
      if (error === undefined) {
        const missing = response.notFounds[0] ?? true;
        const locked = {
          value: missing ? undefined : response.values[0],
          expiresAtMs: response.expiresAtMs,
        };
        this.#held.set(key, locked);
        this.#doubtful.delete(key);
        this.#forUpdateTs = maxTimestamp(this.#forUpdateTs, forUpdateTs);
        return locked;
      }
      // Somebody has committed since the timestamp was drawn: the next one sees it.
      if (error.conflict !== undefined) continue;
      if (error.locked === undefined) throw keyFailure(error);
      const isCutShort = clock.nowMs() - sentMs < waitMs / 2;
      const presumedMs = waitMs > 0 ? 0 : this.#resolver.presumedLifeMs(error.locked, now);
      const lifeMs = presumedMs || (await this.#resolver.resolve(backoff, [error.locked], startTs));
      backoff.noteFailure(describeLock(error.locked));
      waitMs = queueTimeMs(backoff, lifeMs);
      // Without time for the queue, or at a store that allows only short waits.
      if (lifeMs > 0 && (waitMs === 0 || isCutShort))
        await backoff.wait("lock_fast", describeLock(error.locked));
    }
  }

  /** Gives back all locks that there are or may be, except those of keys that are `kept`. */
  async release(
    backoff: Backoff,
    startTs: Timestamp,
    kept: (key: Key) => boolean = () => false,
  ): Promise<void> {
    const all = [...this.#held.keys(), ...this.#doubtful].filter((key) => !kept(key));
    await sendAll(this.#cluster, backoff, all, (context, keys) => ({
      method: "KVPessimisticRollback",
      request: PessimisticRollbackRequest.make({
        context,
        startVersion: startTs,
        forUpdateTs: this.#askedTs,
        keys,
      }),
    }));
  }
}
