/** The client does not wait for an unreachable store once for each of its regions. */
import * as assert from "uvu/assert";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";

const test = suite("client: an unreachable store");

const KEYS = Array.from({ length: 50 }, (_, i) => `k${10 + i}`);

/** Each key has its own region, and the client has cached store 1 as the leader of all. */
async function withCachedRoutes() {
  const cluster = new ScriptedCluster(KEYS.slice(1));
  const { ports } = cluster;
  const down = new Set<string>();
  const tikv: typeof ports.transport.tikv = (address, call, options) => {
    if (down.has(address)) cluster.troubles.push({ type: "lost" });
    return ports.transport.tikv(address, call, options);
  };
  const own = { ...ports, transport: { ...ports.transport, tikv } };
  const client = new RawClient(new Cluster(own, ["pd1:1"], "raw"));
  for (const key of KEYS) await client.get(key);
  cluster.calls.length = 0;
  return { cluster, client, down };
}

test("after lost calls for two regions, the other regions ask another replica first", async () => {
  const { cluster, client, down } = await withCachedRoutes();
  down.add("s1:1");
  for (const { id } of cluster.regions) cluster.leaders.set(id, 3);
  for (const key of KEYS) await client.get(key);
  assert.equal(
    cluster.calls.filter((call) => call.startsWith("s1")),
    ["s1:1 RawGet 1", "s1:1 RawGet 2"],
  );
});

test("lost calls with a reply between them change no other route", async () => {
  const { cluster, client } = await withCachedRoutes();
  for (const key of KEYS.slice(0, 5)) {
    cluster.troubles.push({ type: "lost" });
    await client.get(key);
  }
  cluster.calls.length = 0;
  await client.get(KEYS[5]!);
  assert.equal(cluster.calls, ["s1:1 RawGet 6"]);
});

test("a store that is back and still leads is found through the other replica", async () => {
  const { cluster, client, down } = await withCachedRoutes();
  down.add("s1:1");
  for (const id of [1, 2]) cluster.leaders.set(id, 2);
  for (const key of KEYS.slice(0, 2)) await client.get(key);
  down.clear();
  cluster.calls.length = 0;
  await client.get(KEYS[2]!);
  assert.equal(cluster.calls, ["s2:1 RawGet 3", "s1:1 RawGet 3"]);
});

test.run();
