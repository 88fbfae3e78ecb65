/**
 * Reads the pairs that the writes of one transaction replace. An optimistic transaction may take
 * them from its snapshot, because its commit fails if a key that it writes has changed since. A
 * pessimistic one must read them under their locks.
 */
import { type Key, keyToBytes } from "../../base/bytes.ts";
import { ClientError, type FailureReason } from "../errors.ts";
import type { StoredPair } from "../reads/internals.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { TransactionParts } from "../txn/internals.ts";
import { tryLock } from "../txn/lock-keys.ts";
import type { Transaction } from "../txn/transaction.ts";
import { getPairs } from "../txn/unconverted-reads.ts";
import { expiryOf } from "../writes/buffer.ts";
import { MAX_STEP_KEYS } from "../writes/lock-batches.ts";
import type { EntryChange } from "./changes.ts";

/** What a read of one key has returned. */
export type Found = Pick<StoredPair, "value" | "commitTs"> & { readonly expiresAtMs?: number };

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
  readonly #t: Transaction;
  readonly #parts: TransactionParts;
  readonly #isPessimistic: boolean;
  readonly #remembered: Fetched = new Map();
  #rememberedBytes = 0;

  constructor(t: Transaction, parts: TransactionParts) {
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
    this.#remembered.set(key, found && pairOf(key, new Uint8Array(found.value), found));
  }

  /** Whether `peek` has the pair that a write of `key` replaces. */
  knows(key: Key): boolean {
    const { buffer, locks } = this.#parts;
    if (buffer.overrides(key)) return true;
    if (this.#isPessimistic) return locks.has(key) && !locks.lacksValue(key);
    return this.#remembered.has(key) || this.fetched?.has(key) === true;
  }

  /** Undefined if the key does not exist, or is not known. */
  peek(key: Key): StoredPair | undefined {
    const { buffer, locks } = this.#parts;
    const own = buffer.get(key);
    if (own !== undefined && own.type !== "lock")
      return "value" in own
        ? { key, value: own.value.slice(), expiresAtMs: expiryOf(own) }
        : undefined;
    if (!this.#isPessimistic) return this.#remembered.get(key) ?? this.fetched?.get(key);
    const value = locks.lockedValue(key)?.slice();
    return value && { key, value, expiresAtMs: locks.lockedExpiry(key) };
  }

  /** The pair that a write of `key` replaces. */
  async read(key: Key, options: ReadOptions): Promise<StoredPair | undefined> {
    const { buffer, locks } = this.#parts;
    if (this.#isPessimistic && !buffer.overrides(key)) {
      // Also for a key that is locked already: a wrapper may convert the value, and a serializable
      // commit must learn the expiry.
      const value = await this.#t.getForUpdate(keyToBytes(key), options);
      return value && { key, value, expiresAtMs: locks.lockedExpiry(key) };
    }
    if (!this.knows(key)) {
      const found = await this.#t.getWithCommitTs(keyToBytes(key), options);
      (this.fetched ??= new Map()).set(key, found && pairOf(key, found.value, found));
    }
    return this.peek(key);
  }

  /**
   * Makes the keys of `read` known with few round trips, and returns whether it could. A
   * pessimistic transaction first locks `own`, the keys of the running write. It locks `later` only
   * if they are free, so that no write waits for the lock of a later one.
   */
  async fetch(
    { own, later, read }: Readonly<Record<"own" | "later" | "read", readonly Key[]>>,
    options: ReadOptions,
  ): Promise<boolean> {
    const t = this.#t;
    const unknown = (): Key[] => [...new Set(read)].filter((key) => !this.knows(key));
    try {
      if (this.#isPessimistic) {
        await t.lockKeys(own.map(keyToBytes), options);
        if (!(await this.#lockIfFree([...new Set(later)], options))) return false;
        await Promise.all(unknown().map((key) => t.getForUpdate(keyToBytes(key), options)));
        return true;
      }
      const keys = unknown();
      if (keys.length < 2) return true;
      const found = await getPairs(t, keys, options);
      for (const key of keys) (this.fetched ??= new Map()).set(key, found.get(key));
      return true;
    } catch (error) {
      if (!(error instanceof ClientError) || !OF_ONE_KEY.has(error.reason)) throw error;
      return false;
    }
  }

  /** Only the entries of unique indexes are read before they are written. */
  fetchEntries(
    own: readonly EntryChange[],
    later: readonly EntryChange[],
    options: ReadOptions,
  ): Promise<boolean> {
    const unique = [...own, ...later].filter(({ index }) => index.isUnique);
    return this.fetch({ own: keysOf(own), later: keysOf(later), read: keysOf(unique) }, options);
  }

  async #lockIfFree(keys: readonly Key[], options: ReadOptions): Promise<boolean> {
    for (let at = 0; at < keys.length; at += MAX_STEP_KEYS) {
      const step = keys.slice(at, at + MAX_STEP_KEYS);
      if (!(await tryLock(this.#parts, step, this.#parts.backoff(options), options))) return false;
    }
    return true;
  }
}

const keysOf = (changes: readonly EntryChange[]): Key[] => changes.map(({ entry }) => entry);

const pairOf = (key: Key, value: Uint8Array, { expiresAtMs = 0, commitTs }: Found): StoredPair => ({
  key,
  value,
  expiresAtMs,
  commitTs,
});
