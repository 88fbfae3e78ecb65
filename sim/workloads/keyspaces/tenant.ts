/** The operations of the only client of a keyspace. Each may reject with a `ClientError`. */
import { inRange, Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import type { KeyValue } from "../../../client/core/bytes.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import type { PluginCall } from "../../../client/core/raw/plugin-types.ts";
import { GetGCStateRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { type KeyspaceChecker, VERSIONED_KEYS } from "../../checkers/keyspaces.ts";
import type { Plugins } from "../../kernel/machines/plugins.ts";
import type { World } from "../../kernel/world.ts";
import { askPd, backoffOf, rawClusterOf, send, splitAt } from "../calls.ts";
import { failureOf, libraryOf, PATIENCE, readerOf, TIMEOUT } from "../library.ts";

const HALF = 500_000;
const BARRIER_TTL_SECONDS = 86_400n;

export class Tenant {
  readonly cluster: Cluster;
  readonly checker: KeyspaceChecker;
  readonly #rawCluster: Cluster;
  readonly #raw: RawClient;
  readonly #txn: TxnClient;
  /** An earlier snapshot, the transaction that it showed, and whether a barrier holds it. */
  #past: { readonly at: Timestamp; readonly number: number; isHeld: boolean } | undefined;

  constructor(world: World, ports: Ports, keyspace: string, checker: KeyspaceChecker) {
    this.cluster = libraryOf(world, ports, keyspace).cluster;
    this.checker = checker;
    this.#rawCluster = rawClusterOf(world, ports, keyspace);
    this.#raw = new RawClient(this.#rawCluster);
    this.#txn = new TxnClient(this.cluster);
  }

  backoff(): Backoff {
    return backoffOf(this.cluster);
  }

  /** Keys under `m` stay. Those at both ends of the keyspace expire, or are deleted by range. */
  async putRaw(number: number): Promise<void> {
    const pair = (key: string): readonly [string, Uint8Array] => [
      key,
      this.checker.value("raw", key, number),
    ];
    await this.#raw.put(...pair(`m/${number}`), TIMEOUT);
    this.checker.keptKeys.add(`m/${number}`);
    await this.#raw.batchPut(["", `a/${number}`, `z/${number}`].map(pair), {
      ...TIMEOUT,
      ttlSeconds: 2,
    });
  }

  async scanRaw(random: Random): Promise<void> {
    this.checker.checkRawScan(await scanAll(this.#raw, random));
  }

  async callPlugin(number: number): Promise<void> {
    const key = `m/${number}`;
    const pairs = await putAndList(this.#raw, key, this.checker.value("raw", key, number));
    this.checker.keptKeys.add(key);
    this.checker.checkRawScan(pairs);
  }

  /** Deletes the ends of the keyspace with unbounded ranges. */
  async deleteRanges(): Promise<void> {
    await this.#raw.deleteRange("", "b", TIMEOUT);
    await this.#raw.deleteRange("y", "", TIMEOUT);
    const startKey = "y" as Key;
    const { error } = await send(this.cluster, startKey, "KvDeleteRange", { startKey });
    this.checker.expect(error === "", `a range delete fails: ${error}`);
  }

  async commit(random: Random, number: number): Promise<void> {
    const options = {
      ...PATIENCE,
      pessimistic: chance(random, HALF),
      asyncCommit: chance(random, HALF),
      lockTtlMs: 1000,
    };
    await this.#txn.transaction(async (transaction) => {
      for (const key of VERSIONED_KEYS)
        await transaction.put(key, this.checker.value("transactional", key, number));
    }, options);
    this.checker.committed = number;
  }

  /** Reads the present behind a new barrier, unless an earlier one is still set. */
  async holdSnapshot(random: Random): Promise<void> {
    if (this.#past?.isHeld === true) return;
    const { placement } = this.cluster;
    const { committed } = this.checker;
    const keyspaceScope = await placement.gcScope(this.backoff());
    const at = await this.#txn.timestamp(TIMEOUT);
    const set = await placement.attempt(this.backoff(), "SetGCBarrier", (header) => ({
      method: "SetGCBarrier",
      request: {
        header,
        keyspaceScope,
        barrierId: `${at}`,
        barrierTs: at,
        ttlSeconds: BARRIER_TTL_SECONDS,
      },
    }));
    if (!set.ok) throw new ClientError("refused", set.problem);
    const number = await this.#read(random, at);
    this.checker.expect(number >= committed, `a snapshot misses transaction ${committed}`);
    this.#past = { at, number, isHeld: true };
  }

  async readPast(random: Random): Promise<void> {
    if (this.#past === undefined) return;
    const { at, number, isHeld } = this.#past;
    const compare = (found: number): void =>
      this.checker.expect(
        found === number,
        `the snapshot at ${at} showed transaction ${number}, and now ${found}`,
      );
    const failure = await failureOf(this.#read(random, at).then(compare));
    if (failure === undefined) return;
    this.checker.expect(
      !isHeld || failure.reason !== "expired",
      `GC has passed the barrier at ${at}`,
    );
    throw failure;
  }

  /** The default keyspace shares its GC scope with TiDB's keys, whose clients have barriers too. */
  async deleteBarriers(whose: "own" | "all"): Promise<void> {
    if (this.#past !== undefined) this.#past.isHeld = false;
    const { placement } = this.cluster;
    const keyspaceScope = await placement.gcScope(this.backoff());
    const { gcState } = await placement.call(this.backoff(), "GetGCState", (header) => ({
      method: "GetGCState",
      request: GetGCStateRequest.make({ header, keyspaceScope }),
    }));
    for (const { barrierId } of gcState?.gcBarriers ?? []) {
      if (whose === "own" && !/^\d+$/.test(barrierId)) continue;
      await askPd(this.cluster, "DeleteGCBarrier", { keyspaceScope, barrierId });
    }
  }

  async split(random: Random): Promise<void> {
    const isRawKv = chance(random, HALF);
    const key = pick(random, ["", "k", "m/2", "m/12345678"]) as Key;
    await splitAt(isRawKv ? this.#rawCluster : this.cluster, key, isRawKv);
  }

  async #read(random: Random, at: Timestamp): Promise<number> {
    const snapshot = await this.#txn.snapshot(at, readerOf(random));
    return this.checker.checkSnapshot(await scanAll(snapshot, random));
  }
}

/** An unbounded scan in either direction. Returns ascending pairs. */
async function scanAll(
  source: Pick<RawClient, "scan">,
  random: Random,
): Promise<readonly KeyValue[]> {
  const reverse = chance(random, HALF);
  const pairs: KeyValue[] = [];
  for await (const pair of source.scan({ ...TIMEOUT, reverse, pageSize: pick(random, [3, 256]) }))
    pairs.push(pair);
  return reverse ? pairs.reverse() : pairs;
}

type Pair = readonly [key: Key, value: Key];

/** A coprocessor plugin that writes one pair and then lists all that it can see. */
export const TENANT_PLUGINS: Plugins = new Map([
  ["put-and-list", { version: "1.0.0", satisfies: () => true, run }],
]);

async function run({ ranges, data, storage }: PluginCall): Promise<string> {
  const [key, value] = JSON.parse(keyFromBytes(data)) as Pair;
  if (inRange(key, keyFromBytes(ranges[0]!.start), keyFromBytes(ranges[0]!.end)))
    await storage.put(key, keyToBytes(value));
  const pairs: Pair[] = [];
  for await (const pair of storage.scan())
    pairs.push([keyFromBytes(pair.key), keyFromBytes(pair.value)]);
  return JSON.stringify(pairs);
}

/** Calls the plugin on the whole keyspace of `raw`. */
async function putAndList(raw: RawClient, key: string, value: Uint8Array): Promise<KeyValue[]> {
  const request: Pair = [Key(key), keyFromBytes(value)];
  const options = {
    data: JSON.stringify(request),
    atMostOnce: false,
    timeoutMs: PATIENCE.timeoutMs,
  };
  const pairs: Pair[] = [];
  for await (const { data } of raw.coprocessor("put-and-list", options))
    pairs.push(...(JSON.parse(keyFromBytes(data)) as Pair[]));
  return pairs.map((pair) => ({
    key: keyToBytes(pair[0]).slice(),
    value: keyToBytes(pair[1]).slice(),
  }));
}
