/** Commits or rolls back a transaction, and then removes its locks in the background. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import { cleanUp } from "../commit/clean-ups.ts";
import type { Cluster } from "../routing/cluster.ts";
import { Committer } from "../commit/commit.ts";
import { type Committing, planOf } from "../commit/commit-plan.ts";
import { ClientError } from "../errors.ts";
import { noteSeparateWrites } from "./nested-calls.ts";
import { priorityOf } from "../options.ts";
import { UndeterminedCommit } from "../commit/outcome.ts";
import { RangeCommitter } from "../commit/range-commit.ts";
import type { LockResolver } from "../locks/resolver.ts";
import type { RetryLocks } from "../commit/retry-locks.ts";
import type { WriteLocks } from "../writes/write-locks.ts";

export const COMMIT_TIMEOUT_MS = 40_000;

export const HAS_ENDED: string =
  "the transaction has already ended: await each of its calls. client.transaction() commits by " +
  "itself, and rolls back if its function throws";

export interface TransactionDependencies extends Committing {
  readonly writeLocks: WriteLocks | undefined;
  readonly retryLocks: RetryLocks | undefined;
}

export class TransactionEnd {
  /** The result of the commit, if one was begun. */
  result: Promise<Timestamp | undefined> | undefined;
  /** What still goes on in the background. */
  background: Promise<void> = Promise.resolve();
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #dependencies: TransactionDependencies;

  constructor(cluster: Cluster, resolver: LockResolver, dependencies: TransactionDependencies) {
    this.#cluster = cluster;
    this.#resolver = resolver;
    this.#dependencies = dependencies;
  }

  commit(backoff: Backoff): Promise<Timestamp | undefined> {
    noteSeparateWrites(this.#cluster, this.#dependencies);
    this.#dependencies.heartbeat.commitCalls = backoff.sent;
    this.result = this.#runCommit(backoff).finally(() => {
      this.#dependencies.heartbeat.stop();
      this.#dependencies.retryLocks?.heartbeat.stop();
    });
    if (this.#dependencies.conditions.length > 0 && this.#cluster.ports.isOnlyClient === true) {
      const settled = (): Promise<void> => this.background;
      this.#cluster.schemaLeases.addCommit(this.result.then(settled, settled));
    }
    return this.result;
  }

  /** Resolves when the locks are removed. */
  rollback(): Promise<void> {
    const { startTs, heartbeat, locks, retryLocks } = this.#dependencies;
    heartbeat.stop();
    this.#continueWith(async (backoff) => {
      await locks.end();
      await (retryLocks?.release() ?? locks.release(backoff, startTs));
    });
    return this.background;
  }

  async #runCommit(backoff: Backoff): Promise<Timestamp | undefined> {
    const { buffer, locks, reads, writeLocks, retryLocks } = this.#dependencies;
    await locks.end();
    if (buffer.size === 0) {
      this.#continueWith((later) => retryLocks?.release() ?? this.#releaseUnwritten(later));
      return undefined;
    }
    const held = retryLocks?.takeOver() === true ? retryLocks : undefined;
    const plan = planOf(this.#dependencies, writeLocks?.primary, held);
    const { startTs, writes, deletion } = plan;
    const committer =
      deletion === undefined
        ? new Committer(this.#cluster, this.#resolver, plan)
        : new RangeCommitter(this.#cluster, plan);
    const { clock, log } = this.#cluster.ports;
    const begunMs = clock.nowMs();
    try {
      held?.checkInserts(buffer);
      if (reads !== undefined) await reads.checkCommit(backoff);
      const { commitTs, how, rest } = await committer.commit(backoff);
      const [keys, ms] = [deletion?.keys ?? writes.length, clock.nowMs() - begunMs];
      log?.({ message: "committed", startTs, commitTs, how, keys, ms });
      // A one-phase commit leaves no lock, so there is nothing to clean up.
      if (how === "one phase" && writeLocks === undefined) return commitTs;
      this.#continueWith(async (later) => {
        await rest(later);
        await this.#releaseUnwritten(later);
      });
      return commitTs;
    } catch (error) {
      if (error instanceof ClientError) {
        const { reason, message: because } = error;
        log?.({ message: "not committed", startTs, reason, because, ms: clock.nowMs() - begunMs });
      }
      const certain = error instanceof ClientError && error.reason !== "undetermined";
      if (certain) {
        this.#continueWith(async (later) => {
          // An optimistic commit that has sent nothing has no locks.
          if (backoff.sent.started || plan.forUpdateTs > 0n) await committer.rollback(later);
          await this.#releaseUnwritten(later);
        });
      } else if (error instanceof UndeterminedCommit) {
        // Also a signal or a short timeout leads here, and nobody need wait for these locks.
        this.#continueWith(async (later) => {
          await UndeterminedCommit.settle(error, later);
          await this.#releaseUnwritten(later);
        });
      }
      throw error;
    } finally {
      this.#cluster.schemaLeases.forget(writes);
      if (deletion !== undefined) this.#cluster.schemaLeases.forgetRange(deletion);
    }
  }

  /** Releases the locks of the keys that were not written. */
  #releaseUnwritten(backoff: Backoff): Promise<void> {
    const { startTs, buffer, locks } = this.#dependencies;
    const isWritten = (key: Key): boolean => buffer.get(key) !== undefined;
    return locks.release(backoff, startTs, isWritten);
  }

  /** Runs `work` in the background. Other clients resolve the locks that it leaves. */
  #continueWith(work: (backoff: Backoff) => Promise<void>): void {
    this.background = cleanUp(this.#cluster.ports, COMMIT_TIMEOUT_MS, (backoff) => {
      backoff.priority = priorityOf(this.#dependencies.options);
      return work(backoff);
    });
  }
}
