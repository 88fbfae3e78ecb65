/** `rutile ctl` replaces a store whose disk is lost, at the same address, and a running one. */
import * as assert from "uvu/assert";
import type { StoreRow } from "../../../engine/placement/admin/dashboard-types.ts";
import { connectRaw } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";

const test = suite("runtime/lost store");

test("a store is stopped or removed only while the others can bear it", async () => {
  const tikv = {
    "raftstore.pd-heartbeat-tick-interval": 100,
    "raftstore.pd-store-heartbeat-tick-interval": 100,
  };
  const storeFailed = (reason: string): void =>
    assert.match(reason, "was removed from the cluster");
  const cluster = await startSmallCluster({ tikv, storeFailed });
  const ctl = ctlWith(`--pd=${cluster.pd}`);
  const ask = async (path: string, method: string): Promise<unknown> =>
    (await fetch(`http://${cluster.pd}/pd/api/v1/${path}`, { method })).json();
  const stores = async (): Promise<readonly StoreRow[]> =>
    (JSON.parse((await ctl("stores --json")).slice(2)) as { stores: StoreRow[] }).stores;
  const first = cluster.store.endpoints["addr"]!;
  const { client, close } = connectRaw([cluster.pd]);
  try {
    const lost = await cluster.add("second");
    const address = lost.endpoints["addr"]!;
    await cluster.add("third");
    await client.put("key", "value");
    await eventually("three replicas", async () => (await ctl("health")).startsWith("0 "));
    await ctl.says(`may-stop ${first} --wait 1m`, /^0 .*yes: store \d+ may be stopped now\n$/s);
    await ctl.says(`may-stop ${first} ${address}`, /^1 no: .*would have 1 of 3 voters\n$/s);
    await ctl.says("may-stop nowhere", /^2 .*no store or member is named nowhere/);
    await ctl.says(`store remove ${address}`, /^4 .*needs 3 matching stores, and would have 2/);
    await ctl.says(`store remove ${address} --lost`, /^2 .*--lost needs a store's id/);
    await ctl.says(`store remove ${address} --force --wait 1ms`, /^1 .*1 replica left/s);
    await ctl.says(`store cancel-removal ${address}`, /^0 store \d+ stays/);

    const { id } = (await stores()).find((store) => store.address === address)!;
    await ctl.says(`store remove ${id} --lost`, /^4 .*still serves/);
    await cluster.stopNode(lost);
    await ctl.says(`may-stop ${first}`, new RegExp(`^1 no: .*store ${id} at .* not serve`, "s"));
    await ctl.says("config set max-replicas 2 --yes", /^4 .*may have no quorum: store/);
    await ctl.says(`store remove ${id} --lost`, /^0 warning: start another store.*1 replica left/s);
    await cluster.add("fourth", Number(address.split(":")[1]));
    await ctl.says(`store remove ${id} --lost --wait 1m`, /^0 .*store \d+ removed\n$/s);
    assert.is(await ask("store/none", "DELETE"), "none not found");
    assert.match(String(await ask(`store/${id}/state?state=Up`, "POST")), /tombstone/);

    await cluster.add("fifth");
    await eventually(
      "four stores report their space",
      async () => (await stores()).filter(({ capacityBytes }) => capacityBytes > 0).length === 4,
    );
    await eventually("four stores serve", async () => (await ctl("health")).includes("4 of 4"));
    await ctl.says("store remove 127.0.0.1", /^4 .*cannot remove store \d+, \d+, \d+, \d+: /s);
    await ctl.says("config set halt-scheduling true", /^0 /);
    await ctl.says(`store remove ${first}`, /^0 .*1 replica left; .*halt-scheduling is true/s);
    await ctl.says("health", /^1 degraded.*must move, but halt-scheduling is true/s);
    await ctl.says("config set halt-scheduling false", /^0 /);
    for (let i = 0; i < 2; i++)
      await ctl.says(`store remove ${first} --wait 1m`, /^0 .*store \d+ removed\n$/s);
    assert.equal(
      (await stores()).map(({ replicas }) => replicas),
      [1, 1, 1],
    );
    await ctl.says("store remove-tombstones", /^0 2 tombstones removed/);
    for (const input of ["", "\n", "no\n"])
      await ctl.says("config set max-replicas 1", /^4 .*1 of their 3 voters.*not confirmed/, input);
    await ctl.says("config set max-replicas 2", /^0 .*2 of their 3 voters.*\[y\/N\] max/, "y\n");
    // While the region has three voters, the refusal also says that it would cease to survive.
    await eventually(
      "two replicas are left",
      async () => (await stores()).filter(({ replicas }) => replicas > 0).length === 2,
    );
    await ctl.says("config set max-replicas 1", /^4 .*1 of their 2 voters; pass --yes/);
    await ctl.says("config set max-replicas 1 --yes", /^0 warning: .*1 of their 2 voters\nmax/);
    assert.is(new TextDecoder().decode(await client.get("key")), "value");
  } finally {
    close();
    await cluster.stop();
  }
});

test.run();
