/**
 * Finishes asynchronous commits whose locks have expired, on behalf of a store
 * (docs/design/transactions.md#protecting-tikvs-clients).
 *
 * The outcome of such a commit depends on keys in several regions, so the store acts as a client.
 * It uses the same requests as any reader, and so it may run beside readers and other stores.
 */
import { ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { LockInfo } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { FINISHER_SOURCE } from "../../../engine/protocol/request-source.ts";
import { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { Cluster } from "../routing/cluster.ts";
import { LockResolver } from "./resolver.ts";

/** Beyond this a lock is ignored. The store names it again for as long as it stays. */
export const MAX_FINISHING = 256;
/** For one transaction, with all retries. */
const TIME_LIMIT_MS = 20_000;

export class CommitFinisher {
  readonly #cluster: Cluster;
  readonly #failed: (error: ClientError) => void;
  /** The locks in progress, by start timestamp and key. */
  readonly #running = new Set<string>();

  /** `cluster` must use transactional keys, and no keyspace. */
  constructor(cluster: Cluster, failed: (error: ClientError) => void) {
    this.#cluster = cluster;
    this.#failed = failed;
  }

  /**
   * Unless the transaction of `lock` is alive, this commits or rolls back `lock` and its
   * `secondaries`, which may be any other keys with the same primary key.
   *
   * Each user chooses its own start timestamps, so one does not identify a transaction. That is why
   * every request names its keys, and no status is remembered for another lock.
   */
  async finish(lock: LockInfo): Promise<void> {
    const name = `${lock.lockVersion} ${lock.key}`;
    if (this.#running.has(name) || this.#running.size >= MAX_FINISHING) return;
    this.#running.add(name);
    const locks = [lock.key, ...lock.secondaries].map((key) => ({ ...lock, key, txnSize: 0n }));
    try {
      const backoff = new Backoff(this.#cluster.ports, TIME_LIMIT_MS, undefined);
      await new LockResolver(this.#cluster, FINISHER_SOURCE).resolve(
        backoff,
        locks,
        ZERO_TIMESTAMP,
      );
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#failed(error);
    } finally {
      this.#running.delete(name);
    }
  }
}
