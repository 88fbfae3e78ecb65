/** The kinds of calls in a spike, with default limits and pages. No two transactions conflict. */
import { Key } from "../../../engine/base/bytes.ts";
import { TIMEOUT_MS, Backoff } from "../../../client/core/calls/backoff.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { ReadOptions } from "../../../client/core/reads/snapshot.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import type { TransactionOptions } from "../../../client/core/writes/transaction-options.ts";
import { RequestType } from "../../../engine/coprocessor/handler.ts";
import { Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { send } from "../calls.ts";
import type { Library } from "../library.ts";
import { valueBytes } from "../value.ts";

export interface CallContext extends Library {
  readonly raw: RawClient;
  readonly rawCluster: Cluster;
  /** Both are unique: `id` in the run, and `number` for its caller. */
  readonly id: string;
  readonly number: number;
  /** One of the few keys that the caller's raw puts overwrite. */
  readonly rawKey: string;
  readonly options: ReadOptions;
  readonly mode: TransactionOptions;
  /** Collect the keys that no other call writes. */
  readonly written: string[];
  readonly rawWritten: string[];
}

export const PREFIX = "~spike/";
/** A transaction writes keys under both prefixes, and a region may begin at the second. */
const FIRST = `${PREFIX}a/`;
export const SECOND: string = `${PREFIX}b/`;
const READ = `${PREFIX}read/`;
export const RAW = "q/spike/";

const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}/${i}`);
const rangeOf = (prefix: string): { startKey: Key; endKey: Key } => ({
  startKey: Key(`${prefix}/`),
  endKey: Key(`${prefix}0`),
});
const backoffOf = ({ cluster, options }: CallContext): Backoff =>
  new Backoff(cluster.ports, options.timeoutMs ?? TIMEOUT_MS, options.signal);

/** Only the first value has that size. */
function batchPut(c: CallContext, count: number, bytes: number): Promise<void> {
  const keys = numbered(RAW + c.id, count);
  c.rawWritten.push(...keys);
  return c.raw.batchPut(
    keys.map((key, i) => [key, valueBytes(c.number, i === 0 ? bytes : 0)]),
    c.options,
  );
}

function transaction(
  c: CallContext,
  pessimistic: boolean,
  first?: (t: Transaction, keys: string[]) => Promise<unknown>,
  count = 1,
): Promise<void> {
  const keys = [...numbered(FIRST + c.id, count), SECOND + c.id];
  c.written.push(...keys);
  const body = async (t: Transaction): Promise<void> => {
    await first?.(t, keys);
    for (const key of keys) await t.put(key, c.id, c.options);
  };
  return c.txn.transaction(body, { ...c.options, ...c.mode, pessimistic });
}

export type Kind = (typeof READS | typeof RAW_WRITES | typeof TRANSACTIONS | typeof LARGE)[number];

export const READS = [
  "get",
  "scan",
  "raw get",
  "raw scan",
  "batch get",
  "reverse scan",
  "raw batch get",
  "raw batch scan",
  "raw checksum",
  "query",
  "lock scan",
] as const;
export const RAW_WRITES = [
  "raw put",
  "raw delete",
  "raw swap",
  "raw batch put",
  "raw batch delete",
  "raw range deletion",
] as const;
export const TRANSACTIONS = [
  "blind transaction",
  "reading transaction",
  "pessimistic transaction",
  "locking transaction",
  "flush",
] as const;
export const LARGE = [
  "large batch get",
  "large raw batch put",
  "raw batch put of two requests",
  "large transaction",
] as const;

export const CALLS: Readonly<Record<Kind, (c: CallContext) => Promise<unknown>>> = {
  get: (c) => c.txn.get(READ + c.id, c.options),
  scan: (c) => c.txn.scan({ prefix: READ, ...c.options }).next(),
  "raw get": (c) => c.raw.get(RAW + c.id, c.options),
  "raw scan": (c) => c.raw.scan({ prefix: `${RAW}${c.id}/`, ...c.options }).next(),
  "batch get": (c) => c.txn.batchGet([FIRST + c.id, SECOND + c.id], c.options),
  "reverse scan": (c) => c.txn.scan({ prefix: READ, reverse: true, ...c.options }).next(),
  "raw batch get": (c) => c.raw.batchGet(numbered(RAW + c.id, 3), c.options),
  "raw batch scan": (c) => {
    const fields = { ranges: [rangeOf(RAW + c.id)], eachLimit: 256 };
    return send(c.rawCluster, Key(RAW), "RawBatchScan", fields, backoffOf(c));
  },
  "raw checksum": (c) =>
    send(c.rawCluster, Key(RAW), "RawChecksum", { ranges: [rangeOf(RAW + c.id)] }, backoffOf(c)),
  query: async (c) => {
    const [{ startKey: start, endKey: end }, backoff] = [rangeOf(READ + c.id), backoffOf(c)];
    const startTs = await c.txn.timestamp(c.options);
    const fields = { tp: RequestType.Checksum, ranges: [{ start, end }], startTs };
    return send(c.cluster, start, "Coprocessor", fields, backoff);
  },
  "lock scan": async (c) => {
    const [range, backoff] = [rangeOf(READ + c.id), backoffOf(c)];
    const fields = { ...range, maxVersion: await c.txn.timestamp(c.options) };
    return send(c.cluster, range.startKey, "KvScanLock", fields, backoff);
  },
  // Each put has a client of its own, so that several of one key wait at the store.
  "raw put": (c) => new RawClient(c.rawCluster).put(c.rawKey, valueBytes(c.number, 0), c.options),
  "raw delete": (c) => c.raw.delete(RAW + c.id, c.options),
  "raw swap": (c) => {
    c.rawWritten.push(RAW + c.id);
    return c.raw.compareAndSwap(RAW + c.id, undefined, valueBytes(c.number, 0), c.options);
  },
  "raw batch put": (c) => batchPut(c, 8, 15_000),
  "raw batch delete": (c) => c.raw.batchDelete(numbered(RAW + c.id, 3), c.options),
  "raw range deletion": (c) => c.raw.deleteRange(`${RAW}${c.id}/`, `${RAW}${c.id}0`, c.options),
  "blind transaction": (c) => transaction(c, false),
  "reading transaction": (c) => transaction(c, false, (t, [key]) => t.get(key!, c.options)),
  "pessimistic transaction": (c) => transaction(c, true),
  "locking transaction": (c) => transaction(c, true, (t, keys) => t.lockKeys(keys, c.options), 3),
  // A check of a key leaves no lock, so nothing needs to follow it.
  flush: async (c) => {
    const [key, backoff] = [Key(READ + c.id), backoffOf(c)];
    const startTs = await c.txn.timestamp(c.options);
    const mutations = [Mutation.make({ op: Op.CheckNotExists, key })];
    const fields = { mutations, primaryKey: key, startTs, minCommitTs: startTs + 1n };
    return send(c.cluster, key, "KvFlush", { ...fields, generation: 1 }, backoff);
  },
  "large batch get": (c) => c.txn.batchGet(numbered(READ + c.id, 80), c.options),
  "large raw batch put": (c) => batchPut(c, 80, 0),
  "raw batch put of two requests": (c) => batchPut(c, 2, 17_000),
  "large transaction": (c) => transaction(c, false, undefined, 70),
};
