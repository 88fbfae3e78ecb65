/**
 * Reads the pairs that the writes of one transaction replace. An optimistic transaction may take
 * them from its snapshot, because its commit fails if a key that it writes has changed since. A
 * pessimistic one must read them under their locks.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { ValueCopies } from "../bytes.ts";
import { ClientError, type FailureReason } from "../errors.ts";
import type { StoredPair } from "../reads/internals.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { TransactionInternals } from "../txn/internals.ts";
import { tryLock } from "../txn/lock-keys.ts";
import type { Transaction } from "../txn/transaction.ts";
import { getPairs } from "../txn/unconverted-reads.ts";
import { expiryOf } from "../writes/buffer.ts";
import type { Found } from "./read-observer.ts";
import { newestSnapshot } from "./relied-definitions.ts";

/** Pairs of the transaction's snapshot. A key that does not exist has `undefined`. */
export type Fetched = Map<Key, StoredPair | undefined>;

/** Such a failure of a shared read concerns one of its keys, and so perhaps another write. */
const OF_ONE_KEY: ReadonlySet<FailureReason> = new Set(["refused", "conflict"]);

/** The records that a transaction remembers, so that a write need not read them again. */
const MAX_REMEMBERED = 1024;
const MAX_REMEMBERED_BYTES = 4 << 20;

export class ReplacedPairs {
  /** What has been fetched for the running write, and for the others of its batch. */
  fetched: Fetched | undefined;
  /** The records that a running `clear` has scanned. Only an optimistic write uses them. */
  scanned: ReadonlyMap<Key, StoredPair> | undefined;
  readonly #t: Transaction;
  readonly #parts: TransactionInternals;
  readonly #isPessimistic: boolean;
  readonly #remembered: Fetched = new Map();
  #rememberedBytes = 0;
  #copies: ValueCopies | undefined;

  constructor(t: Transaction, parts: TransactionInternals) {
    this.#t = t;
    this.#parts = parts;
    this.#isPessimistic = parts.options.pessimistic === true;
  }

  /** Notes the result of one of the program's reads. It copies the value, which the program has. */
  remember(key: Key, found: Found | undefined): void {
    if (this.#isPessimistic) return;
    this.#rememberedBytes += found?.value.length ?? 0;
    if (this.#remembered.size === MAX_REMEMBERED || this.#rememberedBytes > MAX_REMEMBERED_BYTES) {
      this.#remembered.clear();
      this.#rememberedBytes = 0;
    }
    this.#remembered.set(
      key,
      found && pairOf(key, (this.#copies ??= new ValueCopies()).of(found.value), found),
    );
  }

  /** Whether `peek` has the pair that a write of `key` replaces. */
  knows(key: Key): boolean {
    const { buffer, locks } = this.#parts;
    if (buffer.overrides(key)) return true;
    if (this.#isPessimistic) return locks.has(key) && !locks.lacksValue(key);
    return (
      this.scanned?.has(key) === true ||
      this.#remembered.has(key) ||
      this.fetched?.has(key) === true
    );
  }

  /** Whether `read` would only `peek`. */
  isAtHand(key: Key): boolean {
    return this.#isPessimistic ? this.#parts.buffer.overrides(key) : this.knows(key);
  }

  /** Undefined if the key does not exist, or is not known. */
  peek(key: Key): StoredPair | undefined {
    const { buffer, locks } = this.#parts;
    const own = buffer.get(key);
    if (own !== undefined && own.type !== "lock")
      return "value" in own
        ? { key, value: own.value.slice(), expiresAtMs: expiryOf(own) }
        : undefined;
    if (!this.#isPessimistic)
      return this.scanned?.get(key) ?? this.#remembered.get(key) ?? this.fetched?.get(key);
    const value = locks.lockedValue(key)?.slice();
    return value && { key, value, expiresAtMs: locks.lockedExpiry(key) };
  }

  /** The pair that a write of `key` replaces. */
  async read(key: Key, options: ReadOptions): Promise<StoredPair | undefined> {
    const { buffer, locks } = this.#parts;
    if (this.#isPessimistic && !buffer.overrides(key)) {
      // Also for a key that is locked already: a serializable commit must learn the expiry.
      const value = await this.#t.getForUpdate(keyToBytes(key), options);
      return value && { key, value, expiresAtMs: locks.lockedExpiry(key) };
    }
    if (!this.knows(key)) {
      const found = await this.#t.getWithCommitTs(keyToBytes(key), options);
      (this.fetched ??= new Map()).set(key, found && pairOf(key, found.value, found));
    }
    return this.peek(key);
  }

  /** Makes `keys` known with few round trips. A pessimistic transaction must have locked them. */
  async fetch(keys: readonly Key[], options: ReadOptions): Promise<void> {
    const t = this.#t;
    const unknown = [...new Set(keys)].filter((key) => !this.knows(key));
    try {
      if (this.#isPessimistic)
        await Promise.all(unknown.map((key) => t.getForUpdate(keyToBytes(key), options)));
      else if (unknown.length > 1) {
        const found = await getPairs(t, unknown, options);
        for (const key of unknown) (this.fetched ??= new Map()).set(key, found.get(key));
      }
    } catch (error) {
      if (!concernsOneKey(error)) throw error;
    }
  }

  /** The pairs that writes of `keys` will replace, unless they change before they are locked. */
  async readUnlocked(keys: readonly Key[], options: ReadOptions): Promise<Fetched> {
    const pairs: Fetched = new Map(keys.map((key) => [key, this.peek(key)]));
    const unknown = [...pairs.keys()].filter((key) => !this.knows(key));
    try {
      const found = await newestSnapshot(this.#parts).getKeys(
        this.#parts.backoff(options),
        unknown,
      );
      for (const [key, pair] of found) pairs.set(key, pair);
    } catch (error) {
      if (!concernsOneKey(error)) throw error;
    }
    return pairs;
  }

  /** Locks keys of the running write, in their order. */
  lock(keys: readonly Key[], options: ReadOptions): Promise<void> {
    return this.#t.lockKeys(keys.map(keyToBytes), options);
  }

  /** Returns whether it has locked `keys` without waiting. The transaction must hold a lock. */
  async lockIfFree(keys: readonly Key[], options: ReadOptions): Promise<boolean> {
    try {
      return await tryLock(this.#parts, [...new Set(keys)], this.#parts.backoff(options), options);
    } catch (error) {
      if (!concernsOneKey(error)) throw error;
      return false;
    }
  }
}

const concernsOneKey = (error: unknown): boolean =>
  error instanceof ClientError && OF_ONE_KEY.has(error.reason);

const pairOf = (key: Key, value: Uint8Array, { expiresAtMs = 0, commitTs }: Found): StoredPair => ({
  key,
  value,
  expiresAtMs,
  commitTs,
});
