/** The options of a transaction. */
import type { Isolation } from "./snapshot.ts";

/** How a transaction locks and commits. */
export interface TransactionOptions {
  /**
   * Locks keys when they are written, and waits for others; otherwise conflicts fail the commit.
   */
  readonly pessimistic?: boolean;
  /** Commits without waiting for the second phase. True where it is not given. */
  readonly asyncCommit?: boolean;
  /** Commits in one phase where all keys lie in one region. True where it is not given. */
  readonly onePC?: boolean;
  /**
   * How long locks live at least without a word from their transaction, in milliseconds: others
   * then roll it back. Where it is not given 3,000, and 20,000 of pessimistic ones, which are kept
   * alive while they last.
   */
  readonly lockTtlMs?: number;
  /**
   * `snapshot` where it is not given: all reads are of the instant at which the transaction began.
   * With `read_committed` each read (a scan is one) is of the instant at which it is made, so that
   * two may differ. Writes are the same with both: only a pessimistic transaction may write what
   * others have changed since it began, and with `snapshot` only if it has not read that.
   *
   * `serializable` reads as `snapshot` does. Its commit also fails with `conflict` if another
   * transaction has changed a key that it read, or any key of a range that it scanned.
   */
  readonly isolation?: Isolation;
}

const TTL_MS = 3000;
const MAX_TTL_MS = 20_000;

/** How long locks live without a heartbeat. An optimistic commit of many `keys` gets more time. */
export function lockTtlOf({ pessimistic, lockTtlMs }: TransactionOptions, keys: number): number {
  if (pessimistic === true) return lockTtlMs ?? MAX_TTL_MS;
  return Math.max(lockTtlMs ?? TTL_MS, Math.min(MAX_TTL_MS, Math.round(Math.sqrt(keys) * 100)));
}
