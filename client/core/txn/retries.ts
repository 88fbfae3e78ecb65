/**
 * Runs the body of a transaction until it commits. After a conflict the next attempt does not race
 * again: it waits for its turn in this client, and then locks the contended keys in the stores.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { isAbsent, misuse } from "../arguments.ts";
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import { keyOf } from "../bytes.ts";
import type { Cluster } from "../routing/cluster.ts";
import { Deadline } from "./deadline.ts";
import { ClientError, type FailureReason } from "../errors.ts";
import { contendedKey, type FailedRun, hasMovedOn } from "./footprint.ts";
import { RETRY_RULES } from "../options.ts";
import { UndeterminedCommit } from "../commit/outcome.ts";
import type { Signal } from "../ports.ts";
import type { ReplicaOptions } from "../routing/reading.ts";
import type { LockResolver } from "../locks/resolver.ts";
import { RetryLocks } from "../commit/retry-locks.ts";
import { MAX_TIMER_MS, RetryQueues } from "./retry-queue.ts";
import { Ending, relayOf } from "../calls/signals.ts";
import { Snapshot } from "../reads/snapshot.ts";
import { Transaction } from "./transaction.ts";
import type { TransactionOptions } from "../writes/transaction-options.ts";
import { withWholeTime } from "../calls/error-texts.ts";

/** Options of a transaction that is run again after a conflict. */
export interface RetryOptions extends TransactionOptions, ReplicaOptions {
  /**
   * For `put` and `delete`, the time for all attempts (default 60,000). Otherwise the time for each
   * beginning (default 20,000), commit (default 40,000) and wait for a contended key; the
   * calls of a body have their own limits.
   */
  readonly timeoutMs?: number | undefined;
  /** An `AbortSignal`: ends the transaction and the body's database calls as `cancelled`. */
  readonly signal?: Signal | undefined;
  /**
   * How often the body is run before the call rejects with its last error. Default: 16, and up to
   * 128 while the body goes on to other keys, as at the head of a queue.
   */
  readonly attempts?: number | undefined;
  /**
   * If the answer to a commit is lost, waits for its outcome, also beyond `timeoutMs`. The call
   * then succeeds, or makes another attempt. It is `undetermined` only after `signal` or `close`,
   * or if `outcome()` is refused. Default: false.
   */
  readonly awaitOutcome?: boolean | undefined;
}

export type Body<T> = (transaction: Transaction) => Promise<T>;

type Finish<T, Result> = (result: T, commitTs: Timestamp | undefined) => Result;

const ATTEMPTS = 16;
const MAX_ATTEMPTS = 128;
/** The first pause before another attempt; it doubles. */
const PAUSE_MS = 2;
const MAX_PAUSE_MS = 500;
/** A turn and its locks last this long, plus twice the time of the body's first run. */
const HOLD_MS = 1000;
const MAX_HOLD_MS = 20_000;
const MAX_LOCKED_KEYS = 16;
/** A call takes no more locks after they have expired or could not be had this often. */
const MAX_LOCK_FAILURES = 3;

const COMMITTED_BY_BODY =
  "commits when the body of transaction() returns: remove the body's commit()";

const ROLLED_BACK = "the commit got no answer in time, and was rolled back";

/** What one call has learned from its conflicts. */
interface Contention {
  /** The newest last. */
  keys: readonly Key[];
  /** The keys of all its conflicts. */
  readonly conflicted: Set<Key>;
  readonly holdMs: number;
  readonly leaveQueue: () => void;
  lockFailures: number;
}

export class Retrier {
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #begin: (options: RetryOptions) => Promise<Transaction>;
  readonly #queues: RetryQueues;

  constructor(
    cluster: Cluster,
    resolver: LockResolver,
    begin: (options: RetryOptions) => Promise<Transaction>,
  ) {
    this.#cluster = cluster;
    this.#resolver = resolver;
    this.#begin = begin;
    this.#queues = new RetryQueues(cluster.ports.clock);
  }

  /** As `run`, but `timeoutMs` covers all attempts. `write` limits its call by the deadline. */
  runWrite(
    write: (transaction: Transaction, deadline: Deadline) => Promise<void>,
    options: RetryOptions,
  ): Promise<void> {
    this.#cluster.options.check(options, RETRY_RULES);
    const deadline = new Deadline(this.#cluster.ports.clock, options);
    return this.#run(
      (t) => write(t, deadline),
      options,
      () => undefined,
      deadline,
    ).catch((error: unknown) => {
      throw withWholeTime(error, deadline.elapsedMs());
    });
  }

  /**
   * Resolves with what `finish` makes of the attempt that has committed. It waits for a rollback
   * for at most `rollbackMs`.
   */
  run<T, Result>(
    body: Body<T>,
    options: RetryOptions,
    finish: Finish<T, Result>,
    rollbackMs?: number,
  ): Promise<Result> {
    return this.#run(body, options, finish, undefined, rollbackMs);
  }

  async #run<T, Result>(
    body: Body<T>,
    given: RetryOptions,
    finish: Finish<T, Result>,
    deadline: Deadline | undefined,
    rollbackMs?: number,
  ): Promise<Result> {
    if (typeof body !== "function") misuse("the body of a transaction", "a function", body);
    if (deadline === undefined) this.#cluster.options.check(given, RETRY_RULES);
    const limited = (): RetryOptions => deadline?.limit(given) ?? given;
    const { clock } = this.#cluster.ports;
    let contention: Contention | undefined;
    let lastRun: FailedRun | undefined;
    let attempts = given.attempts ?? ATTEMPTS;
    try {
      for (let attempt = 1; ; attempt++) {
        const locks = contention && (await this.#lock(contention, limited));
        const transaction = locks ? this.#beginAt(locks, given) : await this.#begin(limited());
        const begunMs = clock.nowMs();
        let bodyMs: number | undefined;
        try {
          const result = await body(transaction);
          bodyMs = clock.nowMs() - begunMs;
          const byBody = Transaction.commitOf(transaction);
          if (byBody !== undefined) this.#cluster.options.warnOnce(COMMITTED_BY_BODY);
          const options = limited();
          const commit = byBody ?? transaction.commit(options);
          if (given.awaitOutcome !== true) return finish(result, await commit);
          const outcome = await outcomeOf(commit, given);
          if (outcome.committed) return finish(result, outcome.commitTs);
          const failure = new ClientError("timeout", ROLLED_BACK);
          if (attempt >= attempts) throw failure;
          if (deadline !== undefined) deadline.lastFailure = failure;
        } catch (error) {
          bodyMs ??= clock.nowMs() - begunMs;
          await this.#rollBack(transaction, given, deadline?.leftMs() ?? rollbackMs);
          if (!mayPass(error) || (await mayHaveCommitted(transaction))) throw error;
          const run = error.key && {
            ...Transaction.footprintOf(transaction),
            key: keyOf(error.key),
          };
          const isNew = run && error.reason === "conflict" && !contention?.conflicted.has(run.key);
          // A pessimistic transaction keeps no lock from one run to the next.
          const lockable = given.pessimistic === true ? 0 : MAX_LOCKED_KEYS;
          // No lock could have prevented that conflict, and it shows that others make progress.
          if (isNew && lastRun && hasMovedOn(lastRun, run, lockable) && isAbsent(given.attempts))
            attempts = Math.min(attempts + 1, MAX_ATTEMPTS);
          if (attempt >= attempts) throw exhausted(error, attempt);
          if (deadline !== undefined) deadline.lastFailure = error;
          await this.#pause(attempt, given, deadline?.leftMs());
          if (contention !== undefined && locks?.hasExpired === true) contention.lockFailures += 1;
          if (run === undefined) continue;
          lastRun = run;
          const key = contendedKey(run);
          const waitMs = deadline?.leftMs() ?? given.timeoutMs ?? undefined;
          contention ??= await this.#enterQueue(key, bodyMs, given, waitMs);
          contention.conflicted.add(run.key);
          contention.keys = [...new Set([...contention.keys, key])].slice(-MAX_LOCKED_KEYS);
        }
      }
    } finally {
      contention?.leaveQueue();
    }
  }

  /** After `waitMs`, the removal of the locks goes on in the background. */
  #rollBack(transaction: Transaction, options: RetryOptions, waitMs = Infinity): Promise<void> {
    const rollback = transaction.rollback(options);
    if (waitMs >= MAX_TIMER_MS || Transaction.commitOf(transaction) !== undefined) return rollback;
    const done = new Ending();
    void rollback.then(() => done.abort());
    return this.#cluster.ports.clock.sleep(Math.max(0, waitMs), done);
  }

  /** A call stays in the queue of its first conflict. */
  async #enterQueue(
    key: Key,
    bodyMs: number,
    { signal }: RetryOptions,
    waitMs: number | undefined,
  ): Promise<Contention> {
    const holdMs = Math.min(MAX_HOLD_MS, HOLD_MS + 2 * bodyMs);
    const leaveQueue = await this.#queues.enter(
      key,
      holdMs,
      waitMs && Math.max(0, waitMs),
      relayOf(this.#cluster.ports, signal ?? undefined),
    );
    return { keys: [], conflicted: new Set(), holdMs, leaveQueue, lockFailures: 0 };
  }

  /** Undefined if the attempt runs without locks, such as on a key that the user may only read. */
  async #lock(
    contention: Contention,
    limited: () => RetryOptions,
  ): Promise<RetryLocks | undefined> {
    const options = limited();
    // A pessimistic transaction takes its own locks.
    if (options.pessimistic === true || contention.lockFailures >= MAX_LOCK_FAILURES)
      return undefined;
    const { ports, placement } = this.#cluster;
    const backoff = new Backoff(ports, options.timeoutMs ?? TIMEOUT_MS, options.signal);
    const startTs = await placement.timestamp(backoff);
    const locks = new RetryLocks(
      this.#cluster,
      this.#resolver,
      startTs,
      contention.keys,
      limited(),
    );
    try {
      await locks.acquire(contention.holdMs);
      return locks;
    } catch (error) {
      void locks.release();
      if (!(error instanceof ClientError)) throw error;
      contention.lockFailures += error.reason === "refused" ? MAX_LOCK_FAILURES : 1;
      return undefined;
    }
  }

  #beginAt(locks: RetryLocks, options: RetryOptions): Transaction {
    const reading = { ...options, isolation: "snapshot" } as const;
    const snapshot = new Snapshot(this.#cluster, this.#resolver, locks.readTs, reading);
    return new Transaction(this.#cluster, this.#resolver, snapshot, options, options.signal, locks);
  }

  async #pause(attempt: number, { signal }: RetryOptions, leftMs = Infinity): Promise<void> {
    const { clock, random } = this.#cluster.ports;
    const ms = Math.min(MAX_PAUSE_MS, PAUSE_MS * 2 ** attempt);
    await clock.sleep(
      Math.max(0, Math.min(leftMs, ms * random.next())),
      relayOf(this.#cluster.ports, signal),
    );
  }
}

/** What another attempt may not meet again, as it begins later. */
const PASSING: ReadonlySet<FailureReason> = new Set(["conflict", "deadlock", "expired"]);

export const mayPass = (error: unknown): error is ClientError =>
  error instanceof ClientError && PASSING.has(error.reason);

/** Rejects with the commit's own error, which is `undetermined` if the outcome stays unknown. */
async function outcomeOf(
  commit: Promise<Timestamp | undefined>,
  { signal }: RetryOptions,
): Promise<{ readonly committed: boolean; readonly commitTs?: Timestamp | undefined }> {
  try {
    return { committed: true, commitTs: await commit };
  } catch (error) {
    if (!(error instanceof UndeterminedCommit)) throw error;
    return await error.outcome({ timeoutMs: Infinity, signal }).catch((failure: unknown) => {
      throw failure instanceof ClientError ? error : failure;
    });
  }
}

/** A body that has committed by itself and fails afterwards must not run again. */
async function mayHaveCommitted(transaction: Transaction): Promise<boolean> {
  try {
    const commit = Transaction.commitOf(transaction);
    await commit;
    return commit !== undefined;
  } catch (error) {
    return !mayPass(error);
  }
}

function exhausted(error: ClientError, attempts: number): ClientError {
  if (attempts === 1) return error;
  const hint = `gave up after ${attempts} attempts: raise the option attempts, or lock contended keys with getForUpdate in a pessimistic transaction`;
  return new ClientError(error.reason, `${error.message} (${hint})`, error.key);
}
