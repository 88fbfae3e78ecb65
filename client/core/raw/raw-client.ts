/**
 * The raw API: single keys and ranges without transactions. Each call on one key is
 * linearizable, also if it is repeated (`write-fence.ts`). Writes of one key take effect in the
 * order of their calls (`ordered-writes.ts`). Operations on several keys are not atomic.
 */
import { type Key } from "../../../engine/base/bytes.ts";
import {
  type Context,
  type KvPair,
  RawBatchGetRequest,
  RawGetKeyTTLRequest,
  RawGetRequest,
  RawScanRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { isAbsent, listOf, pairsOf, whole, misuse } from "../arguments.ts";
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import { type Bytes, type BytesLike, bytesOf, keyOf, type KeyValue, keyValue } from "../bytes.ts";
import { type Cluster, type ResponseOf, REPEATABLE } from "../routing/cluster.ts";
import { refuseIgnored } from "../delete-options.ts";
import { afterEffects, ClientError } from "../errors.ts";
import { keyFailure } from "../locks/key-errors.ts";
import { RAW_PUT_RULES, RAW_RULES, RAW_SCAN_RULES } from "../options.ts";
import { pageOf, type RangeOptions, scan } from "../routing/paging.ts";
import { forEachBatch, itself, sizeOfKey } from "../routing/batches.ts";
import type { Signal } from "../ports.ts";
import { readInPages, TARGET_BYTES, withLargestPair } from "../routing/reply-size.ts";
import type { Change, Swap } from "./change.ts";
import { type CoprocessorOptions, mapRegions, type RegionResult } from "./coprocessor.ts";
import { OrderedWrites } from "./ordered-writes.ts";
import { tikvHasTtl } from "./tikv-ttl.ts";
import { throwIfRefused } from "./write-calls.ts";

/** The options of one operation. */
export interface RawOptions {
  /** Default: `default`. */
  readonly columnFamily?: "default" | "lock" | "write" | undefined;
  /** The time for all attempts together. Default: 20,000. */
  readonly timeoutMs?: number | undefined;
  /** An `AbortSignal`: ends the operation as `cancelled`. */
  readonly signal?: Signal | undefined;
}

/** The options of an operation that writes values. */
export interface RawPutOptions extends RawOptions {
  /** Seconds after which the key is gone, 0 for never; the cluster must have TTL enabled. */
  readonly ttlSeconds?: number | undefined;
}

/** For a scan; each of its pages has `timeoutMs` of its own. */
export interface RawScanOptions extends RawOptions, RangeOptions {}

export type { Swap };

/**
 * Raw keys, which have no transactions, and which transactions do not see. Made by `connectRaw`.
 */
export class RawClient {
  readonly #cluster: Cluster;
  #lastTaskId = 0;
  /** Whether TiKV's stores have `storage.enable-ttl`, which cannot change once they hold data. */
  #tikvHasTtl: boolean | undefined;
  readonly #writes: OrderedWrites;

  /** `cluster` must be one of raw keys. */
  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#writes = new OrderedWrites(cluster);
    cluster.ports.instrument?.(this);
  }

  /** The value, or undefined if there is none. */
  get(key: BytesLike, options: RawOptions = {}): Promise<Bytes | undefined> {
    return this.#cluster.trace("get", key, async () => {
      const at = keyOf(key);
      const response = await this.#one(at, options, (context) => ({
        method: "RawGet",
        request: RawGetRequest.make({ context, key: at, cf: cfOf(options) }),
      }));
      throwIfRefused(response.error);
      return response.notFound ? undefined : response.value;
    }) as Promise<Bytes | undefined>;
  }

  /** The pairs of those keys that exist, in no particular order. */
  batchGet(keys: readonly BytesLike[], options: RawOptions = {}): Promise<readonly KeyValue[]> {
    return this.#cluster.trace("batchGet", undefined, async () => {
      const found: KeyValue[] = [];
      const [all, shared] = [this.#uniqueKeys(keys), this.#backoff(options)];
      await forEachBatch(
        this.#cluster,
        shared,
        all,
        itself,
        sizeOfKey,
        (backoff, { located, items }) =>
          readInPages(items, async (page) => {
            const sent = await this.#cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
              method: "RawBatchGet",
              request: RawBatchGetRequest.make({ context, keys: page, cf: cfOf(options) }),
            }));
            if (sent.type === "moved") return undefined;
            for (const { key, value } of readable(sent.response.pairs))
              found.push(keyValue(key, value));
            return sent.response.pairs;
          }),
      );
      return found;
    });
  }

  /**
   * Writes the value, and retries until time runs out. After a `timeout` it may have taken effect,
   * or may still do so until this client's next write of the key is acknowledged.
   */
  put(key: BytesLike, value: BytesLike, options: RawPutOptions = {}): Promise<void> {
    return this.#cluster.trace("put", key, async () => {
      const at = keyOf(key);
      const bytes = bytesOf(value);
      const ttl = this.#ttlOf(options);
      const backoff = this.#backoff(options);
      await this.#writes
        .write(backoff, cfOf(options), { key: at, value: bytes, ttl, expected: undefined })
        .catch(failing(backoff, [{ key: at, value: bytes }]));
    });
  }

  /** If a key occurs twice, its last value is stored. */
  batchPut(
    pairs: readonly (readonly [BytesLike, BytesLike])[] | ReadonlyMap<BytesLike, BytesLike>,
    options: RawPutOptions = {},
  ): Promise<void> {
    return this.#cluster.trace("batchPut", undefined, async () => {
      const unique = new Map(pairsOf(pairs).map(([key, value]) => [keyOf(key), bytesOf(value)]));
      const ttl = this.#ttlOf(options);
      const all = [...unique].map(([key, value]) => ({ key, value, ttl, expected: undefined }));
      const backoff = this.#backoff(options);
      await this.#writes.writeAll(backoff, cfOf(options), all).catch(failing(backoff, all));
    });
  }

  /** Deletes the key, with the retries of `put`. A key that does not exist is no error. */
  delete(key: BytesLike, options: RawOptions = {}): Promise<void> {
    return this.#cluster.trace("delete", key, async () => {
      refuseIgnored("delete", options, RAW_RULES);
      const at = keyOf(key);
      const backoff = this.#backoff(options);
      await this.#writes.write(backoff, cfOf(options), deletionOf(at)).catch(failing(backoff));
    });
  }

  /** The batch as a whole is not atomic. */
  batchDelete(keys: readonly BytesLike[], options: RawOptions = {}): Promise<void> {
    return this.#cluster.trace("batchDelete", undefined, async () => {
      refuseIgnored("batchDelete", options, RAW_RULES);
      const [all, backoff] = [this.#uniqueKeys(keys), this.#backoff(options)];
      await this.#writes
        .writeAll(backoff, cfOf(options), all.map(deletionOf))
        .catch(failing(backoff));
    });
  }

  /** Removes [start, end); with `""` as the end, everything from `start` on. */
  deleteRange(start: BytesLike, end: BytesLike, options: RawOptions = {}): Promise<void> {
    return this.#cluster.trace("deleteRange", undefined, async () => {
      refuseIgnored("deleteRange", options, RAW_RULES);
      const backoff = this.#backoff(options);
      if (isAbsent(end)) misuse("the end of deleteRange", 'a key, or "" for no upper bound', end);
      const range = { start: keyOf(start), end: keyOf(end) };
      await this.#writes.deleteRange(backoff, cfOf(options), range).catch(failing(backoff));
    });
  }

  /**
   * Writes `value` if the key has the value `expected`, or does not exist and `expected` is
   * undefined. Fails with `undetermined` if the answer is lost.
   */
  compareAndSwap(
    key: BytesLike,
    expected: BytesLike | undefined,
    value: BytesLike,
    options: RawPutOptions = {},
  ): Promise<Swap> {
    return this.#cluster.trace("compareAndSwap", key, async () => {
      const at = keyOf(key);
      const bytes = bytesOf(value);
      const previous = { value: expected === undefined ? undefined : bytesOf(expected) };
      const change = { key: at, value: bytes, ttl: this.#ttlOf(options), expected: previous };
      const backoff = this.#backoff(options);
      const swap = this.#writes.write(backoff, cfOf(options), change) as Promise<Swap>;
      return await swap.catch(failing(backoff, [change]));
    });
  }

  /** The seconds until the key expires, 0 if it never does, or undefined if it does not exist. */
  ttl(key: BytesLike, options: RawOptions = {}): Promise<number | undefined> {
    return this.#cluster.trace("ttl", key, async () => {
      const at = keyOf(key);
      const backoff = this.#backoff(options);
      if (!this.#cluster.stores.areRutile && (await this.#isTikvWithoutTtl(backoff, at)))
        return (await this.get(key, backoff.limit(options))) === undefined ? undefined : 0;
      const response = await this.#cluster.send<"RawGetKeyTTL">(
        backoff,
        at,
        REPEATABLE,
        (context) => ({
          method: "RawGetKeyTTL",
          request: RawGetKeyTTLRequest.make({ context, key: at, cf: cfOf(options) }),
        }),
      );
      throwIfRefused(response.error);
      return response.notFound ? undefined : Number(response.ttl);
    });
  }

  /** Each page is linearizable, but the scan as a whole is no snapshot. */
  scan(options: RawScanOptions = {}): AsyncGenerator<KeyValue, void, undefined> {
    // By this id, an overloaded store prefers the later pages of a scan to new scans.
    const nowUs = Math.floor(1000 * this.#cluster.ports.clock.nowMs());
    const taskId = BigInt((this.#lastTaskId = Math.max(this.#lastTaskId + 1, nowUs)));
    return scan(this.#cluster, RAW_SCAN_RULES, options, (request) => {
      const backoff = this.#backoff(options);
      const { reverse, keysOnly: keyOnly } = request;
      return pageOf(this.#cluster, backoff, request, async (located, startKey, endKey, limit) => {
        const fields = { startKey, endKey, limit, reverse, keyOnly, cf: cfOf(options) };
        const sent = await this.#cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
          method: "RawScan",
          request: RawScanRequest.make({
            context: { ...context, taskId },
            ...fields,
            pageBytes: TARGET_BYTES,
          }),
        }));
        if (sent.type === "moved") return undefined;
        return { pairs: readable(sent.response.kvs), hasMore: sent.response.hasMore };
      });
    });
  }

  /** Runs a plugin on each region of a range, and yields the results in key order. */
  coprocessor(
    name: string,
    options: CoprocessorOptions = {},
  ): AsyncGenerator<RegionResult, void, undefined> {
    return mapRegions(this.#cluster, name, options);
  }

  #uniqueKeys(keys: readonly BytesLike[]): readonly Key[] {
    return [...new Set(listOf("keys", keys).map(keyOf))];
  }

  #ttlOf(options: RawPutOptions): bigint {
    this.#cluster.options.check(options, RAW_PUT_RULES);
    const { ttlSeconds = 0 } = options;
    return BigInt(whole("ttlSeconds", ttlSeconds, 0));
  }

  #backoff(options: RawOptions): Backoff {
    this.#cluster.options.check(options, RAW_RULES);
    return new Backoff(this.#cluster.ports, options.timeoutMs ?? TIMEOUT_MS, options.signal);
  }

  /** `RawGetKeyTTL` ends the process of a TiKV store whose keys cannot expire. */
  async #isTikvWithoutTtl(backoff: Backoff, key: Key): Promise<boolean> {
    const cluster = this.#cluster;
    if (cluster.placement.keyspaceName !== undefined) return false;
    // The lookup of a store shows whether it is TiKV's.
    while (
      (await cluster.addressOf(backoff, (await cluster.locate(backoff, key)).route)) === undefined
    )
      await backoff.wait("region_miss", "the store was removed");
    return (
      cluster.stores.areTikv && !(this.#tikvHasTtl ??= await tikvHasTtl(cluster, backoff, key))
    );
  }

  #one<M extends TikvCall["method"]>(
    key: Key,
    options: RawOptions,
    make: (context: Context) => Extract<TikvCall, { readonly method: M }>,
  ): Promise<ResponseOf<M>> {
    return this.#cluster.send(this.#backoff(options), key, REPEATABLE, make);
  }
}

const deletionOf = (key: Key): Change => ({ key, value: undefined, ttl: 0n, expected: undefined });

/** Completes the error of a write. */
const failing =
  ({ sent }: Backoff, pairs?: readonly Pick<KvPair, "key" | "value">[]) =>
  (error: unknown): never => {
    if (sent.started) afterEffects(error);
    throw pairs === undefined ? error : withLargestPair(error, () => pairs);
  };

const cfOf = ({ columnFamily }: RawOptions): string => columnFamily ?? "";

/** A store names what it could not read among the pairs. */
function readable(pairs: readonly KvPair[]): readonly KvPair[] {
  const error = pairs.find((pair) => pair.error !== undefined)?.error;
  if (error === undefined) return pairs;
  throw new ClientError("refused", `cannot read a key: ${keyFailure(error).message}`);
}
