/** `lockKeys`, and what a transaction knows of a key from its own writes and locks. */
import type { Key } from "../../base/bytes.ts";
import type { Backoff } from "../calls/backoff.ts";
import { withWholeTime } from "../calls/error-texts.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import { lockInSteps } from "../writes/lock-batches.ts";
import type { TransactionInternals } from "./internals.ts";

export async function lockAll(
  { cluster, writeLocks, reads, checkOpen }: TransactionInternals,
  keys: readonly Key[],
  lockOne: (key: Key) => Promise<void>,
  backoff: Backoff,
  options: ReadOptions,
): Promise<void> {
  if (writeLocks === undefined) {
    for (const key of keys) await lockOne(key);
    return;
  }
  const tryLockAll = async (step: readonly Key[]): Promise<boolean> => {
    const rest = backoff.limit(options);
    const isLocked = await cluster.trace("lock", undefined, () =>
      writeLocks.tryLockAll(step, rest),
    );
    if (isLocked) await reads?.checkLocks(backoff, step);
    checkOpen();
    return isLocked;
  };
  await lockInSteps([...new Set(keys)], { lockOne, tryLockAll }).catch((error: unknown) => {
    throw withWholeTime(error, backoff.elapsedMs);
  });
}

export function isKnownToExist({ buffer, locks }: TransactionInternals, key: Key): boolean {
  const own = buffer.get(key);
  return own === undefined || own.type === "lock" ? locks.exists(key) : "value" in own;
}
