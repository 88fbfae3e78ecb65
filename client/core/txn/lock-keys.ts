/** Locks many keys of a transaction. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Backoff } from "../calls/backoff.ts";
import { withWholeTime } from "../calls/error-texts.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import { lockInSteps } from "../writes/lock-batches.ts";
import { ClientError } from "../errors.ts";
import type { TransactionInternals } from "./internals.ts";

export async function lockAll(
  parts: TransactionInternals,
  keys: readonly Key[],
  lockOne: (key: Key) => Promise<void>,
  backoff: Backoff,
  options: ReadOptions,
): Promise<void> {
  if (parts.writeLocks === undefined) {
    for (const key of keys) await lockOne(key);
    return;
  }
  const tryLockAll = (step: readonly Key[]): Promise<boolean> =>
    tryLock(parts, step, backoff, options);
  await lockInSteps([...new Set(keys)], { lockOne, tryLockAll }).catch((error: unknown) => {
    throw withWholeTime(error, backoff.elapsedMs);
  });
}

/**
 * Locks all `keys` without waiting, or none and returns false. The transaction must be pessimistic,
 * and hold a lock already.
 */
export async function tryLock(
  { cluster, writeLocks, reads, checkOpen }: TransactionInternals,
  keys: readonly Key[],
  backoff: Backoff,
  options: ReadOptions,
): Promise<boolean> {
  const rest = backoff.limit(options);
  const isLocked = await cluster.trace("lock", undefined, () => writeLocks!.tryLockAll(keys, rest));
  if (isLocked) await reads?.checkLocks(backoff, keys);
  checkOpen();
  return isLocked;
}

export const needsPessimistic = (): ClientError =>
  new ClientError("misuse", "getForUpdate needs a transaction begun with { pessimistic: true }");
