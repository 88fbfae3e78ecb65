/**
 * Reads of one instant: everything that was committed at or below its timestamp, wherever it lies.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { DirectRead } from "../../../engine/protocol/direct-reads.ts";
import {
  BatchGetRequest,
  type Context,
  GetRequest,
  type GetResponse,
  IsolationLevel,
  type KeyError,
  type KvPair,
  type LockInfo,
  ScanRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { misuse } from "../arguments.ts";
import { Backoff } from "../calls/backoff.ts";
import { type Bytes, type BytesLike, keyOf } from "../bytes.ts";
import { type KeyValue, type Pair, withExpiry } from "../bytes.ts";
import { withSource } from "../routing/call-context.ts";
import { type Cluster, type Located, type SendOptions, REPEATABLE } from "../routing/cluster.ts";
import { setConnection } from "../connection.ts";
import { requireKept } from "../pd/barriers.ts";
import { describeLock, keyFailure } from "../locks/key-errors.ts";
import { waitToRead } from "../locks/lock-waits.ts";
import { CALL_RULES, priorityOf, SCAN_RULES } from "../options.ts";
import { type Page, pageOf, type PageRequest, type RangeOptions, scan } from "../routing/paging.ts";
import type { ScanReply } from "../routing/paging.ts";
import type { Priority, Signal, TransactionNotes } from "../ports.ts";
import { splitBatches, mapBatches, itself, sizeOfKey } from "../routing/batches.ts";
import { readFromOf, type ReplicaOptions } from "../routing/reading.ts";
import { readInPages, TARGET_BYTES } from "../routing/reply-size.ts";
import { batchGetThrough, defineInternals, markAsIgnoringLocks, observerIn } from "./internals.ts";
import { checkedTimestamp, mayBeFuture } from "./timestamps.ts";
import type { LockResolver } from "../locks/resolver.ts";

/** The options of one operation. */
export interface ReadOptions {
  /** The time for all attempts together. Default: 20,000, and 40,000 for a commit. */
  readonly timeoutMs?: number | undefined;
  /** An `AbortSignal`: ends the operation as `cancelled`. */
  readonly signal?: Signal | undefined;
}

/** For a scan; each of its pages has `timeoutMs` of its own. */
export interface ScanOptions extends ReadOptions, RangeOptions {}

/** See `TransactionOptions.isolation`. */
export type Isolation = "snapshot" | "read_committed" | "serializable";

/** How a snapshot reads. */
export interface SnapshotOptions extends ReplicaOptions {
  /**
   * Default: `snapshot`. `read_committed` ignores locks: it never waits, may miss what was
   * committed a moment ago, and two reads may differ. `serializable` is the same as `snapshot`
   * here, because a snapshot writes nothing.
   */
  readonly isolation?: Isolation | undefined;
  /** Keeps a read on the client out of the transaction whose function makes it. */
  readonly separate?: boolean | undefined;
}

/** A value and its version. */
export interface Versioned<Value = Bytes> {
  /** The value, as `get` returns it. */
  readonly value: Value;
  /**
   * The commit timestamp of the value. It is 0 if the reading transaction wrote the value itself.
   */
  readonly commitTs: bigint;
  /** When the value expires, in Unix milliseconds, if it does. */
  readonly expiresAtMs?: number;
}

export const versionedOf = ({
  notFound,
  value,
  commitTs,
  expiresAtMs,
}: GetResponse): Versioned | undefined =>
  notFound ? undefined : withExpiry({ value: value as Bytes, commitTs }, expiresAtMs);

type PairsResponse = ScanReply & { readonly error?: KeyError | undefined };

/** The data as of one timestamp. Made by `TxnClient.snapshot`. */
export class Snapshot {
  /** Everything committed at or below it is seen, and nothing above. */
  readonly timestamp: Timestamp;
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #isolation: Isolation;
  readonly #priority: Priority | undefined;
  /** Replicas that are asked first. */
  readonly #first: SendOptions;
  /** Transactions met that can no longer commit at or below the timestamp, and those that have. */
  #resolved: Set<bigint> | undefined;
  #committed: Set<bigint> | undefined;
  #mayBeFuture: boolean;
  #onExpiry: ((key: Key, expiresAtMs: number) => void) | undefined;
  #lockHolder: (() => Timestamp | undefined) | undefined;

  static {
    defineInternals(this.prototype, (it) => ({
      cluster: it.#cluster,
      getPairs: (keys, options, needCommitTs) =>
        it.getKeys(it.backoff(options), keys, needCommitTs),
    }));
  }

  constructor(
    cluster: Cluster,
    resolver: LockResolver,
    timestamp: Timestamp,
    options: SnapshotOptions,
    isUnconfirmed: boolean = false,
  ) {
    this.#mayBeFuture = isUnconfirmed;
    this.timestamp = timestamp;
    this.#cluster = cluster;
    this.#resolver = resolver;
    this.#isolation = options.isolation ?? "snapshot";
    this.#priority = priorityOf(options);
    if (this.#isolation === "read_committed") markAsIgnoringLocks(this);
    const readFrom = readFromOf(options);
    this.#first = readFrom === undefined ? REPEATABLE : { ...REPEATABLE, readFrom };
  }

  /** Reports the expiry of each value that is read by key. For a serializable transaction. */
  static reportExpiries(snapshot: Snapshot, to: TransactionNotes | undefined): Snapshot {
    snapshot.#onExpiry = to?.addExpiry;
    return snapshot;
  }

  /** `holder` gives the start timestamp of the reader's own locks, while it has any. */
  static readAs(snapshot: Snapshot, holder: () => Timestamp | undefined): Snapshot {
    snapshot.#lockHolder = holder;
    return snapshot;
  }

  /** The value, or undefined if there is none. */
  get(key: BytesLike, options: ReadOptions = {}): Promise<Bytes | undefined> {
    return this.#cluster.trace(
      "get",
      key,
      async () => await this.getKey(this.backoff(options), keyOf(key)),
    ) as Promise<Bytes | undefined>;
  }

  /** As `get`, with the timestamp of the commit that wrote the value. */
  getWithCommitTs(key: BytesLike, options: ReadOptions = {}): Promise<Versioned | undefined> {
    return this.#cluster.trace("get", key, async () =>
      versionedOf(await this.getVersion(this.backoff(options), keyOf(key), true)),
    );
  }

  /** The pairs of those keys that exist, in no particular order. */
  batchGet(keys: readonly BytesLike[], options: ReadOptions = {}): Promise<readonly KeyValue[]> {
    return batchGetThrough(this.#cluster, keys, (all) => this.getKeys(this.backoff(options), all));
  }

  /** The pairs of a range: `for await (const { key, value } of snapshot.scan(…))`. */
  scan(options: ScanOptions = {}): AsyncGenerator<KeyValue, void, undefined> {
    const ask = (request: PageRequest): Promise<Page> => this.page(this.backoff(options), request);
    return scan(this.#cluster, SCAN_RULES, options, ask, observerIn(options));
  }

  /** The snapshot of another timestamp, read from the leaders. */
  at(timestamp: bigint): Snapshot {
    const at = checkedTimestamp(timestamp);
    const other = new Snapshot(
      this.#cluster,
      this.#resolver,
      at,
      {},
      mayBeFuture(this.#cluster, at),
    );
    setConnection(other, this.#cluster);
    return other;
  }

  /** The waits of one read: for those who put several calls together. */
  backoff(options: ReadOptions): Backoff {
    this.#cluster.options.check(options, CALL_RULES);
    const backoff = Backoff.ofCall(this.#cluster.ports, options);
    backoff.priority = this.#priority;
    return backoff;
  }

  /** As `get`, in the engine's keys. */
  async getKey(backoff: Backoff, key: Key): Promise<Uint8Array | undefined> {
    const { notFound, value } = await this.getVersion(backoff, key, false);
    return notFound ? undefined : value;
  }

  /** The store's response to a get, once no lock is in the way. */
  async getVersion(
    backoff: Backoff,
    key: Key,
    needCommitTs: boolean,
    source?: string,
  ): Promise<GetResponse> {
    const version = this.timestamp;
    if (this.#mayBeFuture) await this.#checkPast(backoff);
    const { direct } = this.#cluster.ports;
    const found = direct && (await direct.get(key, version));
    if (found !== undefined) backoff.check();
    for (let options = this.#first; ; options = REPEATABLE) {
      const response =
        found ??
        (await this.#cluster.send(backoff, key, options, (given) => {
          const context = this.#seen(withSource(given, source));
          const request = GetRequest.make({ context, key, version, needCommitTs });
          return { method: "KvGet" as const, request };
        }));
      if (response.error === undefined) {
        if (this.#mayBeCollected) await this.#checkKept(backoff);
        this.#onExpiry?.(key, response.expiresAtMs);
        return response;
      }
      await this.#clear(backoff, [response.error]);
    }
  }

  /** As `batchGet`, in the engine's keys. */
  async getKeys(
    backoff: Backoff,
    keys: readonly Key[],
    needCommitTs: boolean = false,
  ): Promise<Map<Key, Pair & { readonly commitTs?: bigint }>> {
    if (this.#mayBeFuture) await this.#checkPast(backoff);
    const found = new Map<Key, KvPair>();
    let options = this.#first;
    for (let rest = keys; rest.length > 0;) {
      const errors: KeyError[] = [];
      const batches = splitBatches(await this.#cluster.group(backoff, rest, itself), sizeOfKey);
      const left = await mapBatches(
        backoff,
        batches,
        sizeOfKey,
        async (own, { located, items }) => {
          const locked: Key[] = [];
          const unread = await readInPages(items, async (page) => {
            const response = await this.#readPairs(own, located, options, (context) => ({
              method: "KvBatchGet",
              request: BatchGetRequest.make({
                context,
                keys: page,
                needCommitTs,
                version: this.timestamp,
              }),
            }));
            if (response === undefined) return undefined;
            const { pairs, error } = response;
            if (error !== undefined) {
              errors.push(error);
              return undefined;
            }
            for (const pair of pairs) {
              if (pair.error === undefined) found.set(pair.key, pair);
              else errors.push(pair.error);
              // The store does not always name the key beside the error; the lock does.
              if (pair.error?.locked !== undefined) locked.push(pair.error.locked.key);
              this.#onExpiry?.(pair.key, pair.expiresAtMs);
            }
            return pairs;
          });
          return [...locked, ...unread];
        },
      );
      if (errors.length > 0) {
        await this.#clear(backoff, errors);
        // Only the leader knows locks in memory, and which of them this client need not mind.
        options = REPEATABLE;
      }
      rest = left.flat();
    }
    if (this.#mayBeCollected) await this.#checkKept(backoff);
    return found;
  }

  /** One page of a scan. */
  page(backoff: Backoff, request: PageRequest): Promise<Page> {
    const { keysOnly: keyOnly, counting } = request;
    let options = this.#first;
    return pageOf(this.#cluster, backoff, request, async (located, ...asked) => {
      const [startKey, endKey, limit, reverse] = asked;
      if (this.#mayBeFuture) await this.#checkPast(backoff);
      const response = await this.#readPairs(backoff, located, options, (context) => ({
        method: "KvScan",
        request: ScanRequest.make({
          context,
          startKey,
          endKey,
          limit,
          reverse,
          keyOnly,
          version: this.timestamp,
          pageBytes: counting?.pageBytes ?? TARGET_BYTES,
          countLimit: counting?.countLimit ?? 0,
        }),
      }));
      if (response === undefined) return undefined;
      const { pairs, error } = response;
      const errors = error === undefined ? errorsOf(pairs) : [error];
      if (errors.length === 0) {
        if (this.#mayBeCollected) await this.#checkKept(backoff);
        return response;
      }
      await this.#clear(backoff, errors);
      options = REPEATABLE;
      return undefined;
    });
  }

  /** Tries a direct call before a request. Undefined if the region has changed. */
  #readPairs(
    backoff: Backoff,
    located: Located,
    options: SendOptions,
    make: (context: Context | undefined) => DirectRead,
  ): Promise<PairsResponse | undefined> {
    const send = (): Promise<PairsResponse | undefined> =>
      this.#cluster
        .sendTo(backoff, located, options, (context) => make(this.#seen(context)))
        .then((sent) => (sent.type === "moved" ? undefined : sent.response));
    const { direct, priority } = this.#cluster.ports;
    // Only a request can name the locks that it may pass, or wait for calls of a higher priority.
    const needsRequest = this.#resolved !== undefined || (backoff.priority ?? priority) === "low";
    if (direct === undefined || needsRequest) return send();
    return Promise.resolve(direct.read(make(undefined))).then((found) => {
      if (found === undefined) return send();
      backoff.check();
      return found;
    });
  }

  /** Commits may still arrive below a timestamp that the oracle has not reached. */
  async #checkPast(backoff: Backoff): Promise<void> {
    const now = await this.#cluster.placement.timestamp(backoff);
    if (this.timestamp > now)
      misuse("the timestamp of a snapshot", `at most the current timestamp ${now}`, this.timestamp);
    this.#mayBeFuture = false;
  }

  /** A stale read must not wait for a distant PD, so it relies on Rutile's stores to refuse. */
  get #mayBeCollected(): boolean {
    const { placement, stores } = this.#cluster;
    if (placement.isYoung(this.timestamp)) return false;
    return this.#first.readFrom?.stale !== true || !stores.areRutile;
  }

  /**
   * Refuses what has been read if versions that it needs may have been missing. Rutile's stores say
   * so themselves, but TiKV's answer with what is left. Asked behind the read, as the point moves.
   */
  #checkKept(backoff: Backoff): Promise<void> {
    return requireKept(this.#cluster.placement, backoff, this.timestamp);
  }

  #seen(context: Context): Context {
    const isolationLevel =
      this.#isolation === "read_committed" ? IsolationLevel.RC : IsolationLevel.SI;
    if (this.#resolved === undefined && context.isolationLevel === isolationLevel) return context;
    const resolvedLocks = [...(this.#resolved ?? [])];
    const committedLocks = [...(this.#committed ?? [])];
    return { ...context, isolationLevel, resolvedLocks, committedLocks };
  }

  /** Finds a way past the locks that `errors` tell of, or waits for them. */
  async #clear(backoff: Backoff, errors: readonly KeyError[]): Promise<void> {
    this.#resolved ??= new Set();
    this.#committed ??= new Set();
    const locks: LockInfo[] = [];
    const again: LockInfo[] = [];
    for (const error of errors) {
      const { locked } = error;
      if (locked === undefined) throw keyFailure(error);
      const { lockVersion } = locked;
      const isKnown = this.#resolved.has(lockVersion) || this.#committed.has(lockVersion);
      (isKnown ? again : locks).push(locked);
    }
    // A store that has a lock in memory only cannot read through it.
    if (again.length > 0) await this.#resolver.resolve(backoff, again, this.timestamp);
    const passage = await this.#resolver.pass(backoff, locks, this.timestamp);
    for (const startTs of passage.resolved) this.#resolved.add(startTs);
    for (const startTs of passage.committed) this.#committed.add(startTs);
    const { blocker } = passage;
    if (blocker === undefined) return;
    backoff.noteLock(blocker.lock.lockVersion, blocker.ttlMs);
    const holder = this.#lockHolder?.();
    if (holder === undefined) await backoff.wait("lock_fast", describeLock(blocker.lock));
    else await waitToRead(this.#cluster, backoff, blocker, holder);
  }
}

const errorsOf = (pairs: readonly KvPair[]): readonly KeyError[] =>
  pairs.filter(({ error }) => error !== undefined).map(({ error }) => error!);
