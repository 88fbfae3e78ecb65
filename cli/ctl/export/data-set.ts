/** What export reads and import writes: transactional or raw keys, or an embedded database. */
import { randomUUID } from "node:crypto";
import { equalBytes, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE, isEmptyRange, type KeyRange } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { type Entry, quoted } from "../../../backup/core/entries.ts";
import { checkKeyspace, clusterInfo, GcBarrier } from "../../../backup/core/pd-calls.ts";
import type { Run } from "../../../backup/core/ports.ts";
import { commitEntries } from "../../../backup/core/transactions.ts";
import type { Pair } from "../../../client/core/bytes.ts";
import { TIMEOUT_MS } from "../../../client/core/calls/backoff.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { withKeyspaceName } from "../../../client/core/keyspaces/keyspace-errors.ts";
import { RawClient, type RawOptions } from "../../../client/core/raw/raw-client.ts";
import { tikvHasTtl } from "../../../client/core/raw/tikv-ttl.ts";
import type { ReadOptions } from "../../../client/core/reads/snapshot.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { countKeys } from "../../../client/core/txn/unconverted-reads.ts";
import { NEEDS_LEVEL } from "../../../engine/mvcc/expiry.ts";
import type { Target } from "../../../backup/node/collection-definitions.ts";
import { withRun } from "../../backup/host.ts";
import { connectionOf } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { reachCluster } from "../../common/pd-http.ts";
import { usage } from "../live/input.ts";
import { type SessionFlags, withEmbedded } from "../live/session.ts";
import type { NumberedPair } from "./reader.ts";
import { describeScope, otherScopes } from "../../../backup/core/coverage.ts";
import { isPermissionDenied } from "../../../client/core/calls/error-texts.ts";

export interface DataSetFlags extends SessionFlags {
  readonly cf?: "default" | "lock" | "write";
}

export interface DataSet {
  readonly now: () => Promise<Timestamp>;
  /** Holds back GC at `at` while `work` runs. */
  readonly keep: (at: Timestamp, work: () => Promise<void>) => Promise<void>;
  /** The pairs of the range, in pages. */
  readonly scan: (at: Timestamp) => AsyncIterable<readonly Pair[]>;
  /** The number of pairs that `scan` returns. Raw data has none. */
  readonly count?: (at: Timestamp, signal: AbortSignal) => Promise<number>;
  /** Describes keys of another kind in the range, if there are any that the user may read. */
  readonly otherKeys?: () => Promise<string | undefined>;
  /** Undefined for raw data, which has no collections. */
  readonly target: Target | undefined;
  /** The pairs whose keys are absent. Refuses a key that has another value. */
  readonly missing: (pairs: readonly NumberedPair[]) => Promise<readonly NumberedPair[]>;
  /** Changes no data, and fails as a write would for its key's size, its expiry or a grant. */
  readonly probe: (pair: Pair) => Promise<void>;
  /** Returns how many it has written. Without `overwrite`, these are the keys that were absent. */
  readonly write: (pairs: readonly NumberedPair[], overwrite: boolean) => Promise<number>;
  readonly remove: (pairs: readonly NumberedPair[]) => Promise<void>;
  /** Only a new database that nobody else can open has it. The keys must ascend. */
  readonly ingest?: (batches: AsyncIterable<readonly Pair[]>) => Promise<void>;
}

/** The timeout of a call includes its wait for the others, which a busy store must meet. */
const CONCURRENT_SWAPS = 128;

const GC_TTL_SECONDS = 300;

/** Unless `readOnly`, creates an embedded database that does not exist. */
export async function withDataSet<T>(
  flags: DataSetFlags,
  range: KeyRange,
  work: (data: DataSet) => Promise<T>,
): Promise<T> {
  const { dataDir, keyspace } = flags;
  if (flags.cf !== undefined && !flags.raw) usage("--cf needs --raw");
  if (keyspace === "") usage("--keyspace is empty");
  if (dataDir !== undefined)
    return withEmbedded(dataDir, (cluster) => withEmbeddedSet(cluster, flags, range, work), flags);
  const connection = await reachCluster(connectionOf(flags));
  const host = { concurrency: 1, gcTtlSeconds: GC_TTL_SECONDS, quiet: true };
  return withRun(connection, host, (run) => withClusterDataSet(run, flags, range, work));
}

/**
 * Makes a new embedded database, which appears only when `work` has ended. No watch or backup can
 * have seen it, so it may ingest tables.
 */
export async function withNewDataSet<T>(
  flags: DataSetFlags & { readonly dataDir: string },
  work: (data: DataSet) => Promise<T>,
): Promise<T> {
  const { withTargetDatabase } = await import("../../../embedded/restore.ts");
  const { ingestAscending } = await import("./ingestion.ts");
  return withTargetDatabase(flags.dataDir, false, (cluster) =>
    withEmbeddedSet(cluster, flags, EVERYWHERE, (set, data) =>
      work({ ...set, ingest: (batches) => ingestAscending(data, batches) }),
    ),
  );
}

async function withEmbeddedSet<T>(
  cluster: Cluster,
  { timeout }: DataSetFlags,
  range: KeyRange,
  work: (set: DataSet, data: ClusterData) => Promise<T>,
): Promise<T> {
  // A takeover can outlast a call's default timeout, so `--timeout` may extend that.
  const timeoutMs = Number(timeout);
  const options = timeoutMs > TIMEOUT_MS ? { timeoutMs } : {};
  const { runOf } = await import("../../../embedded/backup.ts");
  const run = runOf(() => cluster, { ...options, gcTtlMs: GC_TTL_SECONDS * 1000 });
  const data = new ClusterData(run, {
    ...range,
    mode: "transactional",
    keyspace: undefined,
    cf: "default",
  });
  return work(transactional(data, range, options, true), data);
}

export async function withClusterDataSet<T>(
  run: Run,
  flags: Pick<DataSetFlags, "raw" | "keyspace" | "cf">,
  range: KeyRange,
  work: (data: DataSet) => Promise<T>,
): Promise<T> {
  const { keyspace, cf = "default" } = flags;
  const mode = flags.raw ? "raw" : "transactional";
  const scope = { ...range, mode, keyspace, cf } as const;
  const data = new ClusterData(run, scope);
  const info = await clusterInfo(run, data.cluster);
  checkKeyspace(info, scope);
  const options = { timeoutMs: run.timeoutMs, signal: run.stop };
  const set = data.isRaw
    ? (info.isTikv ? rawOfTikv : raw)(data, range, { ...options, columnFamily: cf })
    : transactional(data, range, options, info.hasExpiry);
  const otherKeys = async (): Promise<string | undefined> => {
    if (isEmptyRange(range)) return undefined;
    // A grant covers only the default column family, so that one is searched by itself first.
    for (const spans of [["mode"], ["mode", "cf"]] as const) {
      const [other] = await otherScopes(run, { scope, spans, info }).catch((error: unknown) => {
        if (error instanceof ClientError && isPermissionDenied(error.message)) return [];
        throw error;
      });
      if (other !== undefined) return describeScope(other);
    }
    return undefined;
  };
  return work({ ...set, otherKeys }).catch((error: unknown) => {
    throw withKeyspaceName(error, keyspace);
  });
}

const keeperOf =
  ({ run, cluster }: ClusterData): DataSet["keep"] =>
  (at, read) => {
    const barrier = new GcBarrier(run, cluster, `rutile-export-${at}-${process.pid}`, at);
    return barrier.holdDuring(read).finally(() => barrier.release());
  };

async function* pagesOf(data: ClusterData, range: KeyRange, at: Timestamp): AsyncGenerator<Pair[]> {
  const unitMs = data.isRaw ? 1000 : 1;
  for await (const page of data.scan(range, at))
    yield page.map(({ key, value, expiresAt }) => ({
      key,
      value: value!,
      expiresAtMs: expiresAt * unitMs,
    }));
}

const transactional = (
  data: ClusterData,
  range: KeyRange,
  options: ReadOptions,
  hasExpiry: boolean,
  client: TxnClient = new TxnClient(data.cluster),
): DataSet => ({
  now: () => client.timestamp(options),
  keep: keeperOf(data),
  scan: (at) => pagesOf(data, range, at),
  async count(at, signal) {
    if (isEmptyRange(range)) return 0;
    const bounds = { start: keyToBytes(range.start), end: keyToBytes(range.end) };
    return countKeys(await client.snapshot(at, options), { ...options, ...bounds, signal });
  },
  target: { client, options },
  missing: async (pairs) => absent(pairs, await client.batchGet(keysOf(pairs), options)),
  async probe({ key, expiresAtMs }) {
    if (expiresAtMs !== 0 && !hasExpiry) throw new ClientError("refused", NEEDS_LEVEL);
    const t = await client.begin({ ...options, pessimistic: true });
    await t.lockKeys([keyToBytes(key)], options).finally(() => t.rollback());
  },
  write: (pairs, overwrite) =>
    commitEntries(client, options, entriesOf(pairs, 1), async (t, batch) =>
      overwrite ? batch : absent(batch, await t.batchGet(keysOf(batch), options)),
    ),
  async remove(pairs) {
    await commitEntries(client, options, entriesOf(pairs, 1), async (t, batch) =>
      (await t.batchGet(keysOf(batch), options)).map(({ key }) => ({
        key: keyFromBytes(key),
        value: undefined,
        expiresAt: 0,
      })),
    );
  },
});

function raw(data: ClusterData, range: KeyRange, options: RawOptions): DataSet {
  const client = new RawClient(data.cluster);
  const missing: DataSet["missing"] = async (pairs) =>
    absent(pairs, await client.batchGet(keysOf(pairs), options));
  return {
    now: () => data.now(),
    keep: (_, work) => work(),
    scan: (at) => pagesOf(data, range, at),
    target: undefined,
    missing,
    async probe({ key, expiresAtMs }) {
      // No key has this value, so nothing is swapped.
      const ttlSeconds = expiresAtMs === 0 ? 0 : 1;
      await client.compareAndSwap(keyToBytes(key), randomUUID(), "", { ...options, ttlSeconds });
    },
    async write(pairs, overwrite) {
      if (!overwrite) return await insertRaw(data, entriesOf(await missing(pairs), 1000));
      const entries = entriesOf(pairs, 1000);
      entries.sort((a, b) => (a.key < b.key ? -1 : 1));
      await data.ingest(entries, await data.now());
      return entries.length;
    },
    remove: (pairs) => client.batchDelete(keysOf(pairs), options),
  };
}

/** Another client may write a key after the check for it, so each is a compare-and-swap. */
async function insertRaw(
  data: ClusterData,
  entries: readonly (NumberedPair & Entry)[],
): Promise<number> {
  const now = await data.now();
  let written = 0;
  for (let at = 0; at < entries.length; at += CONCURRENT_SWAPS) {
    const inserts = entries.slice(at, at + CONCURRENT_SWAPS).map(async (entry) => {
      const value = await data.insertRaw(entry, now);
      return absent([entry], value ? [{ key: keyToBytes(entry.key), value }] : []).length;
    });
    await Promise.allSettled(inserts);
    for (const insert of inserts) written += await insert;
  }
  return written;
}

/** TiKV ignores the fields in which scans and batches carry each key's expiry. */
function rawOfTikv(data: ClusterData, range: KeyRange, options: RawOptions): DataSet {
  const set = raw(data, range, options);
  return {
    ...set,
    async *scan(at) {
      if (await tikvHasTtl(data.cluster, data.backoff(), range.start)) {
        const text =
          "the cluster is TiKV with storage.enable-ttl, whose raw scans omit expiry times: move the keys with br backup raw and br restore raw";
        throw new CommandError(EXIT.refused, text);
      }
      yield* set.scan(at);
    },
    async probe(pair) {
      if (pair.expiresAtMs === 0) return set.probe(pair);
      const text =
        "the target is TiKV, which would store this key without its expiry: move the keys with br backup raw and br restore raw";
      throw new ClientError("refused", text);
    },
  };
}

const keysOf = (pairs: readonly Pair[]): Uint8Array[] => pairs.map(({ key }) => keyToBytes(key));

const entriesOf = (
  pairs: readonly NumberedPair[],
  expiryUnitMs: number,
): (NumberedPair & Entry)[] =>
  pairs.map((pair) => ({
    ...pair,
    expiresAt: Math.min(Math.ceil(pair.expiresAtMs / expiryUnitMs), Number.MAX_SAFE_INTEGER),
  }));

/** The pairs that are not `present`. Refuses a key that is present with another value. */
function absent<T extends NumberedPair>(
  pairs: readonly T[],
  present: readonly Record<"key" | "value", Uint8Array>[],
): T[] {
  const values = new Map(present.map(({ key, value }) => [keyFromBytes(key), value]));
  return pairs.filter(({ key, value, line }) => {
    const old = values.get(key);
    if (old === undefined || equalBytes(old, value)) return old === undefined;
    const text = `line ${line}: key ${quoted(key)} exists with another value (--overwrite replaces it)`;
    throw new CommandError(EXIT.refused, text);
  });
}
