/**
 * Decides a commit that has ended as `undetermined`. As any client may once the locks have expired,
 * it rolls the transaction back unless that has committed. The primary's record is the outcome.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import {
  MAX_TIMESTAMP,
  maxTimestamp,
  Timestamp,
  ZERO_TIMESTAMP,
} from "../../../engine/base/timestamp.ts";
import {
  BatchRollbackRequest,
  CheckSecondaryLocksRequest,
  CheckTxnStatusRequest,
  type KeyError,
  type LockInfo,
  ResolveLockRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import { sendAll } from "../routing/batches.ts";
import { cleanUp } from "./clean-ups.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import { ClientError, type CommitOutcome, type OutcomeOptions } from "../errors.ts";
import { keyFailure } from "../locks/key-errors.ts";
import { CALL_RULES } from "../options.ts";

/** What identifies a commit in the stores. */
export interface SentCommit {
  readonly startTs: Timestamp;
  readonly primary: Key;
  readonly writes: readonly (readonly [Key, unknown])[];
}

const CLEAN_UP_MS = 40_000;

const COLLECTED =
  "the outcome of the commit can no longer be known: garbage collection has passed the transaction. Read its keys to find out";

export class UndeterminedCommit extends ClientError {
  readonly #cluster: Cluster;
  readonly #startTs: Timestamp;
  readonly #primary: Key;
  readonly #keys: readonly Key[];
  #outcome: CommitOutcome | undefined;

  constructor(message: string, cluster: Cluster, { startTs, primary, writes }: SentCommit) {
    super("undetermined", message);
    this.#cluster = cluster;
    this.#startTs = startTs;
    this.#primary = primary;
    this.#keys = writes.map(([key]) => key);
  }

  override outcome(options: OutcomeOptions = {}): Promise<CommitOutcome> {
    const cluster = this.#cluster;
    return cluster.trace("outcome", undefined, async () => {
      cluster.options.check(options, CALL_RULES);
      if (this.#outcome !== undefined) return this.#outcome;
      const backoff = new Backoff(cluster.ports, options.timeoutMs ?? TIMEOUT_MS, options.signal);
      const outcome = await this.#find(backoff);
      void cleanUp(cluster.ports, CLEAN_UP_MS, (later) => this.#finish(later, outcome));
      return outcome;
    });
  }

  /** Decides the commit and resolves its locks, whether or not its caller asks for the outcome. */
  static async settle(commit: UndeterminedCommit, backoff: Backoff): Promise<void> {
    await commit.#finish(backoff, await commit.#find(backoff));
  }

  async #find(backoff: Backoff): Promise<CommitOutcome> {
    const commitTs = await this.#decide(backoff);
    // A collected commit looks like none. The safe point only grows, so it is read afterwards.
    if (commitTs === ZERO_TIMESTAMP && (await this.#mayBeCollected(backoff)))
      throw new ClientError("refused", COLLECTED);
    return (this.#outcome =
      commitTs === ZERO_TIMESTAMP ? { committed: false } : { committed: true, commitTs });
  }

  /** The commit timestamp, or 0 if the primary has a rollback record. */
  async #decide(backoff: Backoff): Promise<Timestamp> {
    const [primaryKey, lockTs] = [this.#primary, this.#startTs];
    for (;;) {
      const response = await this.#cluster.send(backoff, primaryKey, REPEATABLE, (context) => ({
        method: "KvCheckTxnStatus",
        request: CheckTxnStatusRequest.make({
          context,
          primaryKey,
          lockTs,
          currentTs: MAX_TIMESTAMP,
          rollbackIfNotExist: true,
          verifyIsPrimary: true,
        }),
      }));
      const { error, commitVersion, lockInfo } = response;
      if (error !== undefined) throw failure(error);
      if (lockInfo === undefined) return Timestamp(commitVersion);
      const commitTs = lockInfo.useAsyncCommit
        ? await this.#askSecondaries(backoff, lockInfo)
        : ZERO_TIMESTAMP;
      if (!(await this.#resolve(backoff, [primaryKey], commitTs)))
        await backoff.wait("lock_fast", "the primary lock could not be resolved");
    }
  }

  /** The commit timestamp, if all keys are locked for an asynchronous commit. Otherwise 0. */
  async #askSecondaries(backoff: Backoff, primary: LockInfo): Promise<Timestamp> {
    const { secondaries } = primary;
    const responses = await sendAll(this.#cluster, backoff, secondaries, (context, keys) => ({
      method: "KvCheckSecondaryLocks",
      request: CheckSecondaryLocksRequest.make({ context, keys, startVersion: this.#startTs }),
    }));
    for (const { error, commitTs } of responses) {
      if (error !== undefined) throw failure(error);
      if (commitTs > 0n) return Timestamp(commitTs);
    }
    const locks = responses.flatMap((response) => response.locks);
    if (locks.filter((lock) => lock.useAsyncCommit).length < secondaries.length)
      return ZERO_TIMESTAMP;
    return [primary, ...locks].map((lock) => Timestamp(lock.minCommitTs)).reduce(maxTimestamp);
  }

  /** False if a store objects, as it does if a key was decided otherwise meanwhile. */
  async #resolve(
    backoff: Backoff,
    all: readonly Key[],
    commitVersion: Timestamp,
  ): Promise<boolean> {
    const startVersion = this.#startTs;
    // `KvResolveLock` is for transactions that are decided.
    const isUndecided = commitVersion === ZERO_TIMESTAMP && all[0] === this.#primary;
    const responses = await sendAll<"KvBatchRollback" | "KvResolveLock">(
      this.#cluster,
      backoff,
      all,
      (context, keys) =>
        isUndecided
          ? {
              method: "KvBatchRollback",
              request: BatchRollbackRequest.make({ context, startVersion, keys }),
            }
          : {
              method: "KvResolveLock",
              request: ResolveLockRequest.make({ context, startVersion, commitVersion, keys }),
            },
    );
    return responses.every(({ error }) => error === undefined);
  }

  async #mayBeCollected(backoff: Backoff): Promise<boolean> {
    const { transaction } = await this.#cluster.placement.safePoints(backoff);
    return this.#startTs < transaction;
  }

  async #finish(backoff: Backoff, outcome: CommitOutcome): Promise<void> {
    const secondaries = this.#keys.filter((key) => key !== this.#primary);
    const commitTs = outcome.committed ? Timestamp(outcome.commitTs) : ZERO_TIMESTAMP;
    await this.#resolve(backoff, secondaries, commitTs);
  }
}

/** Never `conflict` or `expired`, which would say that the transaction has not happened. */
const failure = (error: KeyError): ClientError =>
  new ClientError("refused", keyFailure(error).message);
