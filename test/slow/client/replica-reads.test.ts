import { setImmediate as turn } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { REFRESH_PERIOD_MS } from "../../../client/core/routing/peer-refresh.ts";
import type { ReplicaOptions } from "../../../client/core/routing/reading.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { DataIsNotReady, ReadIndexNotReady } from "../../../engine/protocol/gen/errorpb.ts";
import { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster, type Trouble } from "../../rig/client/scripted.ts";

const test = suite("client: replica reads");

/** The calls that one read makes. */
async function callsOf(
  options: ReplicaOptions,
  ...troubles: readonly Trouble[]
): Promise<readonly string[]> {
  const script = new ScriptedCluster();
  script.data.set("k" as Key, Uint8Array.of(1));
  const txn = new TxnClient(new Cluster(script.ports, ["pd1:1"], "transactional"));
  const snapshot = await txn.snapshot(7n, options);
  await snapshot.get("k");
  script.calls.length = 0;
  script.troubles.push(...troubles);
  assert.equal(await snapshot.get("k"), Uint8Array.of(1));
  return script.calls;
}

const LEADER = "s1:1 KvGet 1";
const dataIsNotReady: Trouble = {
  type: "region_error",
  error: { dataIsNotReady: DataIsNotReady.make({ regionId: 1 }) },
};
const readIndexNotReady: Trouble = {
  type: "region_error",
  error: { readIndexNotReady: ReadIndexNotReady.make({ regionId: 1 }) },
};

test("a snapshot is read at leaders unless it says otherwise", async () => {
  assert.equal(await callsOf({}), [LEADER]);
  assert.equal(await callsOf({ replicaRead: "leader" }), [LEADER]);
});

test("a follower is one that does not lead, any may be the leader", async () => {
  assert.equal(await callsOf({ replicaRead: "follower" }), ["s3:1 KvGet 1 replica"]);
  assert.equal(await callsOf({ replicaRead: "any" }), ["s2:1 KvGet 1 replica"]);
  assert.equal(await callsOf({ staleRead: true }), ["s2:1 KvGet 1 stale"]);
  assert.equal(await callsOf({ staleRead: true, replicaRead: "leader" }), ["s1:1 KvGet 1 stale"]);
});

test("a read that a replica cannot serve goes to the leader at once", async () => {
  const stale = ["s2:1 KvGet 1 stale", LEADER];
  assert.equal(await callsOf({ staleRead: true }, dataIsNotReady), stale);
  assert.equal(await callsOf({ staleRead: true }, { type: "lost" }), stale);
  const follower = ["s3:1 KvGet 1 replica", LEADER];
  assert.equal(await callsOf({ replicaRead: "follower" }, readIndexNotReady), follower);
  assert.equal(await callsOf({ replicaRead: "follower" }, { type: "lost" }), follower);
});

test("a transaction reads where it was told to", async () => {
  const script = new ScriptedCluster();
  script.data.set("k" as Key, Uint8Array.of(1));
  const txn = new TxnClient(new Cluster(script.ports, ["pd1:1"], "transactional"));
  const open = await txn.begin({ replicaRead: "follower" });
  await open.get("k");
  script.calls.length = 0;
  await open.get("k");
  assert.equal(script.calls, ["s3:1 KvGet 1 replica"]);
});

/** A client that reads one key of each region. Only store 4 has the label `zone=b`. */
class Reader {
  readonly script: ScriptedCluster;
  readonly lookups: string[] = [];
  pd: "up" | "old" | "down" = "up";
  readonly #keys: readonly Key[];
  readonly #txn: TxnClient;

  constructor(regions: number) {
    this.#keys = Array.from({ length: regions }, (_, i) => `k${1000 + i}` as Key);
    this.script = new ScriptedCluster(this.#keys.slice(1).map(encodeMemcomparable));
    const { ports } = this.script;
    const ask = ports.transport.pd.bind(ports.transport);
    ports.transport.pd = async (endpoint, call, options) => {
      if (call.method.includes("Region")) {
        this.lookups.push(call.method);
        if (this.pd === "down") return { ok: false, reason: "lost", code: 14, message: "down" };
        if (this.pd === "old" && call.method === "BatchScanRegions")
          return { ok: false, reason: "refused", code: UNIMPLEMENTED, message: "unknown" };
      }
      const answer = await ask(endpoint, call, options);
      if (answer.ok && answer.reply.method === "GetStore" && answer.reply.response.store?.id === 4)
        Object.assign(answer.reply.response.store, { labels: [{ key: "zone", value: "b" }] });
      return answer;
    };
    this.#txn = new TxnClient(new Cluster(ports, ["pd1:1"], "transactional"));
  }

  setStores(confVer: number, stores: readonly number[]): void {
    this.script.regions = this.script.regions.map((region) => ({
      ...region,
      regionEpoch: { version: 1, confVer },
      peers: stores.map((storeId) => Peer.make({ id: region.id * 10 + storeId, storeId })),
    }));
  }

  /** Returns the stores that were asked. */
  async readAfter(ms: number, options: ReplicaOptions): Promise<string> {
    this.script.nowMs += ms;
    this.script.calls.length = 0;
    const snapshot = await this.#txn.snapshot(7n, options);
    for (const key of this.#keys) await snapshot.get(key);
    await turn();
    return [...new Set(this.script.calls.map((call) => call.slice(0, 2)))].join();
  }
}

const IN_ZONE = { matchLabels: { zone: "b" } };

test("every kind of replica read finds an added replica, also with an old PD", async () => {
  const kinds = [
    IN_ZONE,
    { replicaRead: "follower" },
    { replicaRead: "any" },
    { staleRead: true },
  ] as const;
  for (const options of kinds) {
    for (const pd of ["up", "old"] as const) {
      const reader = new Reader(1);
      reader.pd = pd;
      const before = await reader.readAfter(0, options);
      // The scripted random number chooses the middle peer.
      reader.setStores(2, [1, 2, 4, 3]);
      assert.is(await reader.readAfter(REFRESH_PERIOD_MS, options), before);
      assert.is(await reader.readAfter(0, options), "s4");
    }
  }
});

test("a route survives an outage of PD, and an older membership does not replace it", async () => {
  const reader = new Reader(1);
  await reader.readAfter(0, IN_ZONE);
  reader.setStores(3, [1, 2, 4]);
  reader.pd = "down";
  for (const ms of [REFRESH_PERIOD_MS, 1000]) assert.is(await reader.readAfter(ms, IN_ZONE), "s1");
  reader.pd = "up";
  await reader.readAfter(1000, IN_ZONE);
  reader.setStores(2, [1, 2, 3]);
  for (const ms of [REFRESH_PERIOD_MS, 1000]) assert.is(await reader.readAfter(ms, IN_ZONE), "s4");
});

test("300 regions are refreshed with four lookups in a period, and leader reads cause none", async () => {
  const reader = new Reader(300);
  await reader.readAfter(0, {});
  reader.setStores(2, [1, 2, 4]);
  reader.lookups.length = 0;
  await reader.readAfter(REFRESH_PERIOD_MS, {});
  assert.equal(reader.lookups, []);
  for (let i = 0; i < 2; i++) await reader.readAfter(1000, IN_ZONE);
  assert.is(await reader.readAfter(1000, IN_ZONE), "s4");
  assert.equal(reader.lookups, Array(4).fill("BatchScanRegions"));
});

test.run();
