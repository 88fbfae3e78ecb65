/** Takes the locks of a pessimistic transaction. The first key that it locks is the primary. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { Buffer } from "./buffer.ts";
import type { Heartbeat } from "./heartbeat.ts";
import type { Holder } from "./lock-requests.ts";
import type { PessimisticLocks } from "./locking.ts";
import type { Signal } from "../ports.ts";
import type { ReadOptions } from "../reads/snapshot.ts";

/** The dependencies of the transaction. */
export interface LockOwner {
  readonly startTs: Timestamp;
  readonly locks: PessimisticLocks;
  readonly heartbeat: Heartbeat;
  readonly buffer: Buffer;
  readonly isPushable: boolean;
  readonly signal: Signal | undefined;
  /** Throws once the transaction has ended. */
  readonly checkOpen: () => void;
}

export class WriteLocks {
  /** Set once it is locked. */
  primary: Key | undefined;
  readonly #owner: LockOwner;
  /** Settles when the first lock is there, or is not to be had. */
  #choosing: Promise<unknown> | undefined;

  constructor(owner: LockOwner) {
    this.#owner = owner;
  }

  /**
   * Locks `key`, which so becomes part of the commit. Returns its value, if the lock has read it.
   */
  async lock(key: Key, options: ReadOptions): Promise<Uint8Array | undefined> {
    // All locks name the first key: it has to be locked before any other.
    while (this.#choosing !== undefined) await this.#choosing;
    this.#owner.checkOpen();
    if (this.primary !== undefined) return this.#lockFor(this.primary, key, options);
    const first = this.#lockFirst(key, options);
    this.#choosing = first.catch(() => undefined);
    return first;
  }

  /** Locks all `keys` without waiting, or returns false. The primary must be locked already. */
  async tryLockAll(keys: readonly Key[], options: ReadOptions): Promise<boolean> {
    const { locks, buffer, checkOpen } = this.#owner;
    checkOpen();
    const signal = options.signal ?? this.#owner.signal;
    const trying = locks.tryLockAll(this.#holder(this.primary!), keys, options, signal);
    if (!(await trying.finally(checkOpen))) return false;
    for (const key of keys) buffer.set(key, { type: "lock" });
    return true;
  }

  #holder(primary: Key): Holder {
    const { startTs, heartbeat, isPushable } = this.#owner;
    return { startTs, primary, ttlMs: () => heartbeat.ttlMs(), isPushable };
  }

  async #lockFirst(key: Key, options: ReadOptions): Promise<Uint8Array | undefined> {
    try {
      const value = await this.#lockFor(key, key, options);
      this.primary = key;
      this.#owner.heartbeat.start(key);
      return value;
    } finally {
      this.#choosing = undefined;
    }
  }

  async #lockFor(primary: Key, key: Key, options: ReadOptions): Promise<Uint8Array | undefined> {
    const { locks, buffer, checkOpen } = this.#owner;
    const holder = this.#holder(primary);
    const signal = options.signal ?? this.#owner.signal;
    const waiting = locks.lock(holder, key, options, signal);
    // Whoever commits or rolls back meanwhile does so without it.
    const { value } = await waiting.finally(checkOpen);
    buffer.set(key, { type: "lock" });
    return value;
  }
}
