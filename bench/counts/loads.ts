/** Runs the client library against a cluster in virtual time, and records the stores' steps. */
import { assert } from "../../engine/base/assert.ts";
import { Key } from "../../engine/base/bytes.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import { RawClient } from "../../client/core/raw/raw-client.ts";
import { TxnClient } from "../../client/core/txn/txn-client.ts";
import { Context, SplitRegionRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { isLeader } from "../../engine/raft/query.ts";
import { type IoCounts, sumOfIo } from "../../engine/storage/io-counts.ts";
import { DEFAULT_STORE } from "../../engine/store/defaults.ts";
import * as store from "../../engine/store/index.ts";
import { storeConfig } from "../../embedded/config.ts";
import { LockstepCluster, type RecordedStep, type StoreNode } from "./cluster.ts";

export const LOADS = ["raw put", "put", "get", "transfer"] as const;
export type LoadName = (typeof LOADS)[number];

/** With 64 callers this gives about 6,000 puts a second, as three servers on two cores do. */
const ROUND_MS = 2;
const CALLERS = 64;
/** The callers' keys have this many prefixes, whatever the number of regions. */
const PREFIXES = 1000;
const SPLITS_A_CALL = 200;
const VALUE = new Uint8Array(128).fill(7);

export interface Recording {
  readonly operations: number;
  readonly start: ReadonlyMap<StoreNode, store.StoreState>;
  readonly steps: readonly RecordedStep[];
  /** The counts are summed over all stores. */
  readonly io: IoCounts;
}

export interface Loads {
  /** Runs the load to warm up, and then again while it records. */
  record(load: LoadName, operations: number): Promise<Recording>;
  /** Records a time without requests, once the logs are truncated. An operation is a second. */
  recordIdle(seconds: number): Promise<Recording>;
}

const prefixOf = (index: number): string => `k${String(index).padStart(6, "0")}`;

/** Three stores with default settings and the same number of leaders each. */
export async function serverLoads(regions: number): Promise<Loads> {
  const load = { ...DEFAULT_STORE.load, splitQps: 0, splitBytesPerSecond: 0 };
  const configs = [1, 2, 3].map((seed) => {
    const own = { address: `store:${seed}`, statusAddress: "", labels: [], seed };
    return { ...DEFAULT_STORE, ...own, load, capacityBytes: 2 ** 40 };
  });
  const cluster = new LockstepCluster(configs, ROUND_MS);
  await cluster.until(() => hibernates(cluster, 1));
  await split(cluster, regions);
  await cluster.until(() => hibernates(cluster, regions));
  await spreadLeaders(cluster);
  await cluster.until(() => hibernates(cluster, regions));
  return loadsOn(cluster, CALLERS, regions > 1 ? regions : PREFIXES);
}

/** One store with the settings of `rutile/embedded`, and one caller. */
export async function embeddedLoads(): Promise<Loads> {
  const config = { ...storeConfig(undefined, 256 << 20, 600_000), seed: 1 };
  const cluster = new LockstepCluster([config], 0.05);
  await cluster.until(() => hibernates(cluster, 1));
  return loadsOn(cluster, 1, PREFIXES);
}

const hibernates = ({ stores }: LockstepCluster, regions: number): boolean =>
  stores.every(({ state }) => state.replicas.activity.hibernating.size === regions);

const leadersOf = ({ state }: StoreNode): readonly store.Replica[] =>
  store.replicas(state).filter(({ raft }) => isLeader(raft));

async function split(cluster: LockstepCluster, regions: number): Promise<void> {
  const node = cluster.stores.find((one) => leadersOf(one).length > 0)!;
  const [{ region: first }] = leadersOf(node) as [store.Replica];
  for (let from = 1; from < regions; from += SPLITS_A_CALL) {
    const { region, peer } = leadersOf(node).find((one) => one.region.id === first.id)!;
    const context = Context.make({ regionId: region.id, regionEpoch: region.regionEpoch, peer });
    const length = Math.min(SPLITS_A_CALL, regions - from);
    const splitKeys = Array.from({ length }, (_, i) => Key(prefixOf(from + i)));
    const request = SplitRegionRequest.make({ context, splitKeys });
    await cluster.run(cluster.call(node.state.config.address, { method: "SplitRegion", request }));
  }
}

async function spreadLeaders(cluster: LockstepCluster): Promise<void> {
  const { stores } = cluster;
  const regions = store.replicas(stores[0]!.state).map(({ region }) => region.id);
  // PD learns of the leaders first.
  await cluster.run(cluster.ports.clock.sleep(1000, undefined));
  for (const [at, region] of regions.entries()) {
    const target = store.storeId(stores[at % stores.length]!.state)!;
    cluster.order({ type: "transfer_region_leader", region, store: target });
  }
  const share = Math.floor(regions.length / stores.length);
  await cluster.until(() => stores.every((node) => leadersOf(node).length >= share));
}

function loadsOn(cluster: LockstepCluster, callers: number, prefixes: number): Loads {
  const raw = new RawClient(new Cluster(cluster.ports, ["pd:2"], "raw"));
  const client = new TxnClient(new Cluster(cluster.ports, ["pd:2"], "transactional"));
  let random = 1;
  const keyOf = (caller: number): string => {
    random = (random * 48_271) % 0x7fff_ffff;
    return `${prefixOf(random % prefixes)}/${caller}`;
  };
  const operate: Readonly<Record<LoadName, (caller: number) => Promise<unknown>>> = {
    "raw put": (caller) => raw.put(`${keyOf(caller)}/raw`, VALUE),
    put: (caller) => client.put(keyOf(caller), VALUE),
    get: (caller) => client.get(keyOf(caller)),
    transfer: (caller) =>
      client.transaction(async (t) => {
        const keys = [keyOf(caller), keyOf(caller)];
        await t.batchGet(keys);
        for (const key of keys) await t.put(key, "100");
      }),
  };
  const run = async (load: LoadName, operations: number): Promise<void> => {
    let left = operations;
    const call = async (_: unknown, caller: number): Promise<void> => {
      while (left-- > 0) await operate[load](caller);
    };
    await cluster.run(Promise.all(Array.from({ length: callers }, call)));
  };
  const wait = (ms: number): Promise<unknown> =>
    cluster.run(cluster.ports.clock.sleep(ms, undefined));
  const recorded = async (operations: number, work: () => Promise<unknown>): Promise<Recording> => {
    const start = new Map(cluster.stores.map((node) => [node, node.state]));
    const steps: RecordedStep[] = [];
    const counts = cluster.stores.map(({ meter }) => meter.counts);
    const before = sumOfIo(counts);
    cluster.recording = steps;
    await work();
    cluster.recording = undefined;
    assert(steps.length > 0, "the stores have served the load");
    return { operations, start, steps, io: sumOfIo(counts, [before]) };
  };
  return {
    async record(load, operations) {
      // The followers apply the last writes of the previous load.
      await wait(1000);
      await run(load, operations);
      return recorded(operations, () => run(load, operations));
    },
    async recordIdle(seconds) {
      await wait(4 * DEFAULT_STORE.space.checkMs);
      return recorded(seconds, () => wait(1000 * seconds));
    },
  };
}
