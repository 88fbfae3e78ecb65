/** A raw write whose answer is lost takes effect once, whatever happens before it is repeated. */
import * as assert from "uvu/assert";
import { inRange, type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { buildTag } from "../../../engine/base/features.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { PERIOD_SECONDS } from "../../../engine/region/applied-writes.ts";
import { DEADLINE_EXCEEDED } from "../../../engine/protocol/status.ts";
import { stepWall } from "../../../sim/clock/clock.ts";
import { leaderOf, order } from "../../../sim/cluster/admin.ts";
import { restart } from "../../../sim/kernel/machines/process.ts";
import { splitAt, withTikv } from "../../../sim/workloads/calls.ts";
import { LOST } from "../../../sim/workloads/delayed-writes.ts";
import { failureOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: repeated raw writes");

const simulated = new SimulatedCluster("repeated");
const { world } = simulated;
const PATIENT = { timeoutMs: 50_000 };

/** A client whose next write gets no answer. It learns that when `until` has resolved. */
async function losing(
  site: SimulatedCluster,
  ports: Ports,
  key: string,
  arrives: boolean,
  until: () => Promise<unknown>,
): Promise<RawClient> {
  let losesNext = false;
  const own = withTikv(ports, async (address, call, options) => {
    if (!losesNext) return ports.transport.tikv(address, call, options);
    losesNext = false;
    if (arrives) await ports.transport.tikv(address, call, options);
    await until();
    return LOST;
  });
  const client = new RawClient(site.rawClusterOf(own));
  await client.put(key, "first");
  losesNext = true;
  return client;
}

const regionOf = async ({ placement, ports }: Cluster, key: string) =>
  (await placement.region(new Backoff(ports, 5000, undefined), key as Key))!;

async function restartAll(cluster: Cluster): Promise<void> {
  for (const store of world.stores) restart(world, store, "power", 1000);
  await cluster.ports.clock.sleep(100, undefined);
}

/** Merges the region of `prefix` into the one before it. */
async function merge(cluster: Cluster, prefix: string): Promise<void> {
  for (;;) {
    const { region } = await regionOf(cluster, prefix);
    const before = prefix.slice(0, -1) as Key;
    if (inRange(before, region.startKey, region.endKey)) return;
    const request = {
      type: "merge-region",
      target: (await regionOf(cluster, before)).region.id,
    } as const;
    order(world, leaderOf(world)!, { type: "add_operator", region: region.id, request });
    await cluster.ports.clock.sleep(200, undefined);
  }
}

const CHANGES: Record<string, (cluster: Cluster, prefix: string) => Promise<unknown>> = {
  "a failover": async (cluster, prefix) => {
    const { leader } = await regionOf(cluster, prefix);
    restart(
      world,
      world.stores.find(({ id }) => id === leader?.storeId)!,
      "power",
      3_000_000,
    );
  },
  "a flush and a restart": async (cluster, prefix) => {
    await new RawClient(cluster).put(prefix, new Uint8Array(2 * world.knobs.memtableBytes));
    await cluster.ports.clock.sleep(500, undefined);
    await restartAll(cluster);
  },
  "a merge and a restart": (cluster, prefix) =>
    merge(cluster, prefix).then(() => restartAll(cluster)),
  splits: async (cluster, prefix) => {
    for (const phrase of [
      "batchPut/true",
      "batchDelete/false",
      "deleteRange/false",
      "deleteRange/true",
    ])
      await splitAt(cluster, `${prefix}${phrase}/b`, true);
  },
};

const WRITES: Record<string, (raw: RawClient, keys: readonly string[]) => Promise<void>> = {
  put: (raw, [key]) => raw.put(key!, "own", PATIENT),
  delete: (raw, [key]) => raw.delete(key!, PATIENT),
  batchPut: (raw, keys) => raw.batchPut(new Map(keys.map((key) => [key, "own"])), PATIENT),
  batchDelete: (raw, keys) => raw.batchDelete(keys, PATIENT),
  deleteRange: (raw, [start, last]) => raw.deleteRange(start!, `${last}0`, PATIENT),
};

for (const [name, change] of Object.entries(CHANGES)) {
  test(`each write succeeds, and takes effect once across ${name}`, () =>
    simulated.run(async (_, ports) => {
      const [cluster, prefix] = [simulated.rawClusterOf(ports), `${name}/`];
      const other = new RawClient(cluster);
      await splitAt(cluster, prefix, true);
      const held: (() => void)[] = [];
      const check = async (method: string, arrives: boolean): Promise<void> => {
        const names = /batch|Range/.test(method) ? ["a", "b"] : ["a"];
        const keys = names.map((last) => `${prefix}${method}/${arrives}/${last}`);
        const client = await losing(simulated, ports, keys[0]!, arrives, async () => {
          await other.batchPut(keys.map((key) => [key, "other"] as const));
          await new Promise<void>((resolve) => held.push(resolve));
        });
        await WRITES[method]!(client, keys);
        const expected = arrives ? "other" : /put/i.test(method) ? "own" : undefined;
        for (const key of keys) {
          const value = await other.get(key);
          assert.is(value && keyFromBytes(value), expected, key);
        }
      };
      const checks = Object.keys(WRITES).flatMap((one) => [check(one, true), check(one, false)]);
      while (held.length < checks.length) await ports.clock.sleep(50, undefined);
      await change(cluster, prefix);
      for (const release of held) release();
      await Promise.all(checks);
    }));
}

test("a write that its region has forgotten is undetermined, and has no second effect", () => {
  const site = new SimulatedCluster("forgotten", 1);
  return site.run(async (_, ports) => {
    const other = new RawClient(site.rawClusterOf(ports));
    const client = await losing(site, ports, "k", true, () => {
      stepWall(site.world.stores[0]!.clock, 2 * PERIOD_SECONDS * 1e6);
      return other.put("k", "other");
    });
    assert.is((await failureOf(client.delete("k")))?.reason, "undetermined");
    assert.ok(await other.get("k"));
    await client.delete("k");
    assert.not(await other.get("k"));
  });
});

test("stores keep their records within the limit, and drop those of idle regions", () => {
  const [site, limit] = [new SimulatedCluster("limited"), 100];
  const { stores } = site.world;
  for (const store of stores) {
    const { config } = store;
    const space = { ...config.space, checkMs: 500 };
    store.config = { ...config, space, region: { ...config.region, maxStoreSlots: limit } };
  }
  const slots = (): number =>
    Math.max(...stores.map(({ state }) => state?.replicas.recordedSlots ?? Infinity));
  return site.run(async (_, ports) => {
    const cluster = site.rawClusterOf(ports);
    const other = new RawClient(cluster);
    const prefixes = ["a", "b", "c"];
    for (const prefix of prefixes) await splitAt(cluster, prefix, true);
    const client = await losing(site, ports, "a", true, async () => {
      for (const prefix of prefixes) {
        await other.put(prefix, "other");
        await Promise.all(Array.from({ length: 80 }, (_one, i) => other.put(prefix + i, "v")));
      }
      await ports.clock.sleep(1500, undefined);
      await restartAll(cluster);
    });
    assert.is((await failureOf(client.delete("a", PATIENT)))?.reason, "undetermined");
    assert.ok(await other.get("a"));
    await ports.clock.sleep(3000, undefined);
    assert.ok(slots() > limit / 2 && slots() <= limit, `${slots()} slots`);
    for (const { clock } of stores) stepWall(clock, 2 * PERIOD_SECONDS * 1e6);
    await ports.clock.sleep(1500, undefined);
    assert.is(slots(), 0);
  });
});

test("a call that needs a minute gets twice the time after each timeout", () =>
  simulated.run(async (_, ports) => {
    const timeouts: number[] = [];
    const slow = withTikv(ports, (address, call, options) => {
      if (options.timeoutMs >= 60_000) return ports.transport.tikv(address, call, options);
      timeouts.push(options.timeoutMs);
      return Promise.resolve({ ...LOST, code: DEADLINE_EXCEEDED });
    });
    await new RawClient(simulated.rawClusterOf(slow)).put("slow", "v", { timeoutMs: 600_000 });
    assert.equal(timeouts, [20_000, 40_000]);
  }));

test("a lost write is not repeated at a store that is too old to record it", () =>
  simulated.run(async (_, ports) => {
    const pd: Ports["transport"]["pd"] = async (address, call, options) => {
      const answer = await ports.transport.pd(address, call, options);
      if (answer.ok && answer.reply.method === "GetStore")
        Object.assign(answer.reply.response.store!, { gitHash: buildTag(6) });
      return answer;
    };
    let attempts = 0;
    const old = withTikv(
      { ...ports, transport: { ...ports.transport, pd } },
      (address, call, options) => {
        if (call.method !== "RawPut") return ports.transport.tikv(address, call, options);
        attempts += 1;
        return Promise.resolve(LOST);
      },
    );
    const failure = await failureOf(new RawClient(simulated.rawClusterOf(old)).put("old", "v"));
    assert.equal([failure?.reason, attempts], ["undetermined", 1]);
    assert.match(failure!.message, "below feature level 7");
  }));

test.run();
