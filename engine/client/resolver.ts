/**
 * Locks of others that are in the way: what has become of their transactions, and clearing away
 * those that are over. A transaction's status is that of its primary key; one that commits
 * asynchronously is committed as soon as all its keys are locked, so those are asked too.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import {
  MAX_TIMESTAMP,
  type Timestamp,
  maxTimestamp,
  physicalOf,
  ZERO_TIMESTAMP,
} from "../base/timestamp.ts";
import {
  Action,
  CheckSecondaryLocksRequest,
  CheckTxnStatusRequest,
  type LockInfo,
  Op,
  PessimisticRollbackRequest,
  ResolveLockRequest,
} from "../protocol/gen/kvrpcpb.ts";
import { Backoff } from "./backoff.ts";
import { type Cluster, REPEATABLE } from "./cluster.ts";
import { keyFailure } from "./key-errors.ts";
import { sendAll } from "./batches.ts";

/** Size of the status cache: a transaction with many locks is asked about once. */
const REMEMBERED = 2048;
/** A transaction of at least so many keys has its whole region cleared at once. */
const LARGE = 16n;

/** What has become of a transaction. */
type TxnStatus =
  | { readonly type: "committed"; readonly commitTs: Timestamp }
  | { readonly type: "rolled_back" }
  /** A pessimistic lock may go. Its transaction may still commit: it wrote nothing there yet. */
  | { readonly type: "unwritten" }
  /** It may still commit; `pushed`: not at or below the timestamp of whoever asked. */
  | { readonly type: "alive"; readonly ttlMs: number; readonly pushed: boolean };

type Over = Exclude<TxnStatus, { readonly type: "alive" }>;
/** What no later answer contradicts. */
type Ended = Exclude<Over, { readonly type: "unwritten" }>;

/** Locks of one transaction that are in the way together. */
interface Met {
  /** The first of them, which speaks for all. */
  readonly lock: LockInfo;
  readonly keys: Key[];
  readonly status: TxnStatus;
}

/** What a read may make of the locks in its way. */
export interface Passage {
  /** One of those that it has to wait for. */
  readonly blocker: LiveLock | undefined;
  /** Transactions whose locks say nothing of what it sees. */
  readonly resolved: readonly bigint[];
  /** Transactions whose locks hold what it sees. */
  readonly committed: readonly bigint[];
}

/** A lock of a transaction that may still commit. */
export interface LiveLock {
  readonly lock: LockInfo;
  /** How long it lives without a heartbeat. */
  readonly ttlMs: number;
  /** It will not commit at or below the timestamp of the caller. */
  readonly pushed: boolean;
}

/** Nobody waits for this. */
const BEHIND_MS = 20_000;

export class LockResolver {
  readonly #cluster: Cluster;
  readonly #statuses = new Map<bigint, Ended>();
  /** When pessimistic transactions were found expired, by `nameOf` their locks. */
  readonly #expired = new Map<string, Timestamp>();
  /** Transactions whose locks are being cleared away behind a reader. */
  readonly #behind = new Set<bigint>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /**
   * Clears away those of `locks` whose transactions are over. Gives how long the youngest of the
   * others may live; 0 where none is left. `callerTs` is the asker's own.
   */
  async resolve(
    backoff: Backoff,
    locks: readonly LockInfo[],
    callerTs: Timestamp,
  ): Promise<number> {
    let waitMs = 0;
    for (const met of await this.#judge(backoff, locks, callerTs)) {
      const { status } = met;
      if (status.type === "alive") waitMs = Math.max(waitMs, status.ttlMs, 1);
      else await this.#clear(backoff, met, status);
    }
    return waitMs;
  }

  /**
   * How long a pessimistic lock may live whose holder nothing shows to be dead; 0 for any other.
   * Its waiters need not ask the primary first, which would slow down the holder's commit.
   */
  presumedLifeMs(lock: LockInfo, now: Timestamp): number {
    if (lock.lockType !== Op.PessimisticLock || this.#known(lock) !== undefined) return 0;
    return this.#isOrphan(lock) || isExpired(lock, now) ? 0 : leftOf(lock, lock.lockTtl, now);
  }

  /** Like `resolve`, but returns the locks that are left. */
  async liveLocks(
    backoff: Backoff,
    locks: readonly LockInfo[],
    callerTs: Timestamp,
  ): Promise<readonly LiveLock[]> {
    const live: LiveLock[] = [];
    for (const met of await this.#judge(backoff, locks, callerTs)) {
      const { status, lock } = met;
      if (status.type === "alive") live.push({ lock, ttlMs: status.ttlMs, pushed: status.pushed });
      else await this.#clear(backoff, met, status);
    }
    return live;
  }

  /**
   * Finds out how a read at `readTs` gets past `locks`. Those whose transactions are over are
   * cleared away behind it: it needs to know only what has become of them.
   */
  async pass(backoff: Backoff, locks: readonly LockInfo[], readTs: Timestamp): Promise<Passage> {
    let blocker: LiveLock | undefined;
    const resolved: bigint[] = [];
    const committed: bigint[] = [];
    for (const met of await this.#judge(backoff, locks, readTs)) {
      const { status, lock } = met;
      if (status.type === "alive" && !status.pushed) {
        blocker ??= { lock, ttlMs: status.ttlMs, pushed: false };
        continue;
      }
      const isSeen = status.type === "committed" && status.commitTs <= readTs;
      (isSeen ? committed : resolved).push(lock.lockVersion);
      if (status.type !== "alive") void this.#clearBehind(met, status);
    }
    return { blocker, resolved, committed };
  }

  /** `locks` by transaction, and what has become of each. */
  async #judge(
    backoff: Backoff,
    locks: readonly LockInfo[],
    callerTs: Timestamp,
  ): Promise<Iterable<Met>> {
    const found = new Map<string, Met>();
    const holders = locks.flatMap((lock) =>
      lock.lockType === Op.SharedLock ? lock.sharedLockInfos : [lock],
    );
    for (const lock of holders) {
      const { lockVersion, primaryLock, lockType, lockForUpdateTs } = lock;
      // A pessimistic lock is given up only as it was met.
      const isWritten = lockType !== Op.PessimisticLock;
      const name = `${lockVersion} ${isWritten ? "" : lockForUpdateTs} ${primaryLock}`;
      const known = found.get(name);
      if (known !== undefined) known.keys.push(lock.key);
      else {
        const status = this.#known(lock) ?? (await this.#statusOf(backoff, lock, callerTs));
        found.set(name, { lock, keys: [lock.key], status });
      }
    }
    return found.values();
  }

  #known(lock: LockInfo): Over | undefined {
    const known = this.#statuses.get(lock.lockVersion);
    if (known !== undefined || lock.lockType !== Op.PessimisticLock) return known;
    // A lock that was taken later shows that its transaction has come back.
    const foundAt = this.#expired.get(nameOf(lock)) ?? ZERO_TIMESTAMP;
    return lock.lockForUpdateTs < foundAt ? { type: "unwritten" } : undefined;
  }

  /** Whether the lock is from an earlier process, in a database that has one client at a time. */
  #isOrphan({ lockVersion }: LockInfo): boolean {
    const { ports, placement } = this.#cluster;
    return ports.isOnlyClient === true && lockVersion < (placement.earliest ?? ZERO_TIMESTAMP);
  }

  async #statusOf(backoff: Backoff, lock: LockInfo, callerTs: Timestamp): Promise<TxnStatus> {
    const status = await this.#askPrimary(backoff, lock, callerTs);
    if (status.type === "committed" || status.type === "rolled_back")
      remember(this.#statuses, lock.lockVersion, status);
    return status;
  }

  async #askPrimary(backoff: Backoff, lock: LockInfo, callerTs: Timestamp): Promise<TxnStatus> {
    const isPessimistic = lock.lockType === Op.PessimisticLock;
    let rollbackIfNotExist = false;
    let forceSyncCommit = false;
    for (;;) {
      const now = await this.#cluster.placement.timestamp(backoff);
      // At the greatest timestamp every lock has expired.
      const currentTs = this.#isOrphan(lock) ? MAX_TIMESTAMP : now;
      const response = await this.#cluster.send(
        backoff,
        lock.primaryLock,
        REPEATABLE,
        (context) => ({
          method: "KvCheckTxnStatus",
          request: CheckTxnStatusRequest.make({
            context,
            primaryKey: lock.primaryLock,
            lockTs: lock.lockVersion,
            callerStartTs: callerTs,
            currentTs,
            rollbackIfNotExist,
            forceSyncCommit,
            resolvingPessimisticLock: isPessimistic,
            verifyIsPrimary: true,
          }),
        }),
      );
      if (response.error?.txnNotFound !== undefined) {
        rollbackIfNotExist = isExpired(lock, currentTs);
        if (rollbackIfNotExist) continue;
        // The primary's lock may be on its way. Or all locks have been released since this one was
        // met, and left no record: only the caller's next attempt can tell.
        return { type: "alive", ttlMs: leftOf(lock, lock.lockTtl, currentTs), pushed: false };
      }
      if (response.error?.primaryMismatch !== undefined && isPessimistic) {
        // Its transaction has chosen another primary since and has forgotten this lock.
        return { type: "unwritten" };
      }
      if (response.error !== undefined) throw keyFailure(response.error);
      const { lockTtl, commitVersion, lockInfo, action } = response;
      if (commitVersion > 0n) return { type: "committed", commitTs: commitVersion as Timestamp };
      if (lockTtl === 0 && !isFinal(action)) remember(this.#expired, nameOf(lock), now);
      if (lockTtl === 0) return { type: isFinal(action) ? "rolled_back" : "unwritten" };
      if (lockInfo?.useAsyncCommit === true && isExpired(lockInfo, currentTs)) {
        const status = await this.#askSecondaries(backoff, lockInfo);
        if (status !== undefined) return status;
        forceSyncCommit = true;
        continue;
      }
      return { type: "alive", ttlMs: leftOf(lock, lockTtl, currentTs), pushed: action === PUSHED };
    }
  }

  /**
   * The status of a transaction that commits asynchronously, by its other keys; undefined where it
   * has fallen back to two phases.
   */
  async #askSecondaries(backoff: Backoff, primary: LockInfo): Promise<Ended | undefined> {
    const { secondaries, lockVersion: startVersion } = primary;
    const responses = await sendAll(this.#cluster, backoff, secondaries, (context, keys) => ({
      method: "KvCheckSecondaryLocks",
      request: CheckSecondaryLocksRequest.make({ context, keys, startVersion }),
    }));
    let commitTs = primary.minCommitTs as Timestamp;
    let found = 0;
    for (const { error, locks, commitTs: committed } of responses) {
      if (error !== undefined) throw keyFailure(error);
      if (committed > 0n) return { type: "committed", commitTs: committed as Timestamp };
      for (const lock of locks) {
        if (!lock.useAsyncCommit) return undefined;
        commitTs = maxTimestamp(commitTs, lock.minCommitTs as Timestamp);
      }
      found += locks.length;
    }
    const missing = found < secondaries.length;
    const status: Ended = missing ? { type: "rolled_back" } : { type: "committed", commitTs };
    // The primary last would leave others to ask again; first, it settles the matter for them.
    await this.#settle(backoff, primary, [primary.primaryLock], status);
    return status;
  }

  async #clearBehind(met: Met, status: Over): Promise<void> {
    const { ports } = this.#cluster;
    const { lockVersion: startTs } = met.lock;
    // What is left out now the next reader meets.
    if (this.#behind.has(startTs)) return;
    this.#behind.add(startTs);
    try {
      await this.#clear(new Backoff(ports, BEHIND_MS, undefined), met, status);
    } catch (error) {
      ports.log?.({ message: "clean-up failed", because: String(error) });
    } finally {
      this.#behind.delete(startTs);
    }
  }

  async #clear(backoff: Backoff, { lock, keys }: Met, status: Over): Promise<void> {
    if (lock.lockType === Op.PessimisticLock) await this.#release(backoff, lock, keys);
    else {
      assert(status.type !== "unwritten", "a prewrite lock's transaction has a final status");
      await this.#settle(backoff, lock, keys, status);
    }
    const told = status.type === "committed" ? "committed" : "rolled_back";
    const { log } = this.#cluster.ports;
    const { lockVersion: startTs } = lock;
    for (const key of keys) log?.({ message: "lock cleared", key, startTs, fate: told });
  }

  /**
   * Commits or rolls back the transaction's `keys`, or all that a large one has in their regions.
   */
  async #settle(
    backoff: Backoff,
    { lockVersion: startVersion, txnSize }: LockInfo,
    keys: readonly Key[],
    status: Ended,
  ): Promise<void> {
    const commitVersion = status.type === "committed" ? status.commitTs : ZERO_TIMESTAMP;
    const responses = await sendAll(this.#cluster, backoff, keys, (context, some) => ({
      method: "KvResolveLock",
      request: ResolveLockRequest.make({
        context,
        startVersion,
        commitVersion,
        keys: txnSize >= LARGE ? [] : some,
      }),
    }));
    for (const { error } of responses) if (error !== undefined) throw keyFailure(error);
  }

  async #release(
    backoff: Backoff,
    { lockVersion: startVersion, lockForUpdateTs: forUpdateTs }: LockInfo,
    keys: readonly Key[],
  ): Promise<void> {
    const responses = await sendAll(this.#cluster, backoff, keys, (context, some) => ({
      method: "KVPessimisticRollback",
      request: PessimisticRollbackRequest.make({ context, startVersion, forUpdateTs, keys: some }),
    }));
    for (const { errors } of responses) if (errors[0] !== undefined) throw keyFailure(errors[0]);
  }
}

function remember<Name, Value>(cache: Map<Name, Value>, name: Name, value: Value): void {
  cache.set(name, value);
  if (cache.size <= REMEMBERED) return;
  const [oldest] = cache.keys();
  if (oldest !== undefined) cache.delete(oldest);
}

/** A transaction may give up a primary, and go on with another one. */
const nameOf = ({ lockVersion, primaryLock }: LockInfo): string => `${lockVersion} ${primaryLock}`;

const PUSHED: Action = Action.MinCommitTSPushed;

/**
 * Whether `action` rolled the transaction back. The others were told to whoever asked about a
 * pessimistic lock: it has run out or the primary's is not there, but the transaction may come back
 * to its keys and commit.
 */
const isFinal = (action: Action): boolean =>
  action !== Action.TTLExpirePessimisticRollback && action !== Action.LockNotExistDoNothing;

/** Milliseconds until the lock may be cleared away. */
const leftOf = (lock: LockInfo, ttlMs: number, now: Timestamp): number =>
  Math.max(1, physicalOf(lock.lockVersion as Timestamp) + ttlMs - physicalOf(now));

const isExpired = (lock: LockInfo, now: Timestamp): boolean =>
  physicalOf(lock.lockVersion as Timestamp) + lock.lockTtl <= physicalOf(now);
