/** Takes the locks of a pessimistic transaction. The first key that it locks is the primary. */
import type { Key } from "../base/bytes.ts";
import type { Timestamp } from "../base/timestamp.ts";
import { TIMEOUT_MS } from "./backoff.ts";
import type { Buffer } from "./buffer.ts";
import type { Heartbeat } from "./heartbeat.ts";
import type { PessimisticLocks } from "./locking.ts";
import type { Signal } from "./ports.ts";
import type { ReadOptions } from "./snapshot.ts";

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

  /** The value of `key`, which stays locked, and so becomes part of what is committed. */
  async lock(key: Key, options: ReadOptions): Promise<Uint8Array | undefined> {
    // All locks name the first key: it has to be locked before any other.
    while (this.#choosing !== undefined) await this.#choosing;
    this.#owner.checkOpen();
    if (this.primary !== undefined) return this.#lockFor(this.primary, key, options);
    const first = this.#lockFirst(key, options);
    this.#choosing = first.catch(() => undefined);
    return first;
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
    const { startTs, locks, heartbeat, buffer, isPushable, checkOpen } = this.#owner;
    const holder = { startTs, primary, ttlMs: () => heartbeat.ttlMs(), isPushable };
    const signal = options.signal ?? this.#owner.signal;
    const waiting = locks.lock(holder, key, options.timeoutMs ?? TIMEOUT_MS, signal);
    // Whoever commits or rolls back meanwhile does so without it.
    const { value } = await waiting.finally(checkOpen);
    buffer.set(key, { type: "lock" });
    return value;
  }
}
