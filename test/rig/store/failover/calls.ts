/** The kinds of call that must survive the fault of one node. Each has its own keys and clients. */
import { equal, is, ok } from "uvu/assert";
import type { Key } from "../../../../engine/base/bytes.ts";
import { Backoff } from "../../../../client/core/calls/backoff.ts";
import { bytesOf } from "../../../../client/core/bytes.ts";
import type { Cluster } from "../../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../../client/core/errors.ts";
import type { RawClient } from "../../../../client/core/raw/raw-client.ts";
import { contextOf } from "../../../../client/core/routing/regions.ts";
import type { TransactionOptions } from "../../../../client/core/writes/transaction-options.ts";
import type { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import type { Error as RegionError } from "../../../../engine/protocol/gen/errorpb.ts";
import {
  type Context,
  RawGetRequest,
  RawPutRequest,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../../engine/protocol/services.ts";

export interface Caller {
  readonly raw: RawClient;
  readonly rawCluster: Cluster;
  readonly txn: TxnClient;
  /** A raw key, and transactional keys of two regions. Each has the value "0" at first. */
  readonly rawKey: string;
  readonly keys: readonly [string, string];
}

export interface Kind {
  readonly name: string;
  readonly writes: boolean;
  readonly isClientGo?: true;
  /** Makes the call, and checks its result. */
  readonly call: (caller: Caller) => Promise<void>;
  /** Checks the stored values afterwards. */
  readonly verify?: (caller: Caller) => Promise<void>;
}

const [ZERO, ONE] = [bytesOf("0"), bytesOf("1")];

const hasRawOne = async ({ raw, rawKey }: Caller): Promise<void> =>
  equal(await raw.get(rawKey), ONE);

/** An increment that was applied twice would leave "2". */
const increment = (name: string, keyCount: number, options: TransactionOptions): Kind => ({
  name,
  writes: true,
  call: async ({ txn, keys }) => {
    await txn.transaction(async (t) => {
      for (const key of keys.slice(0, keyCount)) {
        const old = await (options.pessimistic === true ? t.getForUpdate(key) : t.get(key));
        await t.put(key, Uint8Array.of(old![0]! + 1));
      }
    }, options);
  },
  verify: async ({ txn, keys }) => {
    for (const key of keys.slice(0, keyCount)) equal(await txn.get(key), ONE);
  },
});

/** A swap whose answer is lost is `undetermined`, and the next one goes to the new leader. */
async function swap({ raw, rawKey }: Caller): Promise<void> {
  try {
    ok((await raw.compareAndSwap(rawKey, "0", "1")).swapped, "it was applied twice");
  } catch (error) {
    if (!(error instanceof ClientError) || error.reason !== "undetermined") throw error;
    const { swapped, previous } = await raw.compareAndSwap(rawKey, "0", "1");
    equal(previous, swapped ? ZERO : ONE);
  }
}

/**
 * Calls as client-go's replica selector does: it waits 30 s for an answer, and leaves a store only
 * after `NotLeader`. It repeats after other errors, and waits longest if the store is busy.
 */
async function asClientGo(
  { rawCluster: cluster, rawKey }: Caller,
  make: (context: Context, key: Key) => TikvCall,
): Promise<void> {
  const { ports, stores, placement } = cluster;
  const backoff = new Backoff(ports, 40_000, undefined);
  const { route } = await cluster.locate(backoff, rawKey as Key);
  const { peers } = route.region;
  for (let { peer } = route; ;) {
    const context = contextOf(route.region, peer, await placement.clusterId(backoff));
    const address = (await stores.addressOf(backoff, peer.storeId))!;
    const options = { timeoutMs: 30_000, signal: undefined };
    const answer = await ports.transport.tikv(address, make(context, rawKey as Key), options);
    ok(answer.ok, "the store does not answer");
    const { regionError: error } = answer.reply.response as { regionError?: RegionError };
    if (error === undefined) return;
    const next = peers[(peers.findIndex(({ id }) => id === peer.id) + 1) % peers.length]!;
    if (error.notLeader !== undefined) peer = error.notLeader.leader ?? next;
    const slow = error.diskFull ? "disk_full" : error.serverIsBusy && "server_busy";
    await backoff.wait((!error.notLeader && slow) || "region_scheduling", error.message);
  }
}

export const KINDS: readonly Kind[] = [
  {
    name: "raw get",
    writes: false,
    call: async ({ raw, rawKey }) => equal(await raw.get(rawKey), ZERO),
  },
  {
    name: "get",
    writes: false,
    call: async ({ txn, keys }) => equal(await txn.get(keys[0]), ZERO),
  },
  {
    name: "batch get",
    writes: false,
    call: async ({ txn, keys }) => is((await txn.batchGet(keys)).length, 2),
  },
  {
    name: "scan",
    writes: false,
    call: async ({ txn, keys: [last, start] }) => {
      const found = [];
      for await (const { key } of txn.scan({ start, end: `${last}\0` })) found.push(key);
      equal([found[0], found.at(-1)], [bytesOf(start), bytesOf(last)]);
    },
  },
  {
    name: "client-go's get",
    writes: false,
    isClientGo: true,
    call: (caller) =>
      asClientGo(caller, (context, key) => ({
        method: "RawGet",
        request: RawGetRequest.make({ context, key }),
      })),
  },
  {
    name: "raw put",
    writes: true,
    call: ({ raw, rawKey }) => raw.put(rawKey, "1"),
    verify: hasRawOne,
  },
  { name: "compare and swap", writes: true, call: swap, verify: hasRawOne },
  {
    name: "put",
    writes: true,
    call: ({ txn, keys }) => txn.put(keys[0], "1"),
    verify: async ({ txn, keys }) => equal(await txn.get(keys[0]), ONE),
  },
  increment("one-phase commit", 1, {}),
  increment("asynchronous commit", 2, {}),
  increment("two-phase commit", 2, { asyncCommit: false, onePC: false }),
  increment("pessimistic commit", 2, { pessimistic: true }),
  increment("serializable commit", 2, { isolation: "serializable" }),
  {
    name: "client-go's put",
    writes: true,
    isClientGo: true,
    call: (caller) =>
      asClientGo(caller, (context, key) => ({
        method: "RawPut",
        request: RawPutRequest.make({ context, key, value: ONE }),
      })),
    verify: hasRawOne,
  },
];
