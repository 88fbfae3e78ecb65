/** What export reads and import writes: transactional or raw keys, or an embedded database. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { equalBytes, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { ClusterData } from "../../engine/client/backup/cluster-data.ts";
import { type Entry, quoted } from "../../engine/client/backup/entries.ts";
import { checkKeyspace, clusterInfo, GcBarrier } from "../../engine/client/backup/pd-calls.ts";
import { commitEntries } from "../../engine/client/backup/transactions.ts";
import type { KeyValue, Pair } from "../../engine/client/bytes.ts";
import { withKeyspaceName } from "../../engine/client/keyspace-errors.ts";
import { RawClient } from "../../engine/client/raw-client.ts";
import type { ReadOptions } from "../../engine/client/snapshot.ts";
import { TxnClient } from "../../engine/client/txn-client.ts";
import { STORE_DIRECTORY } from "../../runtime/embedded/directory.ts";
import { withRun } from "../backup/host.ts";
import { connectionOf } from "../cli/connection.ts";
import { CommandError, EXIT } from "../cli/failure.ts";
import { reachCluster } from "../cli/pd-http.ts";
import { usage } from "../ctl/live/input.ts";
import type { SessionFlags } from "../ctl/live/session.ts";
import type { NumberedPair } from "./reader.ts";

export interface DataSetFlags extends SessionFlags {
  readonly dataDir?: string;
}

export interface DataSet {
  readonly now: () => Promise<Timestamp>;
  /** Holds back GC at `at` while `work` runs. */
  readonly keep: (at: Timestamp, work: () => Promise<void>) => Promise<void>;
  readonly scan: (at: Timestamp) => AsyncIterable<Pair>;
  /** Returns how many it has written. Without `overwrite`, these are the keys that were absent. */
  readonly write: (pairs: readonly NumberedPair[], overwrite: boolean) => Promise<number>;
}

const GC_TTL_SECONDS = 300;
/** The application decides how long its old versions stay, so this command collects none. */
const EMBEDDED_GC_LIFE_TIME_MS = 10 * 365 * 24 * 3_600_000;

export function checkEmbedded({ dataDir }: DataSetFlags): void {
  if (dataDir !== undefined && !existsSync(join(dataDir, STORE_DIRECTORY)))
    usage(`${dataDir} holds no embedded database`);
}

/** Creates an embedded database that does not exist. */
export async function withDataSet<T>(
  flags: DataSetFlags,
  range: KeyRange,
  work: (data: DataSet) => Promise<T>,
): Promise<T> {
  const { dataDir, keyspace } = flags;
  if (keyspace === "") usage("--keyspace is empty");
  if (dataDir !== undefined) {
    const { open } = await import("../../runtime/embedded/index.ts");
    const { client, close } = await open(dataDir, { gcLifeTimeMs: EMBEDDED_GC_LIFE_TIME_MS });
    return work(transactional(client, range, {})).finally(close);
  }
  const connection = await reachCluster(connectionOf(flags));
  const host = { concurrency: 1, gcTtlSeconds: GC_TTL_SECONDS, quiet: true };
  return withRun(connection, host, async (run) => {
    const mode = flags.raw ? "raw" : "transactional";
    const scope = { ...range, mode, keyspace, cf: "default" } as const;
    const data = new ClusterData(run, scope);
    checkKeyspace(await clusterInfo(run, data.cluster), scope);
    const options = { timeoutMs: run.timeoutMs, signal: run.stop };
    const keep: DataSet["keep"] = (at, read) => {
      const barrier = new GcBarrier(run, data.cluster, `rutile-export-${at}-${process.pid}`, at);
      return barrier.holdDuring(read).finally(() => barrier.release());
    };
    const set = data.isRaw
      ? raw(data, range, options)
      : { ...transactional(new TxnClient(data.cluster), range, options), keep };
    return work(set).catch((error: unknown) => {
      throw withKeyspaceName(error, keyspace);
    });
  });
}

const transactional = (client: TxnClient, range: KeyRange, options: ReadOptions): DataSet => ({
  now: () => client.timestamp(options),
  keep: (_, work) => work(),
  async *scan(at) {
    if (isEmptyRange(range)) return;
    const snapshot = await client.snapshot(at, options);
    const bounds = { start: keyToBytes(range.start), end: keyToBytes(range.end) };
    for await (const { key, value, expiresAtMs = 0 } of snapshot.scan({ ...bounds, ...options }))
      yield { key: keyFromBytes(key), value, expiresAtMs };
  },
  async write(pairs, overwrite) {
    const entries = pairs.map((pair) => ({ ...pair, expiresAt: pair.expiresAtMs }));
    return await commitEntries(client, options, entries, async (t, part) =>
      absent(part, overwrite ? [] : await t.batchGet(keysOf(part), options), 1),
    );
  },
});

const raw = (data: ClusterData, range: KeyRange, options: ReadOptions): DataSet => ({
  now: () => data.now(),
  keep: (_, work) => work(),
  async *scan(at) {
    for await (const chunk of data.scan(range, at)) {
      for (const { key, value, expiresAt } of chunk)
        yield { key, value: value!, expiresAtMs: expiresAt * 1000 };
    }
  },
  async write(pairs, overwrite) {
    const client = new RawClient(data.cluster);
    const present = overwrite ? [] : await client.batchGet(keysOf(pairs), options);
    const entries = absent(pairs, present, 1000).sort((a, b) => (a.key < b.key ? -1 : 1));
    await data.ingest(entries, await data.now());
    return entries.length;
  },
});

const keysOf = (pairs: readonly Pair[]): Uint8Array[] => pairs.map(({ key }) => keyToBytes(key));

/** The pairs that are not `present`. Refuses a key that is present with another value. */
function absent(
  pairs: readonly NumberedPair[],
  present: readonly KeyValue[],
  expiryUnitMs: number,
): Entry[] {
  const values = new Map(present.map(({ key, value }) => [keyFromBytes(key), value]));
  return pairs.flatMap(({ key, value, expiresAtMs, line }) => {
    const old = values.get(key);
    if (old === undefined) return { key, value, expiresAt: Math.ceil(expiresAtMs / expiryUnitMs) };
    if (equalBytes(old, value)) return [];
    const text = `line ${line}: key ${quoted(key)} exists with another value (--overwrite replaces it)`;
    throw new CommandError(EXIT.refused, text);
  });
}
