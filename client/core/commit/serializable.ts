/**
 * Serializable isolation. When its writes are prewritten, a transaction checks that nothing that it
 * read has a version between its start and commit timestamps. It has then read and written at the
 * commit timestamp, and commit timestamps give the serial order. An expiry counts as a delete.
 *
 * The check is a read at the commit timestamp. It meets the lock of any transaction that may still
 * commit at or below it, and raises the stores' `max_ts`, so later prewrites commit above it.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { type KeyRange, within } from "../../../engine/base/range.ts";
import { composeTimestamp, MAX_TIMESTAMP, Timestamp } from "../../../engine/base/timestamp.ts";
import {
  BatchGetRequest,
  type Context,
  type LockInfo,
  ScanRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { CommitCondition } from "../calls/schema-leases.ts";
import { forEachBatch, itself, mapConcurrently, sizeOfKey } from "../routing/batches.ts";
import { type Cluster, type Located, REPEATABLE } from "../routing/cluster.ts";
import { ClientError, type FailureReason } from "../errors.ts";
import {
  changedError,
  describeLock,
  expiredReadError,
  keyFailure,
  lockConflict,
} from "../locks/key-errors.ts";
import type { ClientReads } from "./client-reads.ts";
import { ReadSet } from "./read-set.ts";
import { readInPages } from "../routing/reply-size.ts";
import type { LockResolver } from "../locks/resolver.ts";

/** Runs when all keys are prewritten. Throws if the transaction must not commit at `commitTs`. */
export type Validate = (backoff: Backoff, commitTs: Timestamp) => Promise<void>;

/** From this many single keys on, a batch get checks those that exist before any is scanned. */
const BATCH_KEYS = 4;
/** Changes and locks in one reply. One change is enough to fail. */
const SCAN_LIMIT = 256;
/** Pauses for the locks in one range, about a second in all. */
const MAX_WAITS = 7;

/** What a serializable transaction has read from its snapshot. */
export class SerializableReads {
  /** Set at the first read on the client inside the transaction's function. */
  onClient: ClientReads | undefined;
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #startTs: Timestamp;
  readonly #read: ReadSet;
  /** For an error, how a program avoids the check. */
  readonly #choice: string;
  /** Whether the prewrite fails if the key has changed. Once true, it stays so. */
  readonly #isGuarded: (key: Key) => boolean;
  /** Ranges of one key. A scan reports no expiry, so these are checked even if they are locked. */
  readonly #scanned = new Set<Key>();
  /** The earliest expiry among the values read by key. No lock keeps a value from expiring. */
  #firstExpiry: { readonly key: Key; readonly expiresAtMs: number } | undefined;

  constructor(
    cluster: Cluster,
    resolver: LockResolver,
    startTs: Timestamp,
    isGuarded: (key: Key) => boolean,
    choice: string = CHOICE,
  ) {
    this.#choice = choice;
    this.#isGuarded = isGuarded;
    this.#read = new ReadSet(undefined, isGuarded);
    this.#cluster = cluster;
    this.#resolver = resolver;
    this.#startTs = startTs;
  }

  /** An empty set for the reads that the same transaction makes at `readTs` or later. */
  since(readTs: Timestamp, choice: string): SerializableReads {
    return new SerializableReads(this.#cluster, this.#resolver, readTs, this.#isGuarded, choice);
  }

  addKey(key: Key): void {
    this.#read.addKey(key);
  }

  readonly addRange = (range: KeyRange): void => {
    this.#read.add(range);
    if (isOneKey(range)) this.#scanned.add(range.start);
  };

  readonly addExpiry = (key: Key, expiresAtMs: number): void => {
    if (expiresAtMs !== 0 && expiresAtMs < (this.#firstExpiry?.expiresAtMs ?? Infinity))
      this.#firstExpiry = { key, expiresAtMs };
  };

  /** The first key of the read range that holds `key`, or else `key`. */
  startOfRange(key: Key): Key {
    const start = this.#read.rangeOf(key)?.start ?? key;
    return start === EMPTY_KEY ? keyAfter(start) : start;
  }

  has(key: Key): boolean {
    return this.#read.has(key);
  }

  /**
   * Undefined if nothing but guarded keys was read. `lockTs` is the start ts in the transaction's
   * own locks.
   */
  validation(lockTs: Timestamp): Validate | undefined {
    const needsCheck = (key: Key): boolean => this.#scanned.has(key) || !this.#isGuarded(key);
    if (this.#read.hasOnlyKeys((key) => !needsCheck(key))) return undefined;
    const all = this.#read.ranges();
    const keys = all
      .filter(isOneKey)
      .map(({ start }) => start)
      .filter(needsCheck);
    const ranges = all.filter((range) => !isOneKey(range));
    if (keys.length + ranges.length === 0) return undefined;
    return (backoff, commitTs) =>
      this.#validator(lockTs, commitTs, [lockTs])
        .check(backoff, keys, ranges)
        .catch((error: unknown) => {
          throw withChoice(error, this.#choice);
        });
  }

  /**
   * The commit must precede the first expiry among the values that were read by key. As a condition
   * that needs no second phase: the stores refuse to calculate a later commit timestamp.
   */
  expiryCondition(): CommitCondition | undefined {
    const first = this.#firstExpiry;
    if (first === undefined) return undefined;
    const until = Timestamp(composeTimestamp(first.expiresAtMs, 0) - 1n);
    // No change of a schema revokes this lease.
    const lease = { readTs: MAX_TIMESTAMP, until };
    const validate = () => Promise.reject(withChoice(expiredReadError(first.key), this.#choice));
    return { lease, validate };
  }

  /** Throws `conflict` if `key`, which the transaction has locked, has changed up to `lockedTs`. */
  checkLocked(backoff: Backoff, key: Key, lockedTs: Timestamp): Promise<void> {
    // Nothing is prewritten yet, and a pessimistic lock is in no reader's way.
    return this.#validator(this.#startTs, lockedTs, []).check(backoff, [key], []);
  }

  #validator(lockTs: Timestamp, commitTs: Timestamp, own: readonly bigint[]): Validator {
    return new Validator(this.#cluster, this.#resolver, this.#startTs, lockTs, commitTs, own);
  }
}

const CHOICE =
  'a serializable transaction checks its reads when it commits: read fewer keys, or pass isolation: "snapshot" if its writes do not depend on them';

/** The errors that a weaker isolation level would have avoided. */
const AVOIDABLE: ReadonlySet<FailureReason> = new Set(["conflict", "timeout", "refused"]);

const withChoice = (error: unknown, choice: string): unknown =>
  error instanceof ClientError && AVOIDABLE.has(error.reason)
    ? new ClientError(error.reason, `${error.message} (${choice})`, error.key)
    : error;

export const isOneKey = ({ start, end }: KeyRange): boolean =>
  end.length === start.length + 1 && end === keyAfter(start);

/** Looks for versions above `startTs` and at or below `commitTs`, on the regions' leaders. */
class Validator {
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #startTs: Timestamp;
  readonly #lockTs: Timestamp;
  readonly #commitTs: Timestamp;
  /** The transaction itself, and those that were pushed above its commit timestamp. */
  readonly #ignored: Set<bigint>;

  constructor(
    cluster: Cluster,
    resolver: LockResolver,
    startTs: Timestamp,
    lockTs: Timestamp,
    commitTs: Timestamp,
    own: readonly bigint[],
  ) {
    this.#cluster = cluster;
    this.#resolver = resolver;
    this.#startTs = startTs;
    this.#commitTs = commitTs;
    this.#lockTs = lockTs;
    this.#ignored = new Set(own);
  }

  /** Throws `conflict` if there is such a version, or a lock that may become one. */
  async check(backoff: Backoff, keys: readonly Key[], ranges: readonly KeyRange[]): Promise<void> {
    const left = keys.length < BATCH_KEYS ? keys : await this.#checkExisting(backoff, keys);
    const all = [...left.map((key) => ({ start: key, end: keyAfter(key) })), ...ranges];
    await mapConcurrently(backoff, all, (own, range) => this.#checkRange(own, range));
  }

  /** Returns the keys that are absent or locked: a get has no commit timestamp for them. */
  async #checkExisting(backoff: Backoff, keys: readonly Key[]): Promise<readonly Key[]> {
    const left = new Set(keys);
    const fields = { version: this.#commitTs, needCommitTs: true };
    await forEachBatch(this.#cluster, backoff, keys, itself, sizeOfKey, (own, { located, items }) =>
      readInPages(items, async (page) => {
        const sent = await this.#cluster.sendTo(own, located, REPEATABLE, (context) => ({
          method: "KvBatchGet",
          request: BatchGetRequest.make({ context: this.#context(context), keys: page, ...fields }),
        }));
        if (sent.type === "moved") return undefined;
        for (const { key, commitTs } of sent.response.pairs) {
          if (commitTs > this.#startTs) throw changedError("read", key, this.#startTs);
          if (commitTs > 0n) left.delete(key);
        }
        return sent.response.pairs;
      }),
    );
    return [...left];
  }

  async #checkRange(backoff: Backoff, { start, end }: KeyRange): Promise<void> {
    for (let from = start, waits = 0; ;) {
      const located = await this.#cluster.locate(backoff, from);
      const subrange = within({ start: from, end }, located);
      const locks = await this.#scan(backoff, located, subrange);
      if (locks === undefined) continue;
      if (locks.length === 0) {
        if (subrange.end === end) return;
        from = subrange.end;
        continue;
      }
      const blocking = await this.#blocking(backoff, locks);
      if (blocking === undefined) continue;
      // Wait-die: only the older of two waits. The wait is bounded all the same, because a holder
      // that does not validate may be waiting for this transaction in its prewrite.
      if (blocking.lockVersion < this.#lockTs || waits === MAX_WAITS) throw lockConflict(blocking);
      waits += 1;
      await backoff.wait("lock_fast", describeLock(blocking));
    }
  }

  /** Throws for a change in `subrange`, and returns its locks. Undefined: ask again. */
  async #scan(
    backoff: Backoff,
    located: Located,
    subrange: KeyRange,
  ): Promise<readonly LockInfo[] | undefined> {
    const versions = { withTimestamps: true, changedAfter: this.#startTs, version: this.#commitTs };
    const fields = {
      startKey: subrange.start,
      endKey: subrange.end,
      limit: SCAN_LIMIT,
      keyOnly: true,
    };
    let storeId = 0;
    const sent = await this.#cluster.sendTo(backoff, located, REPEATABLE, (context) => {
      storeId = context.peer?.storeId ?? 0;
      const request = ScanRequest.make({ context: this.#context(context), ...fields, ...versions });
      return { method: "KvScan", request };
    });
    if (sent.type === "moved" || !(await this.#hasUnderstood(backoff, storeId))) return undefined;
    const { pairs, error } = sent.response;
    const changed = pairs.find((pair) => pair.error === undefined);
    if (changed !== undefined) throw changedError("read", changed.key, this.#startTs);
    const errors = error === undefined ? pairs.flatMap((pair) => pair.error ?? []) : [error];
    return errors.map((one) => {
      if (one.locked === undefined) throw keyFailure(one);
      return one.locked;
    });
  }

  /**
   * An older store ignores `changed_after`, and its reply would hide deletes. False if the store
   * was upgraded since the client last looked it up.
   */
  async #hasUnderstood(backoff: Backoff, storeId: number): Promise<boolean> {
    const { stores } = this.#cluster;
    if (stores.supports(storeId, "change_scans")) return true;
    stores.forgetAddress(storeId);
    await stores.addressOf(backoff, storeId);
    if (stores.supports(storeId, "change_scans")) return false;
    const text = `serializable isolation needs stores of feature level 3: upgrade store ${storeId}`;
    throw new ClientError("refused", text);
  }

  /** Resolves or pushes `locks`, and returns the oldest that is still in the way. */
  async #blocking(backoff: Backoff, locks: readonly LockInfo[]): Promise<LockInfo | undefined> {
    let oldest: LockInfo | undefined;
    for (const { lock, pushed } of await this.#resolver.liveLocks(backoff, locks, this.#commitTs)) {
      if (pushed) this.#ignored.add(lock.lockVersion);
      else if (oldest === undefined || lock.lockVersion < oldest.lockVersion) oldest = lock;
    }
    return oldest;
  }

  #context(context: Context): Context {
    return { ...context, resolvedLocks: [...this.#ignored] };
  }
}
