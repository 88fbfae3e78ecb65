/**
 * Resolves other transactions' locks: checks their status, and removes the locks of those that have
 * ended. A transaction's status is that of its primary key. An async commit is committed as soon as
 * all its keys are locked, so its secondary keys are checked too.
 */
import { assert } from "../../../engine/base/assert.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import {
  MAX_TIMESTAMP,
  type Timestamp,
  maxTimestamp,
  physicalOf,
  ZERO_TIMESTAMP,
} from "../../../engine/base/timestamp.ts";
import {
  Action,
  CheckSecondaryLocksRequest,
  CheckTxnStatusRequest,
  type LockInfo,
  Op,
  PessimisticRollbackRequest,
  ResolveLockRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Backoff } from "../calls/backoff.ts";
import { withSource } from "../routing/call-context.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import { keyFailure } from "./key-errors.ts";
import { sendAll } from "../routing/batches.ts";

/** Size of the status cache: a transaction with many locks is asked about once. */
const REMEMBERED = 2048;
/** From this many keys on, all of a transaction's locks in a region are resolved at once. */
const LARGE = 16n;

/** The status of a transaction. */
type TxnStatus =
  | { readonly type: "committed"; readonly commitTs: Timestamp }
  | { readonly type: "rolled_back" }
  /**
   * The pessimistic lock may be removed. Its transaction has not prewritten the key, and may still
   * commit.
   */
  | { readonly type: "unwritten" }
  /** The transaction may still commit; if `pushed`, only above the caller's timestamp. */
  | { readonly type: "alive"; readonly ttlMs: number; readonly pushed: boolean };

type Over = Exclude<TxnStatus, { readonly type: "alive" }>;
/** A final status. */
type Ended = Exclude<Over, { readonly type: "unwritten" }>;

/** The blocking locks of one transaction. */
interface Met {
  /** The first of them, by which the status is checked. */
  readonly lock: LockInfo;
  readonly keys: Key[];
  readonly status: TxnStatus;
}

/** How a read treats the locks that block it. */
export interface Passage {
  /** One of the locks that it must wait for. */
  readonly blocker: LiveLock | undefined;
  /** Transactions whose locks the read ignores. */
  readonly resolved: readonly bigint[];
  /** Committed transactions, whose locks hold the values that the read must see. */
  readonly committed: readonly bigint[];
}

/** A lock of a transaction that may still commit. */
export interface LiveLock {
  readonly lock: LockInfo;
  /** How long the lock lives without a heartbeat. */
  readonly ttlMs: number;
  /** True if the transaction will not commit at or below the caller's timestamp. */
  readonly pushed: boolean;
}

/** The timeout for resolving locks in the background. */
const BEHIND_MS = 20_000;

export class LockResolver {
  readonly #cluster: Cluster;
  readonly #checkSource: string | undefined;
  readonly #statuses = new Map<bigint, Ended>();
  /** When pessimistic transactions were found expired, by `nameOf` their locks. */
  readonly #expired = new Map<string, Timestamp>();
  /** Transactions whose locks are being resolved in the background. */
  readonly #behind = new Set<bigint>();

  /** `checkSource` replaces the `request_source` of its checks of secondary keys. */
  constructor(cluster: Cluster, checkSource?: string) {
    this.#cluster = cluster;
    this.#checkSource = checkSource;
  }

  /**
   * Resolves those of `locks` whose transactions have ended. Returns how long the others may still
   * live, or 0 if none is left. `callerTs` is the caller's timestamp.
   */
  async resolve(
    backoff: Backoff,
    locks: readonly LockInfo[],
    callerTs: Timestamp,
  ): Promise<number> {
    let waitMs = 0;
    for (const met of joinReleases(await this.#judge(backoff, locks, callerTs))) {
      const { status } = met;
      if (status.type === "alive") waitMs = Math.max(waitMs, status.ttlMs, 1);
      else await this.#clear(backoff, met, status);
    }
    return waitMs;
  }

  /**
   * The remaining life of a pessimistic lock whose holder is presumed alive; 0 for any other lock.
   * Its waiters need not check the primary first, which would slow down the holder's commit.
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
   * Decides how a read at `readTs` treats `locks`. It needs only their status, so the locks of
   * ended transactions are resolved in the background.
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

  /** Groups `locks` by transaction, and checks the status of each. */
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
      // A pessimistic lock is rolled back only with the `for_update_ts` that the caller saw.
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
    // A lock that was taken later shows that its transaction is alive again.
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
        // The lock's transaction has since chosen another primary, and has forgotten this lock.
        return { type: "unwritten" };
      }
      if (response.error !== undefined) throw keyFailure(response.error);
      const { lockTtl, commitVersion, lockInfo, action } = response;
      if (commitVersion > 0n) return { type: "committed", commitTs: commitVersion as Timestamp };
      // A lock that is still there may have a TTL of 0.
      const isGone = lockTtl === 0 && lockInfo === undefined;
      if (isGone && !isFinal(action)) remember(this.#expired, nameOf(lock), now);
      if (isGone) return { type: isFinal(action) ? "rolled_back" : "unwritten" };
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
      request: CheckSecondaryLocksRequest.make({
        context: withSource(context, this.#checkSource),
        keys,
        startVersion,
      }),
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
    // The owner may roll back meanwhile, so the primary decides before any other key. Only a
    // request that names it fails if its lock is gone.
    await this.#settle(backoff, { ...primary, txnSize: 0n }, [primary.primaryLock], status);
    return status;
  }

  async #clearBehind(met: Met, status: Over): Promise<void> {
    const { ports } = this.#cluster;
    const { lockVersion: startTs } = met.lock;
    // The next reader resolves any locks that are skipped here.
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

/**
 * A transaction that locks its keys one by one gives each another for-update ts. One rollback at
 * the greatest of them removes all that were found to be over.
 */
function joinReleases(all: Iterable<Met>): Iterable<Met> {
  const joined = new Map<string | Met, Met>();
  for (const met of all) {
    const { lock, status } = met;
    const isRelease = lock.lockType === Op.PessimisticLock && status.type !== "alive";
    const name = isRelease ? nameOf(lock) : met;
    const known = joined.get(name);
    for (const key of met.keys) known?.keys.push(key);
    if (known === undefined || lock.lockForUpdateTs > known.lock.lockForUpdateTs)
      joined.set(name, { lock, status, keys: (known ?? met).keys });
  }
  return joined.values();
}

function remember<Name, Value>(cache: Map<Name, Value>, name: Name, value: Value): void {
  cache.set(name, value);
  if (cache.size <= REMEMBERED) return;
  const [oldest] = cache.keys();
  if (oldest !== undefined) cache.delete(oldest);
}

/** A transaction may change its primary key. */
const nameOf = ({ lockVersion, primaryLock }: LockInfo): string => `${lockVersion} ${primaryLock}`;

const PUSHED: Action = Action.MinCommitTSPushed;

/**
 * Whether `action` rolled the transaction back. The other actions answer a check for a pessimistic
 * lock: it has expired or the primary has no lock, but the transaction may lock its keys again and
 * commit.
 */
const isFinal = (action: Action): boolean =>
  action !== Action.TTLExpirePessimisticRollback && action !== Action.LockNotExistDoNothing;

/** Milliseconds until the lock expires. */
const leftOf = (lock: LockInfo, ttlMs: number, now: Timestamp): number =>
  Math.max(1, physicalOf(lock.lockVersion as Timestamp) + ttlMs - physicalOf(now));

const isExpired = (lock: LockInfo, now: Timestamp): boolean =>
  physicalOf(lock.lockVersion as Timestamp) + lock.lockTtl <= physicalOf(now);
