/** One use of each public call. The build fails if a class gets a method that is missing here. */
import * as assert from "uvu/assert";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import type { RawClient } from "../../../../client/core/raw/raw-client.ts";
import type { Snapshot } from "../../../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import { codecs, subspace } from "../../../../client/index.ts";

/** The rows of one call. The size of the call is their number, and the length of its value. */
export interface Rows {
  readonly start: string;
  readonly end: string;
  readonly keys: readonly string[];
  readonly value: string;
}

export type Use<Client> = (client: Client, rows: Rows) => Promise<unknown>;

/** A name with a comma is a further use of the method. */
type Uses<Client, Without = never> = Record<
  Exclude<keyof Client & string, Without> | `${string}, ${string}`,
  Use<Client>
>;

async function drain(items: AsyncIterator<unknown>): Promise<void> {
  while ((await items.next()).done !== true);
}

const READS = {
  get: (c, { start }) => c.get(start),
  batchGet: (c, { keys }) => c.batchGet(keys),
  scan: (c, { start, end }) => drain(c.scan({ start, end })),
  "scan, in reverse": (c, { start, end }) => drain(c.scan({ start, end, reverse: true })),
} satisfies Record<string, Use<RawClient | TxnClient | Snapshot | Transaction>>;

export const RAW_USES: Uses<RawClient> = {
  ...READS,
  put: (c, { start, value }) => c.put(start, value),
  batchPut: (c, { keys }) => c.batchPut(keys.map((key) => [key, "v"] as const)),
  delete: (c, { start }) => c.delete(start),
  batchDelete: (c, { keys }) => c.batchDelete(keys),
  deleteRange: (c, { start, end }) => c.deleteRange(start, end),
  compareAndSwap: (c, { start, value }) => c.compareAndSwap(start, undefined, value),
  ttl: (c, { start }) => c.ttl(start),
  coprocessor: (c, { start, end }) => drain(c.coprocessor("plugin", { start, end })),
};

const putAll: Use<Transaction> = (t, { keys }) => Promise.all(keys.map((key) => t.put(key, "v")));

const TYPED = subspace("typed", { key: ["string"], value: codecs.bytes });

/** Reads up to the first commit, and ends the watch. */
const watching =
  (snapshot: boolean): Use<TxnClient> =>
  async (client, { start, end, keys }) => {
    const events = client.watch({ start, end, snapshot });
    if (snapshot) assert.is((await events.next()).value?.changes.length, keys.length);
    assert.is((await events.next()).value?.changes.length, keys.length);
    await events.return();
  };

const CLIENT_USES: Uses<TxnClient> = {
  ...READS,
  "get, from a follower": (c, { start }) => c.get(start, { replicaRead: "follower" }),
  "get, from the nearest replica": (c, { start }) => c.get(start, { matchLabels: { zone: "a" } }),
  getWithCommitTs: (c, { start }) => c.getWithCommitTs(start),
  "batchGet, in a subspace": (c, { keys }) =>
    TYPED.batchGet(
      c,
      keys.map((key): [string] => [key]),
    ),
  "transaction, in a subspace": (c, { keys }) =>
    c.transaction((t) => Promise.all(keys.map((key) => TYPED.put(t, [key], Uint8Array.of(1))))),
  watch: watching(false),
  "watch, with a snapshot": watching(true),
  "watch, open before the failover": watching(false),
  timestamp: (c) => c.timestamp(),
  begin: (c) => c.begin(),
  snapshot: (c) => c.snapshot(),
  put: (c, { start, value }) => c.put(start, value),
  delete: (c, { start }) => c.delete(start),
  deleteRange: (c, { start, end }) => c.deleteRange({ start, end }),
  transaction: (c, rows) => c.transaction((t) => putAll(t, rows)),
  transactionWithCommitTs: (c, rows) => c.transactionWithCommitTs((t) => putAll(t, rows)),
};

/** The public calls are built from the methods that are left out. */
const SNAPSHOT_USES: Uses<
  Snapshot,
  "timestamp" | "backoff" | "getKey" | "getKeys" | "getVersion" | "page"
> = {
  ...READS,
  getWithCommitTs: (s, { start }) => s.getWithCommitTs(start),
  at: (s, { start }) => s.at(Timestamp(1n)).get(start),
};

const TRANSACTION_USES: Uses<Transaction, "startTs" | "getForUpdate"> = {
  ...READS,
  getWithCommitTs: (t, { start }) => t.getWithCommitTs(start),
  put: putAll,
  insert: (t, { keys }) => Promise.all(keys.map((key) => t.insert(key, "v"))),
  delete: (t, { keys }) => Promise.all(keys.map((key) => t.delete(key))),
  lockKeys: (t, { keys }) => t.lockKeys(keys),
  commit: (t, rows) => putAll(t, rows).then(() => t.commit()),
  rollback: (t, rows) => putAll(t, rows).then(() => t.rollback()),
  settled: (t) => t.settled(),
  "scan, for each key": async (t, { keys, start }) => {
    for (const key of keys) {
      await t.put(`${start}/${key}`, "v");
      await drain(t.scan({ prefix: `${start}/`, limit: 1, reverse: true }));
    }
  },
};

const PESSIMISTIC_USES: Uses<
  Pick<Transaction, "getForUpdate" | "lockKeys" | "put" | "batchGet">,
  "batchGet"
> = {
  getForUpdate: (t, { start }) => t.getForUpdate(start),
  put: (t, { start, value }) => t.put(start, value),
  lockKeys: (t, { keys }) => t.lockKeys(keys),
  "lockKeys, after a read": (t, { keys }) => t.batchGet(keys).then(() => t.lockKeys(keys)),
};

const inTransaction =
  (use: Use<Transaction>, pessimistic: boolean): Use<TxnClient> =>
  async (client, rows) => {
    const transaction = await client.begin({ pessimistic });
    await use(transaction, rows).finally(() => transaction.rollback());
  };

type Named = readonly [name: string, use: Use<TxnClient>];

export const TXN_USES: readonly Named[] = [
  ...Object.entries(CLIENT_USES).map(([name, use]): Named => [`client.${name}`, use]),
  ...Object.entries(SNAPSHOT_USES).map(([name, use]): Named => [
    `snapshot.${name}`,
    async (c, rows) => use(await c.snapshot(), rows),
  ]),
  ...Object.entries(TRANSACTION_USES).map(([name, use]): Named => [
    `optimistic.${name}`,
    inTransaction(use, false),
  ]),
  ...Object.entries(PESSIMISTIC_USES).map(([name, use]): Named => [
    `pessimistic.${name}`,
    inTransaction(use, true),
  ]),
];
