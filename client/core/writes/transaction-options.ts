/** The options of a transaction. */
import type { Priority } from "../ports.ts";
import type { Isolation, ReadOptions } from "../reads/snapshot.ts";

/** The options of one `put` or `insert`. */
export interface PutOptions extends ReadOptions {
  /**
   * The value expires this long after the call, in at most 10 years. By default it never does, even
   * if it replaces one that would.
   */
  readonly expireInMs?: number | undefined;
}

/** How a transaction locks and commits. */
export interface TransactionOptions {
  /**
   * Locks keys when they are written, and waits for others; otherwise conflicts fail the commit.
   */
  readonly pessimistic?: boolean | undefined;
  /** Commits without waiting for the second phase. Default: true. */
  readonly asyncCommit?: boolean | undefined;
  /** Commits in one phase where all keys lie in one region. Default: true. */
  readonly onePC?: boolean | undefined;
  /**
   * How long locks live at least without a heartbeat of their transaction, in milliseconds: others
   * then roll it back. By default 3,000, and 20,000 for pessimistic ones.
   */
  readonly lockTtlMs?: number | undefined;
  /**
   * With `serializable`, the default, all reads see the data at the transaction's beginning. Its
   * commit fails with `conflict` if another transaction has changed a key that it has read or
   * written, or any key of a range that it has scanned.
   *
   * `snapshot` reads in the same way, but only the written keys can conflict, which allows write
   * skew. With `read_committed`, each read or scan sees the data at its own time.
   *
   * A pessimistic transaction may write a key that has changed since its beginning, unless it has
   * read that key without a lock. With `read_committed` it may do so even then.
   */
  readonly isolation?: Isolation | undefined;
  /** The share of a busy store that the transaction gets. Default: the connection's priority. */
  readonly priority?: Priority | undefined;
  /**
   * Allows writes although the function of another transaction of this client has made the call.
   * They commit on their own, and stay if that transaction is rolled back or runs again.
   */
  readonly separate?: boolean | undefined;
}

export const isolationOf = (options: Pick<TransactionOptions, "isolation">): Isolation =>
  options.isolation ?? "serializable";

const TTL_MS = 3000;
const MAX_TTL_MS = 20_000;
/** The time for a commit of 1 MiB, and the size from which the bytes of a commit count. */
const MIB_TTL_MS = 6000;
const LARGE_BYTES = 16 << 10;

/** How long locks live without a heartbeat. A large optimistic commit gets more time. */
export function lockTtlOf(options: TransactionOptions, keys: number, bytes: number): number {
  const { pessimistic, lockTtlMs } = options;
  if (pessimistic === true) return lockTtlMs ?? MAX_TTL_MS;
  const forBytes = bytes < LARGE_BYTES ? 0 : MIB_TTL_MS * Math.sqrt(bytes / 2 ** 20);
  const forSize = Math.round(Math.max(forBytes, 100 * Math.sqrt(keys)));
  return Math.max(lockTtlMs ?? TTL_MS, Math.min(MAX_TTL_MS, forSize));
}
