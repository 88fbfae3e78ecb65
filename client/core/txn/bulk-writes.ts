/**
 * Writes many keys that need not be atomic, while others keep writing them. Repeating a large
 * transaction would only conflict again, so it is halved instead. The transaction of a single key
 * is retried as usual, with that key locked.
 */
import { MessageTooLarge } from "../calls/call-errors.ts";
import { mayPass, type RetryOptions } from "./retries.ts";

/** Runs one transaction for `batch` with `options`, and returns a count. */
export type CommitBatch<T> = (batch: readonly T[], options: RetryOptions) => Promise<number>;

/** Commits `items` in their order, in one transaction if it can. Returns the sum of the counts. */
export async function commitInBatches<T>(
  items: readonly T[],
  options: RetryOptions,
  commit: CommitBatch<T>,
): Promise<number> {
  if (items.length === 0) return 0;
  if (items.length === 1) return commit(items, options);
  try {
    return await commit(items, { ...options, attempts: 1 });
  } catch (error) {
    // Each lock holds the primary key, so many small writes can exceed the size of an entry.
    if (!mayPass(error) && !(error instanceof MessageTooLarge)) throw error;
    return commitInHalves(items, options, commit);
  }
}

/** For `items` whose transaction has had a conflict. */
export async function commitInHalves<T>(
  items: readonly T[],
  options: RetryOptions,
  commit: CommitBatch<T>,
): Promise<number> {
  const half = Math.ceil(items.length / 2);
  const first = await commitInBatches(items.slice(0, half), options, commit);
  return first + (await commitInBatches(items.slice(half), options, commit));
}
