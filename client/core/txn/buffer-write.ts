/** The last step of a transaction's write. A pessimistic transaction must have locked its key. */
import type { Key } from "../../../engine/base/bytes.ts";
import { checkKeySize } from "../bytes.ts";
import { existsError } from "../locks/key-errors.ts";
import type { Write } from "../writes/buffer.ts";
import type { TransactionInternals } from "./internals.ts";
import { nestedWrite } from "./nested-calls.ts";

/** Throws `exists` for an insert of a key that the transaction has put, or locked with a value. */
export function addToBuffer(parts: TransactionInternals, key: Key, write: Write): void {
  const { buffer, locks, writeLocks } = parts;
  if (write.type !== "insert") return buffer.set(key, write);
  const own = buffer.get(key);
  if (own === undefined || own.type === "lock" ? locks.exists(key) : "value" in own)
    throw existsError(key);
  // What is locked cannot change any more: whether it exists is known now.
  buffer.set(key, writeLocks === undefined ? write : { ...write, type: "put" });
}

/**
 * As the public `put`, `insert` or `delete`, but it never waits, and takes `value` without a copy.
 * An `expiresAtMs` of 0 means never.
 */
export function writeNow(
  parts: TransactionInternals,
  type: "put" | "insert" | "delete",
  key: Key,
  value: Uint8Array | undefined,
  expiresAtMs: number,
): void {
  if (parts.isNested()) throw nestedWrite();
  parts.checkOpen();
  checkKeySize(key.length);
  addToBuffer(parts, key, type === "delete" ? { type } : { type, value: value!, expiresAtMs });
  parts.facts?.onWrite?.(key, type, value);
}

/** A write that does not expire. */
export const writeOf = (type: "put" | "insert", value: Uint8Array): Write => ({
  type,
  value,
  expiresAtMs: 0,
});
