/**
 * Reads the pairs that the writes of one transaction replace. An optimistic transaction may take
 * them from its snapshot, because its commit fails if a key that it writes has changed since. A
 * pessimistic one must read them under their locks.
 */
import { type Key, keyToBytes } from "../../base/bytes.ts";
import type { StoredPair } from "../reads/internals.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { TransactionParts } from "../txn/internals.ts";
import type { Transaction } from "../txn/transaction.ts";
import { expiryOf } from "../writes/buffer.ts";

/** What a read of one key has returned. */
export type Found = Pick<StoredPair, "value" | "commitTs"> & { readonly expiresAtMs?: number };

/** The records that a transaction remembers, so that a write need not read them again. */
const MAX_REMEMBERED = 1024;
const MAX_REMEMBERED_BYTES = 4 << 20;

export class ReplacedPairs {
  readonly #t: Transaction;
  readonly #parts: TransactionParts;
  readonly #isPessimistic: boolean;
  readonly #remembered = new Map<Key, StoredPair | undefined>();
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

  /** The pair that a write of `key` replaces. */
  async read(key: Key, options: ReadOptions): Promise<StoredPair | undefined> {
    const { buffer, locks } = this.#parts;
    const own = buffer.get(key);
    if (own !== undefined && own.type !== "lock")
      return "value" in own
        ? { key, value: own.value.slice(), expiresAtMs: expiryOf(own) }
        : undefined;
    if (this.#isPessimistic) {
      const value = await this.#t.getForUpdate(keyToBytes(key), options);
      return value && { key, value, expiresAtMs: locks.lockedExpiry(key) };
    }
    if (this.#remembered.has(key)) return this.#remembered.get(key);
    const found = await this.#t.getWithCommitTs(keyToBytes(key), options);
    return found && pairOf(key, found.value, found);
  }
}

const pairOf = (key: Key, value: Uint8Array, { expiresAtMs = 0, commitTs }: Found): StoredPair => ({
  key,
  value,
  expiresAtMs,
  commitTs,
});
