/** Tells a write that is wrong from one that has only lost a race. */
import { equalBytes, type Key } from "../../../engine/base/bytes.ts";
import { changedError } from "../locks/key-errors.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { TransactionInternals } from "../txn/internals.ts";

/**
 * A `Completion` has thrown `refusal`. If another transaction has changed the key since this one
 * began, the program may have read another value than the write replaces. The result is then a
 * `conflict`, so that the next run decides.
 */
export async function conflictOr(
  refusal: unknown,
  { cluster, startTs, snapshotAt, backoff }: TransactionInternals,
  key: Key,
  options: ReadOptions,
): Promise<unknown> {
  const steps = backoff(options);
  const before = await snapshotAt(startTs).getKey(steps, key);
  const now = await snapshotAt(await cluster.placement.timestamp(steps)).getKey(steps, key);
  const isSame = before && now ? equalBytes(before, now) : before === now;
  return isSame ? refusal : changedError("write", key, startTs);
}
