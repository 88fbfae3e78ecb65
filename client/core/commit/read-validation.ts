/**
 * Prevents lost updates in pessimistic transactions. A pessimistic lock succeeds on the newest
 * version of a key, so the stores do not notice that a write rests on an older one. The client
 * therefore records what it reads from its snapshot, and checks those keys once they are locked.
 */
import { equalBytes, type Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Backoff } from "../calls/backoff.ts";
import { mapConcurrently, sizeOfKey, splitBySize } from "../routing/batches.ts";
import type { Buffer } from "../writes/buffer.ts";
import { changedError } from "../locks/key-errors.ts";
import { MIN_STEP_KEYS } from "../writes/lock-batches.ts";
import type { PessimisticLocks } from "../writes/locking.ts";
import { ReadSet } from "./read-set.ts";
import type { SerializableReads } from "./serializable.ts";
import type { Snapshot } from "../reads/snapshot.ts";

export class ReadValidation {
  readonly #snapshot: Snapshot;
  readonly #locks: PessimisticLocks;
  readonly #buffer: Buffer;
  readonly #read = new ReadSet();
  /** Keys of `lockKeys` that had not been read when they were locked. */
  readonly #lockedUnread = new Set<Key>();
  /** Keys that a scan has read from the snapshot after they were written. */
  readonly #readAfterWrite = new Set<Key>();
  readonly #unchanged = new Set<Key>();
  /**
   * The keys of `#unchanged` that are absent, and were not written and deleted in between either.
   */
  readonly #stillAbsent = new Set<Key>();
  readonly #serializable: SerializableReads | undefined;

  constructor(
    snapshot: Snapshot,
    locks: PessimisticLocks,
    buffer: Buffer,
    serializable: SerializableReads | undefined,
  ) {
    this.#serializable = serializable;
    this.#snapshot = snapshot;
    this.#locks = locks;
    this.#buffer = buffer;
  }

  addKey(key: Key): void {
    this.#read.addKey(key);
  }

  /** A page of a scan that sees only the writes in `seen`. */
  addRange({ start, end }: KeyRange, seen: Buffer): void {
    this.#read.add({ start, end });
    for (const [key, { type }] of this.#buffer.entries({ start, end }))
      if (type !== "lock" && !seen.overrides(key)) this.#readAfterWrite.add(key);
  }

  /** Throws `conflict` if the locked `key` was read from the snapshot and has changed since. */
  async checkWrite(backoff: Backoff, key: Key, isLockOnly: boolean): Promise<void> {
    if (!this.#needsCheck(key)) return;
    if (!this.#read.has(key)) {
      if (isLockOnly) this.#lockedUnread.add(key);
      return;
    }
    await this.#checkUnchanged(backoff, key);
  }

  /** Whether `checkWrite` would have to ask a store about `key`. */
  isUnchecked(key: Key): boolean {
    return this.#needsCheck(key) && this.#read.has(key);
  }

  /** As `checkWrite`, for keys that `lockKeys` has locked together. */
  async checkLocks(backoff: Backoff, keys: readonly Key[]): Promise<void> {
    await this.#findUnchanged(backoff, keys);
    for (const key of keys) await this.checkWrite(backoff, key, true);
  }

  /** Finds unchanged keys with batch gets, so that only the others need a request each. */
  async #findUnchanged(backoff: Backoff, keys: readonly Key[]): Promise<void> {
    const unchecked = keys.filter((key) => this.isUnchecked(key));
    if (unchecked.length < MIN_STEP_KEYS) return;
    const newest = this.#snapshot.at(this.#locks.forUpdateTs);
    for (const batch of splitBySize(unchecked, sizeOfKey)) {
      const present = batch.filter((key) => this.#locks.exists(key));
      for (const [key, { commitTs = 0n }] of await newest.getKeys(backoff, present, true))
        if (commitTs > 0n && commitTs <= this.#snapshot.timestamp) this.#unchanged.add(key);
      const absent = batch.filter((key) => !this.#locks.exists(key));
      const deleted = await this.#snapshot.getKeys(backoff, absent);
      for (const key of absent) if (!deleted.has(key)) this.#unchanged.add(key);
    }
  }

  /**
   * After its first write, a key is read from the buffer, or checked by the commit. An assumed one
   * follows from a key that has been checked.
   */
  #needsCheck(key: Key): boolean {
    const buffer = this.#buffer;
    return buffer.get(key)?.type === "lock" && !this.#unchanged.has(key) && !buffer.assumes(key);
  }

  async #checkUnchanged(backoff: Backoff, key: Key): Promise<void> {
    if (this.#serializable !== undefined && !this.#locks.exists(key)) {
      // `checkLocked` also takes only one request, and it spares the commit a second phase.
      await this.#serializable.checkLocked(backoff, key, this.#locks.forUpdateTs);
      this.#stillAbsent.add(key);
    } else if (await this.#hasChanged(backoff, key))
      throw changedError("write", key, this.#snapshot.timestamp);
    this.#unchanged.add(key);
  }

  /** True if `key` is locked and its newest version is known to be the snapshot's. */
  isCurrent(key: Key): boolean {
    return this.#unchanged.has(key) && (this.#locks.exists(key) || this.#stillAbsent.has(key));
  }

  /** The same check for keys that were read after `lockKeys` or a write had locked them. */
  async checkCommit(backoff: Backoff): Promise<void> {
    const keys = [...this.#lockedUnread].filter((key) => this.#read.has(key));
    if (keys.length > 0) await this.#findUnchanged(backoff, keys);
    await mapConcurrently(backoff, keys, (own, key) => this.checkWrite(own, key, true));
    const written = [...this.#readAfterWrite].filter((key) => !this.#unchanged.has(key));
    await mapConcurrently(backoff, written, (own, key) => this.#checkUnchanged(own, key));
  }

  /** Locks and rollbacks of others are no change. Nor is a key that was and is absent. */
  async #hasChanged(backoff: Backoff, key: Key): Promise<boolean> {
    if (this.#locks.exists(key)) {
      const newest = this.#snapshot.at(this.#locks.forUpdateTs);
      const { commitTs } = await newest.getVersion(backoff, key, true);
      if (commitTs > 0n) return commitTs > this.#snapshot.timestamp;
    }
    // A store returns no commit timestamp for an absent key, and an older TiKV for none at all.
    await this.#locks.loadValue(backoff, this.#snapshot, key);
    const locked = this.#locks.lockedValue(key);
    const read = await this.#snapshot.getKey(backoff, key);
    return read === undefined || locked === undefined ? read !== locked : !equalBytes(read, locked);
  }
}
