/** A store whose disk is lost is removed, and another takes its place at the same address. */
import * as assert from "uvu/assert";
import { connectRaw } from "../../runtime/client/index.ts";
import { suite } from "../harness.ts";
import { eventually } from "./eventually.ts";
import { startSmallCluster } from "./small-cluster.ts";

const test = suite("runtime/lost store");

interface Stores {
  readonly stores: readonly {
    readonly store: { readonly id: number; readonly address: string };
    readonly status: { readonly region_count: number };
  }[];
}

test("a lost store is removed by force, and a new one at its address gets its replicas", async () => {
  const tikv = {
    "raftstore.pd-heartbeat-tick-interval": 100,
    "raftstore.pd-store-heartbeat-tick-interval": 100,
  };
  const cluster = await startSmallCluster({ tikv });
  const ask = async (path: string, method = "GET"): Promise<unknown> =>
    (await fetch(`http://${cluster.pd}/pd/api/v1/${path}`, { method })).json();
  /** Of each store that has a replica of the one region. */
  const holders = async (): Promise<readonly (readonly [number, string])[]> =>
    ((await ask("stores")) as Stores).stores
      .filter(({ status }) => status.region_count === 1)
      .map(({ store }) => [store.id, store.address] as const);
  const { client, close } = connectRaw([cluster.pd]);
  try {
    const lost = await cluster.add("second");
    await cluster.add("third");
    await client.put("key", "value");
    await eventually("three replicas", async () => (await holders()).length === 3);
    await lost.stop();
    const address = lost.endpoints["addr"] ?? "";
    const [id] = (await holders()).find(([, at]) => at === address) ?? [0];
    assert.is(await ask(`store/${id}?force=true`, "DELETE"), "The store is set as Offline.");
    await cluster.add("fourth", Number(address.split(":")[1]));
    await eventually("the lost store has no replica", async () =>
      (await holders()).every(([other]) => other !== id),
    );
    await eventually("three replicas again", async () => (await holders()).length === 3);
    await eventually("the lost store is removed", async () => {
      const { store } = (await ask(`store/${id}`)) as { store: { state_name: string } };
      return store.state_name === "Tombstone";
    });
    assert.is(new TextDecoder().decode(await client.get("key")), "value");
    assert.is(await ask("store/none", "DELETE"), "none not found");
    assert.match(String(await ask(`store/${id}/state?state=Up`, "POST")), /tombstone/);
  } finally {
    close();
    await cluster.stop();
  }
});

test.run();
