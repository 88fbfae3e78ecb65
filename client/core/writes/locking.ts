/**
 * The locks that a pessimistic transaction takes before it writes.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { type Timestamp, maxTimestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../calls/backoff.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import { describeLock, keyFailure } from "../locks/key-errors.ts";
import { type AbandonedStep, LockOrder } from "./lock-order.ts";
import { fenceLocks, type Holder, lockBatches, lockRequest, unlock } from "./lock-requests.ts";
import { queueTimeMs } from "../locks/lock-waits.ts";
import type { Priority, Signal } from "../ports.ts";
import type { LockResolver } from "../locks/resolver.ts";
import { eitherOf, Ending, relayOf } from "../calls/signals.ts";
import type { Timed } from "../calls/timeout-extension.ts";
import type { Snapshot } from "../reads/snapshot.ts";
import { clearExpiredLocks } from "../locks/expired-locks.ts";
import type { LockInfo } from "../../../engine/protocol/gen/kvrpcpb.ts";

/** What a key held when it was locked. */
export interface LockedValue {
  /** Undefined where there was nothing. */
  readonly value: Uint8Array | undefined;
  /** 0 for never. */
  readonly expiresAtMs: number;
  /** If set, the key has a value at this timestamp, which `loadValue` has yet to read. */
  readonly unreadAt?: Timestamp;
}

export class PessimisticLocks {
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #priority: Priority | undefined;
  /** What each key held when it was locked, and holds as long as its lock is not lost. */
  readonly #held = new Map<Key, LockedValue>();
  /** Keys for which a lock was asked and not given: a call may be on its way still. */
  readonly #doubtful = new Set<Key>();
  /** The calls that are asking for locks, with their keys. */
  readonly #waiting = new Map<Promise<unknown>, readonly Key[]>();
  readonly #order = new LockOrder();
  readonly #ending = new Ending();
  /** The timestamp of the newest lock. Reads under a lock see the data as of this time. */
  #forUpdateTs: Timestamp = ZERO_TIMESTAMP;
  /** The timestamp of the newest lock that was asked for. */
  #askedTs: Timestamp = ZERO_TIMESTAMP;

  constructor(cluster: Cluster, resolver: LockResolver, priority?: Priority) {
    this.#priority = priority;
    this.#cluster = cluster;
    this.#resolver = resolver;
  }

  get forUpdateTs(): Timestamp {
    return this.#forUpdateTs;
  }

  has(key: Key): boolean {
    return this.#held.has(key);
  }

  /** Whether the key is held, and had a value when it was locked. */
  exists(key: Key): boolean {
    return this.lacksValue(key) || this.lockedValue(key) !== undefined;
  }

  /** Whether `lockedValue` and `lockedExpiry` need `loadValue` first. */
  lacksValue(key: Key): boolean {
    return this.#held.get(key)?.unreadAt !== undefined;
  }

  /** Reads the value of a key that was locked in a batch, as of the time of its lock. */
  async loadValue(backoff: Backoff, snapshot: Snapshot, key: Key): Promise<void> {
    const at = this.#held.get(key)?.unreadAt;
    if (at === undefined) return;
    const { notFound, value, expiresAtMs } = await snapshot.at(at).getVersion(backoff, key, false);
    this.#held.set(key, { value: notFound ? undefined : value, expiresAtMs });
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
  lock(holder: Holder, key: Key, limit: Timed, signal: Signal | undefined): Promise<LockedValue> {
    const held = this.#held.get(key);
    if (held !== undefined) return Promise.resolve(held);
    return this.#untilEnd([key], limit, signal, (backoff) =>
      this.#ask(backoff, holder, key).catch((error: unknown) => {
        if (backoff.sent.started && !this.#held.has(key)) this.#doubtful.add(key);
        throw error;
      }),
    );
  }

  /**
   * Locks all `keys` in batches, without waiting for other transactions. If a store refuses a
   * batch, it releases the others and returns false. It asks for no values, whose size has no
   * bound.
   */
  tryLockAll(
    holder: Holder,
    keys: readonly Key[],
    limit: Timed,
    signal: Signal | undefined,
  ): Promise<boolean> {
    const missing = keys.filter((key) => !this.#held.has(key));
    if (missing.length === 0) return Promise.resolve(true);
    if (!this.#order.beginStep(missing)) return Promise.resolve(false);
    return this.#untilEnd(missing, limit, signal, (backoff) =>
      this.#askAll(backoff, holder, missing),
    ).finally(() => this.#order.endStep(missing));
  }

  /** Runs `work` so that `end` cancels and awaits it. */
  async #untilEnd<T>(
    keys: readonly Key[],
    limit: Timed,
    signal: Signal | undefined,
    work: (backoff: Backoff) => Promise<T>,
  ): Promise<T> {
    const { ports } = this.#cluster;
    const relay = relayOf(ports, signal ?? undefined);
    const backoff = Backoff.ofCall(ports, limit, eitherOf(this.#ending, relay));
    backoff.priority = this.#priority;
    backoff.callers = [{ signal: relay, startMs: backoff.startMs, deadlineMs: backoff.deadlineMs }];
    const waiting = work(backoff);
    this.#waiting.set(waiting, keys);
    try {
      return await waiting;
    } finally {
      this.#waiting.delete(waiting);
    }
  }

  /** Ends whatever waits for a lock. Once it has resolved, none is asked for any more. */
  async end(): Promise<void> {
    this.#ending.abort();
    await Promise.allSettled(this.#waiting.keys());
  }

  async #askAll(backoff: Backoff, holder: Holder, keys: readonly Key[]): Promise<boolean> {
    for (const key of keys) this.#doubtful.add(key);
    const forUpdateTs = await this.#cluster.placement.timestamp(backoff);
    this.#askedTs = maxTimestamp(this.#askedTs, forUpdateTs);
    let blocker: LockInfo | undefined;
    try {
      const batches = await lockBatches(this.#cluster, backoff, holder, keys, forUpdateTs);
      const { granted } = batches;
      if (granted.size === keys.length) {
        this.#hold(granted, forUpdateTs);
        return true;
      }
      const hasLostBatch = backoff.sent.uncertain;
      const unwanted = this.#unwanted([...granted.keys()], keys);
      await unlock(this.#cluster, backoff, unwanted, holder.startTs, forUpdateTs);
      if (hasLostBatch) this.#order.abandon(keys, forUpdateTs);
      ({ blocker } = batches);
    } catch (error) {
      this.#order.abandon(keys, forUpdateTs);
      throw error;
    }
    if (blocker !== undefined && this.#resolver.presumedLifeMs(blocker, forUpdateTs) === 0)
      await clearExpiredLocks(this.#cluster, this.#resolver, backoff, blocker, keys);
    return false;
  }

  #hold(granted: ReadonlyMap<Key, boolean>, forUpdateTs: Timestamp): void {
    const absent = { value: undefined, expiresAtMs: 0 };
    const unread = { ...absent, unreadAt: forUpdateTs };
    for (const [key, exists] of granted) {
      this.#held.getOrInsert(key, exists ? unread : absent);
      this.#doubtful.delete(key);
    }
    this.#forUpdateTs = maxTimestamp(this.#forUpdateTs, forUpdateTs);
  }

  /**
   * The keys that no other call has locked or is asking for. A later call has a greater for-update
   * ts, so a rollback of these keys cannot remove its lock.
   */
  #unwanted(keys: readonly Key[], own?: readonly Key[]): readonly Key[] {
    const wanted = new Set([...this.#waiting.values()].filter((other) => other !== own).flat());
    return keys.filter((key) => !this.#held.has(key) && !wanted.has(key));
  }

  /** A call that waits for a key of `step` must neither hold nor gain its later keys. */
  async #releaseStep(backoff: Backoff, startTs: Timestamp, step: AbandonedStep): Promise<void> {
    const keys = this.#unwanted([...step.keys]);
    await fenceLocks(this.#cluster, backoff, keys);
    await unlock(this.#cluster, backoff, keys, startTs, step.forUpdateTs);
  }

  async #ask(backoff: Backoff, holder: Holder, key: Key): Promise<LockedValue> {
    const { startTs } = holder;
    const { clock } = this.#cluster.ports;
    // A store lets a request wait also for a dead lock, so it waits only once it has seen the lock.
    for (let waitMs = 0; ;) {
      const now = await this.#cluster.placement.timestamp(backoff);
      const forUpdateTs = maxTimestamp(now, this.#forUpdateTs);
      this.#askedTs = maxTimestamp(this.#askedTs, forUpdateTs);
      const sentMs = clock.nowMs();
      const response = await this.#cluster.send(backoff, key, REPEATABLE, (context) => ({
        method: "KvPessimisticLock",
        request: {
          ...lockRequest(context, holder, [key], forUpdateTs, waitMs),
          isFirstLock: this.#held.size === 0,
          returnValues: true,
        },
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
      if (lifeMs > 0) backoff.noteLock(error.locked.lockVersion, lifeMs);
      const release = (step: AbandonedStep): Promise<void> =>
        this.#releaseStep(backoff, startTs, step);
      const mayQueue = lifeMs > 0 && (await this.#order.prepareWait(key, forUpdateTs, release));
      waitMs = mayQueue ? queueTimeMs(backoff, lifeMs) : 0;
      // The client pauses if it cannot use the queue, or if the store allows only short waits.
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
    if (await unlock(this.#cluster, backoff, all, startTs, this.#askedTs)) return;
    // A key that was never locked may lie outside the user's grants, which fails its whole batch.
    const held = all.filter((key) => this.#held.has(key));
    if (held.length < all.length)
      await unlock(this.#cluster, backoff, held, startTs, this.#askedTs);
  }
}
