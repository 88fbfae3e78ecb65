/** A slow call ends when another store leads its region, and only then. */
import * as assert from "uvu/assert";
import { CANCELLED } from "../../../client/core/transport/call-failures.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { ClientError } from "../../../client/core/errors.ts";
import type { Transport } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";

const test = suite("client: slow calls");

/** Store 1 takes 10 s to answer. `onHeld` runs when a call has arrived there. */
function withSlowLeader(cluster: ScriptedCluster, onHeld?: () => void): RawClient {
  const { ports } = cluster;
  const held: (() => void)[] = [];
  const tikv: Transport["tikv"] = (address, call, options) => {
    if (cluster.nowMs >= 10_000) for (const answer of held.splice(0)) answer();
    if (address !== "s1:1") return ports.transport.tikv(address, call, options);
    return new Promise((resolve) => {
      held.push(() => resolve(ports.transport.tikv(address, call, options)));
      options.signal?.addEventListener("abort", () => resolve(CANCELLED));
      onHeld?.();
    });
  };
  const own = { ...ports, transport: { ...ports.transport, tikv } };
  return new RawClient(new Cluster(own, ["pd1:1"], "raw"));
}

const swaps = ({ calls }: ScriptedCluster): string[] =>
  calls.filter((call) => call.includes("RawCompareAndSwap"));

test("a swap waits for a slow store that still leads", async () => {
  const cluster = new ScriptedCluster();
  const { swapped } = await withSlowLeader(cluster).compareAndSwap("k", undefined, "v");
  assert.equal([swapped, swaps(cluster)], [true, ["s1:1 RawCompareAndSwap 1"]]);
});

test("a swap at a replaced leader is undetermined, and the next goes to the new one", async () => {
  const cluster = new ScriptedCluster();
  const client = withSlowLeader(cluster, () => cluster.leaders.set(1, 2));
  const swap = client.compareAndSwap("k", undefined, "v");
  assert.is(await swap.catch((error: unknown) => (error as ClientError).reason), "undetermined");
  assert.equal([swaps(cluster), cluster.nowMs < 4000], [[], true]);
  await client.compareAndSwap("k", undefined, "v");
  assert.equal(swaps(cluster), ["s2:1 RawCompareAndSwap 1"]);
});

test("PD names the new leader if the cached region lacks its peer", async () => {
  const cluster = new ScriptedCluster();
  cluster.level = LATEST_LEVEL;
  const [region] = cluster.regions;
  cluster.regions = [{ ...region!, peers: region!.peers.slice(0, 1) }];
  const client = withSlowLeader(cluster, () => {
    cluster.regions = [region!];
    cluster.leaders.set(1, 3);
  });
  await client.put("k", "v");
  assert.equal([cluster.calls, cluster.nowMs < 4000], [["s3:1 RawPut 1"], true]);
});

test.run();
